import type { Deployment } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { pausesOnFailure, revisionsOf, servicesOfStack } from '../../stacks/model/index.js';
import { latestOf } from './history/deployment-records.js';
import { rollbackChanges } from './history/stack-rollback.js';
import { intend, whyUnsafe } from './history/unsafe-rollback.js';

/** Whether the swarm would roll the deployment back by itself if it failed now, without having to ask a node. */
export function mayGoBack(tx: ReadTransaction, deployment: Deployment): boolean {
  const target = revisionsOf(tx, deployment.stack).find(({ number }) => number === deployment.wayBack);
  if (target === undefined || isHeld(tx.find('cluster', by.all())[0])) return false;
  const all = rollbackChanges(target, servicesOfStack(tx, deployment.stack));
  const later = latestOf(tx, deployment.stack).stackStatus.services.filter((one) => one.changedIn > deployment.number);
  const plan = { ...all, changed: all.changed.filter(({ now }) => !later.some((one) => one.serviceId === now.id)) };
  if (plan.changed.some(({ now }) => pausesOnFailure(now))) return false;
  return whyUnsafe(intend(tx, deployment, target, plan), { changed: new Map(), losses: [] }) === undefined;
}

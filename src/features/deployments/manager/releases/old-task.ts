// The one task of the old version that runs again during a doubt. It shares the slot of a new task, as during an update
// that starts first. So a rollback keeps it, and any other update, also under a stock leader, stops it.
import { isRunnable, TaskState, type Deployment, type Release, type Service } from '../../../../api/index.js';
import type { Random } from '../../../../base/index.js';
import { placeOf, TaskFactory } from '../../../../manager/orchestrator/index.js';
import { startsFirst } from '../../../../specs/update-order.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../../store/index.js';
import { isHeld } from '../../../automation/model/index.js';
import { mountsLocalVolumes } from '../../../data/model/index.js';
import { deploymentsOf, firstOfWatch, revisionsOf, servicesIn, taskDigest } from '../../../stacks/model/index.js';
import { mayGoBack } from '../may-go-back.js';
import { failedTasks, isOfRelease, servingTasks, type Subject } from './tasks.js';

/** An old task may start where it can run next to the new ones, and where a rollback would be allowed. */
export function mayStartOld(tx: ReadTransaction, subject: Subject): boolean {
  const { service } = subject;
  const deployment = deploymentToUndo(tx, subject);
  const tasks = tx.find('task', by.service(service.id));
  if (!startsFirst(tx, service, tasks) || oldVersionOf(tx, subject) === undefined) return false;
  if (deployment !== undefined) return mayGoBack(tx, deployment);
  // No node is asked whether a single update has converted files.
  return !mountsLocalVolumes(service) && !isHeld(tx.find('cluster', by.all())[0]);
}

/** Returns the id of the new task, or empty if it has no place. */
export function startOldTask(tx: WriteTransaction, subject: Subject, nowMs: number, random: Random): string {
  const { service } = subject;
  const old = oldVersionOf(tx, subject);
  const mate = servingTasks(tx, service)[0] ?? failedTasks(tx, subject).at(-1);
  if (old === undefined || mate === undefined) return '';
  const factory = new TaskFactory(old, tx.find('cluster', by.all())[0], nowMs, random);
  const task = factory.makeStarted(placeOf(service, mate));
  tx.create('task', task);
  return task.id;
}

/** Stops the old task, unless the service has returned to its version. */
export function stopOldTask(tx: WriteTransaction, { oldTaskId }: Release): void {
  const task = tx.get('task', oldTaskId);
  const service = tx.get('service', task?.serviceId ?? '');
  if (task === undefined || !isRunnable(task) || taskDigest(service?.spec?.task) === taskDigest(task.spec)) return;
  tx.update('task', { ...task, desiredState: TaskState.REMOVE });
}

/**
 * The service with the version to which a rollback would return. A revision lacks the registry's password, so the spec
 * is taken from the previous one, or from an old task if the service was scaled since.
 */
function oldVersionOf(tx: ReadTransaction, subject: Subject): Service | undefined {
  const { service, release } = subject;
  const deployment = deploymentToUndo(tx, subject);
  const previous = { ...service, spec: service.previousSpec, specVersion: service.previousSpecVersion };
  if (deployment === undefined) return previous;
  const target = revisionsOf(tx, deployment.stack).find(({ number }) => number === deployment.wayBack);
  const name = service.spec?.annotations?.name;
  const earlier = target && servicesIn(target).find(({ spec }) => spec?.annotations?.name === name);
  if (earlier?.spec === undefined || isOfRelease(release, earlier.spec.task)) return undefined;
  const version = { taskDigest: taskDigest(earlier.spec.task) };
  if (isOfRelease(version, service.previousSpec?.task)) return previous;
  const task = tx.find('task', by.service(service.id)).find(({ spec }) => isOfRelease(version, spec));
  return task && { ...service, spec: { ...earlier.spec, task: task.spec }, specVersion: task.specVersion };
}

function deploymentToUndo(tx: ReadTransaction, { deployment, release }: Subject): Deployment | undefined {
  return deployment && firstOfWatch(deploymentsOf(tx, deployment.stack), deployment, release);
}

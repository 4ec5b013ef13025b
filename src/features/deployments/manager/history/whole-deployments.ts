import { Deployment_Origin, Deployment_State, type Deployment } from '../../../../api/index.js';
import type { Random } from '../../../../base/index.js';
import type { WriteTransaction } from '../../../../store/index.js';
import {
  deployedBy,
  deploymentsOf,
  isFinished,
  putDeployment,
  revisionsOf,
  servicesOfStack,
} from '../../../stacks/model/index.js';
import { judgeIn } from '../judge.js';
import { latestOf, storeLatest } from './deployment-records.js';
import { withServiceUpdates, nextDeployment } from './stack-deployments.js';
import { markFor } from './rollback-decisions.js';
import { hasServedDespiteCrashes } from './served-revision.js';
import { undoTarget } from './stack-rollback.js';
import { matchesServices, markRevision, recordRevision, REVISIONS_BYTES_MAX } from './stack-revision.js';
import { viewOf } from './stack-steps.js';

interface Moment {
  readonly random: Random;
  readonly nowMs: number;
}

/**
 * Begins a deployment that a client has sent as one request. Call it before the first change. It records the current
 * revision, marks unfinished deployments of the stack as OVERTAKEN, and returns the new record, which the caller
 * stores.
 */
export function startWriting(
  tx: WriteTransaction,
  begun: Pick<Deployment, 'stack' | 'origin' | 'user' | 'order'>,
  { random, nowMs }: Moment,
): Deployment {
  const { stack } = begun;
  recordCurrentRevision(tx, stack, { random, nowMs });
  const next = nextDeployment(latestOf(tx, stack), begun.origin, nowMs);
  const keepsStandbys = begun.origin === Deployment_Origin.DEPLOY;
  const deployment = { ...next, ...begun, keepsStandbys, state: Deployment_State.WRITING, stackStatus: undefined };
  const what = begun.origin === Deployment_Origin.ROLLBACK ? 'a rollback' : 'another deployment';
  const reason = `${what} by ${deployedBy(deployment) || 'somebody'} has taken over`;
  for (const other of deploymentsOf(tx, stack).filter((one) => !isFinished(one))) {
    putDeployment(tx, random, { ...other, state: Deployment_State.OVERTAKEN, reason, endedAt: next.startedAt });
  }
  return deployment;
}

/** Makes a revision of the current services, so that the coming deployment can be rolled back. */
export function recordCurrentRevision(tx: WriteTransaction, stack: string, { random, nowMs }: Moment): void {
  const view = viewOf(tx, { stack, nowMs });
  const { services, latest } = view;
  if (services.length === 0 || latest.state === Deployment_State.WRITING) return;
  const current = view.current ?? recordRevision(tx, random, { stack, services });
  const fits = current.bytes <= REVISIONS_BYTES_MAX;
  const mark = markFor({ ...view, current });
  // While a deployment is unfinished, its tasks may be about to crash. So its revision is not yet marked as having run.
  const isEarly =
    mark === 'ran' &&
    deploymentsOf(tx, stack).some((one) => one.origin === Deployment_Origin.DEPLOY && !isFinished(one));
  if (mark !== undefined && !isEarly && fits) markRevision(tx, current, mark);
  // If the stack had no history, its last changes are recorded only now. They may have ended long ago, so judge them at
  // once.
  const judged = view.isUpdated ? judgeIn(tx, latest, nowMs) : latest;
  storeLatest(tx, random, {
    ...judged,
    stackStatus: latest.stackStatus,
    revision: latest.revision || (fits ? current.number : 0),
  });
}

/**
 * Ends the writing of a deployment: stores the stack's services as a revision if they differ from the newest one, and
 * stores the deployment as RUNNING.
 */
export function finishWriting(tx: WriteTransaction, written: Deployment, { random, nowMs }: Moment): Deployment {
  const { stack } = written;
  const services = servicesOfStack(tx, stack);
  const stackStatus = { ...latestOf(tx, stack).stackStatus, changedMs: 0 };
  const newest = revisionsOf(tx, stack).at(-1);
  const isKnown = newest !== undefined && matchesServices(newest, services);
  if (newest !== undefined && hasServedDespiteCrashes(tx, newest, written)) markRevision(tx, newest, 'ran');
  const revision = isKnown ? newest : recordRevision(tx, random, { stack, services });
  const deployment = {
    ...withServiceUpdates(tx, { ...written, stackStatus }, { services, nowMs, isSingleRequest: true }),
    state: Deployment_State.RUNNING,
    services: written.services.toSorted((a, b) => (a.name < b.name ? -1 : 1)),
    revision: revision.bytes > REVISIONS_BYTES_MAX ? 0 : revision.number,
    // If the revision has run before, the deployment has changed nothing in a working stack, so it gets no way back.
    ...(!revision.hasRun && undoTarget(tx, stack, services, nowMs)),
  };
  storeLatest(tx, random, deployment);
  return deployment;
}

import type { Deployment, DeploymentOrder } from '../../../api/index.js';
import { checkLossesNamed } from '../../../specs/losses.js';
import { longCall, withRetries, type Connection, type Report } from '../../connection.js';
import { rollbackFiles } from '../../folders/client/sent-files.js';
import type { FileChange } from '../../folders/model/changes.js';
import { planRollback, type PlannedRollback, type RollbackRequest } from './plan-rollback.js';
import { PlanOutdated, reportingLoss, untilPlanHolds, withOption, type SubmitEvent } from './submit.js';

interface RollbackSubmission extends RollbackRequest {
  readonly order: DeploymentOrder;
  /** Throws unless the user agrees to the plan. Returns the ids of the losses that the user has named. */
  readonly agree: (planned: RollbackWithFiles) => Promise<readonly string[]>;
}

/** A plan with what the rollback does to the files of the project's folders. */
export interface RollbackWithFiles extends PlannedRollback {
  readonly files: readonly FileChange[];
}

/**
 * Calls `planRollback` with retries while there is no leader, and with a timeout that is long enough for a large stack.
 */
export async function awaitRollbackPlan(connection: Connection, request: RollbackRequest): Promise<RollbackWithFiles> {
  const { control, deployments } = connection;
  const access = { control, deployments };
  const planned = await withRetries(connection, () => planRollback({ ...access, call: longCall(connection) }, request));
  if (planned.obstacle !== '') return { ...planned, files: [] };
  return { ...planned, files: await rollbackFiles(connection, planned.stack, planned.target.number) };
}

/**
 * Plans a rollback, asks the user, and sends it to the leader. If the stack has changed meanwhile, it plans again with
 * the same target revision, so two users who roll back at once do not go back two steps.
 */
export function submitRollback(
  connection: Connection,
  { order, agree, ...request }: RollbackSubmission,
  report: Report<SubmitEvent>,
): Promise<Deployment> {
  return untilPlanHolds(async () => {
    const planned = await awaitRollbackPlan(connection, request);
    const lose = [...(await agree(planned))];
    checkLossesNamed(planned.losses, lose, withOption);
    const sending = withRetries(connection, () => planned.send({ ...order, lose }, planned.basis));
    const outcome = await reportingLoss(connection, sending, report);
    // A rollback replaces a running deployment, so the leader is never busy.
    if (outcome.case !== 'accepted') throw new PlanOutdated(request.stack);
    return outcome.value;
  }, report);
}

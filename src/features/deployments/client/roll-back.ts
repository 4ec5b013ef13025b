import { nameOf, type Deployment, type DeploymentOrder } from '../../../api/index.js';
import { longCall, withRetries, type Connection, type Report } from '../../connection.js';
import { resolveService } from '../../resolve.js';
import type { RollbackChanges } from '../manager/index.js';
import { planRollback, type PlannedRollback, type RollbackRequest } from './plan-rollback.js';
import { PlanOutdated, reportingLoss, untilPlanHolds, type SubmitEvent } from './submit.js';

interface RollbackSubmission extends RollbackRequest {
  readonly order: DeploymentOrder;
  /** Throws unless the user agrees to the plan. */
  readonly agree: (planned: PlannedRollback) => Promise<void>;
}

/**
 * Calls `planRollback` with retries while there is no leader, and with a timeout that is long enough for a large stack.
 */
export function awaitRollbackPlan(connection: Connection, request: RollbackRequest): Promise<PlannedRollback> {
  const { control, deployments, explain } = connection;
  return withRetries(connection, () =>
    planRollback({ control, deployments, explain, call: longCall(connection) }, request),
  );
}

/**
 * Plans a rollback, asks the user, and sends it to the leader. If the stack has changed meanwhile, it plans again with
 * the same target revision, so two users who roll back at once do not go back two steps. The returned `deployment` is
 * undefined if an older leader has stored no record.
 */
export function submitRollback(
  connection: Connection,
  { order, agree, ...request }: RollbackSubmission,
  report: Report<SubmitEvent>,
): Promise<{ readonly deployment: Deployment | undefined; readonly changes: RollbackChanges }> {
  return untilPlanHolds(async () => {
    const planned = await awaitRollbackPlan(connection, request);
    await agree(planned);
    const sending = withRetries(connection, () => planned.send(order, planned.basis));
    const outcome = await reportingLoss(connection, sending, report);
    if (outcome.case === 'outdated') throw new PlanOutdated(request.stack);
    return { deployment: outcome.case === 'accepted' ? outcome.value : undefined, changes: planned.changes };
  }, report);
}

/**
 * The ids of the services that a rollback has changed or created. If an older leader has stored no deployment record,
 * the client waits for each of these services instead.
 */
export async function* rolledBackIds(
  connection: Connection,
  { changed, created }: RollbackChanges,
): AsyncIterable<string> {
  for (const service of [...changed.map(({ now }) => now), ...created]) {
    yield (await resolveService(connection, nameOf(service))).id;
  }
}

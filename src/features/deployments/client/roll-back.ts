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

/** Waits for a leader, and for its plan of a large stack. */
export function awaitRollbackPlan(connection: Connection, request: RollbackRequest): Promise<PlannedRollback> {
  const { control, deployments, explain } = connection;
  return withRetries(connection, () =>
    planRollback({ control, deployments, explain, call: longCall(connection) }, request),
  );
}

/**
 * Has the leader accept a rollback that the user has seen. A new plan keeps the revision, so two users who roll back at
 * once do not go back two steps. An older leader may keep no record of the deployment.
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

/** The services to follow after a rollback of which an older leader keeps no record. */
export async function* rolledBackIds(
  connection: Connection,
  { changed, created }: RollbackChanges,
): AsyncIterable<string> {
  for (const service of [...changed.map(({ now }) => now), ...created]) {
    yield (await resolveService(connection, nameOf(service))).id;
  }
}

// Plans, starts and follows a restore, which the leader carries out.
import { Restore_State, type PlanRestoreResponse, type Restore, type RestoreRequest } from '../../../api/index.js';
import { Code, sleep, SwarmError } from '../../../base/index.js';
import { withRetries, type Connection, type Report } from '../../connection.js';

/** Polling interval for a restore. */
const POLL_MS = 250;

/**
 * Asks the leader for the plan of a restore, or for the same restore if it is already in progress. The call has no
 * short timeout, because the leader has to list the repository.
 */
export function planRestore(connection: Connection, request: RestoreRequest): Promise<PlanRestoreResponse> {
  const planning = withRetries(connection, () => connection.restores.planRestore(request, connection.stream));
  return connection.timeLimit.waitingFor('the list of snapshots', planning);
}

/** Starts a plan. From here on, the leader completes the restore without this client. */
export async function startRestore(connection: Connection, plan: Restore): Promise<void> {
  const volumes = plan.volumes.flatMap(({ place }) => place?.volume ?? []);
  await withRetries(connection, () => connection.restores.startRestore({ plan, volumes }, connection.call));
}

/**
 * Polls the restore and reports its progress. Returns once it has ended, and its scratch volumes are removed or cannot
 * be removed now.
 */
export async function awaitRestore(
  connection: Connection,
  id: string,
  report: Report<Restore>,
): Promise<{ readonly restore: Restore; readonly serviceIds: readonly string[] }> {
  const { restores, call, clock, signal } = connection;
  for (;;) {
    const { restore, serviceIds } = await withRetries(connection, () => restores.getRestore({ id }, call));
    if (restore === undefined) throw new SwarmError(Code.INTERNAL, 'the manager has not returned the restore');
    const hasEnded = restore.state === Restore_State.DONE || restore.state === Restore_State.FAILED;
    if (
      hasEnded &&
      (restore.obstacle !== '' || [...restore.settings, ...restore.volumes].every(({ hasScratch }) => !hasScratch))
    ) {
      await withRetries(connection, () => restores.closeRestore({ id }, call));
      return { restore, serviceIds };
    }
    await report(restore);
    if (connection.timeLimit.leftMs === 0)
      throw new SwarmError(Code.DEADLINE_EXCEEDED, 'gave up waiting for the restore');
    await sleep(clock, POLL_MS, signal);
  }
}

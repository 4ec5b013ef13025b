import { Deployment_Origin, type Deployment } from '../../../api/index.js';
import { Code, isSwarmError, SECOND_MS, sleep } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { failedTasksOf, followDeployment, type FailedTask } from './follow.js';
import { readDeployments, readRecord } from './records.js';

/** The leader usually decides at once. It takes longer if it has to ask a node about a volume. */
const DECISION_MS = 25 * SECOND_MS;
const POLL_MS_MIN = 100;
const POLL_MS_MAX = 2 * SECOND_MS;

/** What the swarm has done about a failed deployment. */
export type Aftermath =
  | { readonly kind: 'nothing' }
  | { readonly kind: 'refused'; readonly why: string }
  /** The rollback may have failed too, or still run. */
  | { readonly kind: 'rollback'; readonly rollback: Deployment };

/**
 * Finds the tasks that made a deployment fail, and waits for what the swarm does about it.
 * @param deadlineMs when to stop waiting for a rollback, on the monotonic clock.
 * @param onRollback is called when a rollback has begun.
 */
export async function examineFailure(
  connection: Connection,
  failed: Deployment,
  deadlineMs: number,
  onRollback?: () => Promise<unknown>,
): Promise<{ readonly failedTasks: readonly FailedTask[]; readonly aftermath: Aftermath }> {
  const decision = await awaitDecision(connection, failed);
  const failedTasks = await failedTasksOf(connection, failed, decision.kind === 'rollback');
  if (decision.kind !== 'rollback') return { failedTasks, aftermath: decision };
  await onRollback?.();
  const rollback = await awaitRollback(connection, decision.rollback, deadlineMs);
  return { failedTasks, aftermath: { kind: 'rollback', rollback } };
}

/** Waits until the leader has decided whether to roll a failed deployment back. */
async function awaitDecision(connection: Connection, { stack, number }: Deployment): Promise<Aftermath> {
  const { clock, signal } = connection;
  // A stock leader stores no record, and rolls no stack back.
  if (number === 0) return { kind: 'nothing' };
  const deadlineMs = clock.monotonicMs() + DECISION_MS;
  for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
    const [failed, next] = (await readDeployments(connection, stack)).filter((one) => one.number >= number);
    if (next?.origin === Deployment_Origin.AUTOMATIC_ROLLBACK) return { kind: 'rollback', rollback: next };
    const own = failed?.stackStatus?.services.filter(({ changedIn }) => changedIn === number) ?? [];
    const failures = own.flatMap(({ failure }) => failure ?? []);
    const isOpen = next === undefined && failures.some(({ isHandled }) => !isHandled);
    if (!isOpen || clock.monotonicMs() >= deadlineMs) {
      const why = failures.find(({ refusal }) => refusal !== '')?.refusal;
      return why === undefined ? { kind: 'nothing' } : { kind: 'refused', why };
    }
    await sleep(clock, pauseMs, signal);
  }
}

/** Waits for the end of an automatic rollback. Returns its last record, which is unfinished if the deadline has passed. */
async function awaitRollback(connection: Connection, rollback: Deployment, deadlineMs: number): Promise<Deployment> {
  let last = rollback;
  try {
    return await followDeployment(connection, { deployment: rollback, reread: readRecord, deadlineMs }, (event) => {
      last = event.deployment;
    });
  } catch (error) {
    if (!isSwarmError(error, Code.DEADLINE_EXCEEDED) && !isSwarmError(error, Code.NOT_FOUND)) throw error;
    return last;
  }
}

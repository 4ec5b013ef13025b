import { isJob, stackOf, UpdateStatus_UpdateState, type Service, type Task } from '../../../api/index.js';
import { Code, isSwarmError, sleep, SwarmError } from '../../../base/index.js';
import { THRESHOLDS } from '../../../specs/replicas.js';
import { judgeProgress, type Aim, type Progress, type ServiceView } from '../../../specs/service-progress.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import { hasClosedPort, PORT_CORRECTION_MS } from '../../../specs/waits.js';
import { pollBy, withRetries, readService, type Connection, type Report } from '../../connection.js';
import { HiddenValues } from './hidden-values.js';

/** Minimum poll interval. */
const POLL_PERIOD_MS = 250;

/** The pause after a poll is at least this many times the poll's duration, so a large service is polled less often. */
const PAUSE_PER_POLL = 4;

/** What `awaitService` waits for, and how long. */
export interface FollowOptions {
  /** What the user has done with the service, such as an update or a rollback. It decides what counts as success. */
  readonly aim: Aim;
  /**
   * How long to wait for the service to settle, that is, to run as its spec says. The connection's time limit applies
   * too.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * A further condition, called with the tasks at each poll. While it returns false, the wait continues. It may throw.
   */
  readonly isSteady?: (tasks: readonly Task[]) => boolean;
  /** Returns the part of the service to wait for. Default: all of it. */
  readonly partOf?: (view: ServiceView) => ServiceView;
  /** Returns further reasons to report: what running tasks are waiting for, where their status does not say so. */
  readonly waitsOf?: (tasks: readonly Task[]) => Promise<readonly string[]>;
}

/**
 * Polls one service and reports its progress, until its tasks run as its spec says.
 * @throws SwarmError if the update was paused or rolled back, tasks failed permanently, or the timeout has passed.
 */
export async function awaitService(
  connection: Connection,
  serviceId: string,
  options: FollowOptions,
  report: Report<Progress>,
): Promise<void> {
  const { clock, signal } = connection;
  const startMs = clock.monotonicMs();
  const deadlineMs = connection.timeLimit.deadlineMs(options.timeoutMs);
  let lastStatus: Pick<Progress, 'state' | 'reasons'> = { state: 'working', reasons: [] };
  let stateSinceMs = startMs;
  let cause = '';
  let hidden: HiddenValues | undefined;
  while (true) {
    const polledMs = clock.monotonicMs();
    const whole = await pollBy(connection, deadlineMs, (limited) => readViewWithRetries(limited, serviceId));
    const view = options.partOf?.(whole) ?? whole;
    const judged = withVersion(judgeProgress(view, options.aim), view.service);
    const waits = (await options.waitsOf?.(view.tasks)) ?? [];
    const hiddenValues = (hidden ??= new HiddenValues(stackOf(view.service.spec)));
    const masked = await pollBy(connection, deadlineMs, (limited) =>
      hiddenValues.reasons(limited, view.service, judged.reasons),
    );
    const progress = { ...judged, reasons: [...masked, ...waits] };
    cause = rollbackCause(view.service) ?? cause;
    await report(progress);
    const nowMs = clock.monotonicMs();
    const { state, reasons } = progress;
    if (lastStatus.state !== state) stateSinceMs = nowMs;
    // Remember the last reasons for the final error message. A failed task's error is not reported while its
    // replacement runs, so the current list may be empty although the service keeps crashing.
    if (lastStatus.state !== state || reasons.length > 0) lastStatus = { state, reasons };
    const mayEnd = (options.isSteady?.(view.tasks) ?? true) || state !== 'settled';
    const isLasting = nowMs - stateSinceMs >= THRESHOLDS.command.steadyMs;
    if (mayEnd && state !== 'working' && isLasting)
      return throwUnlessSettled(view, { ...progress, ...lastStatus }, cause);
    const isUnreachable = view.tasks.some(
      (task) => hasClosedPort(task) && sameProgram(view.service.spec?.task, task.spec),
    );
    if (nowMs >= deadlineMs || (isUnreachable && nowMs - startMs >= PORT_CORRECTION_MS)) throw timedOut(progress);
    await sleep(clock, Math.max(POLL_PERIOD_MS, (nowMs - polledMs) * PAUSE_PER_POLL), signal);
  }
}

/**
 * During an update or rollback, puts "new version" or "previous version" before the headline. "0/3 running" alone would
 * look like an outage, although tasks of the other version still run.
 */
function withVersion(progress: Progress, service: Service): Progress {
  if (isJob(service) || !progress.isChanging) return progress;
  const { ROLLBACK_STARTED, ROLLBACK_PAUSED } = UpdateStatus_UpdateState;
  const isRollingBack = [ROLLBACK_STARTED, ROLLBACK_PAUSED].some((state) => state === service.updateStatus?.state);
  return { ...progress, headline: `${isRollingBack ? 'previous' : 'new'} version ${progress.headline}` };
}

function throwUnlessSettled({ service }: ServiceView, progress: Progress, cause: string): void {
  if (progress.state === 'settled') return;
  const isRolledBack = service.updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_COMPLETED;
  const failure = isRolledBack && cause !== '' ? cause : (progress.failure ?? '');
  throw new SwarmError(Code.ABORTED, `service ${progress.name}: ${failure}${detailsOf(progress)}`);
}

function timedOut(progress: Progress): SwarmError {
  const message = `service ${progress.name}: gave up waiting: ${progress.headline}${detailsOf(progress)}`;
  return new SwarmError(Code.DEADLINE_EXCEEDED, message);
}

function detailsOf({ reasons }: Progress): string {
  return reasons.length === 0 ? '' : ` (${reasons.join('; ')})`;
}

/**
 * Why the service is rolling back. The caller must remember the text: the update status loses it when the rollback
 * ends.
 */
function rollbackCause({ updateStatus }: Service): string | undefined {
  return updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED ? updateStatus.message : undefined;
}

async function readViewWithRetries(connection: Connection, serviceId: string): Promise<ServiceView> {
  try {
    return await withRetries(connection, () => readView(connection, serviceId));
  } catch (error) {
    if (!isSwarmError(error, Code.NOT_FOUND)) throw error;
    throw new SwarmError(Code.NOT_FOUND, `service ${serviceId} was removed meanwhile`);
  }
}

async function readView(connection: Connection, serviceId: string): Promise<ServiceView> {
  const { control, call } = connection;
  const service = await readService(connection, serviceId);
  const [{ tasks }, { nodes }] = await Promise.all([
    control.listTasks({ filters: { serviceIds: [serviceId] } }, call),
    control.listNodes({}, call),
  ]);
  return { service, tasks, nodes };
}

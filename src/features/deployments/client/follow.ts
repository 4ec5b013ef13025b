import {
  createdMs,
  DeployedService_State,
  isRunnable,
  msFromTimestamp,
  WatchActionKind,
  type DeployedService,
  type Deployment,
  type Task,
} from '../../../api/index.js';
import { canceled, Code, LinkedController, SECOND_MS, SwarmError, WakeUp } from '../../../base/index.js';
import { pollBy, withRetries, type Connection, type Report } from '../../connection.js';
import { endOfLog, endOfStoredLog } from '../../logs/model/end-of-log.js';
import { failedUrls } from '../../proxy/model/url-checks.js';
import {
  DEPLOYMENT_KIND,
  deploymentResourceName,
  deploymentsIn,
  isFinished,
  failedTaskOf,
} from '../../stacks/model/index.js';
import { HiddenValues } from './hidden-values.js';
import { readRecord, type ReadDeployment } from './records.js';

/** The polling interval starts at the minimum, and grows by `POLL_MS_PER_MS` for each millisecond of waiting. */
const POLL_MS_MIN = 100;
const POLL_MS_MAX = SECOND_MS;
const POLL_MS_PER_MS = 0.02;

/** A deployment that the leader has accepted, with what a client needs to poll it. */
export interface Following {
  readonly deployment: Deployment;
  readonly reread: ReadDeployment;
  /** When the client gives up waiting, on the monotonic clock. */
  readonly deadlineMs: number;
  /**
   * Whether the user may use the Watch API, which reports the deployment's end sooner than polling. Only admins may.
   * Other users do not try, because each refused call is written to the audit log.
   */
  readonly mayWatch?: boolean;
}

/** The task that explains why a service has failed. */
export interface FailedTask {
  readonly service: string;
  /** The task's id, or its service and slot, such as `shop_web.2`. */
  readonly task: string;
  /** The end of the task's log. */
  readonly lastLines: readonly string[];
  /** Why the log could not be read. */
  readonly logError?: string;
}

/** Prepares to follow a stored deployment. The timeout counts from now. */
export function followingRecord(connection: Connection, deployment: Deployment, timeoutMs?: number): Following {
  return { deployment, reread: readRecord, deadlineMs: connection.timeLimit.deadlineMs(timeoutMs) };
}

/**
 * Polls a deployment until it has ended, and returns its final record, also if it has failed. Each poll reports the
 * record. The values of the stack's variables are masked in all of these records.
 */
export async function followDeployment(
  connection: Connection,
  { deployment, reread, deadlineMs, mayWatch = false }: Following,
  report: Report<{ readonly kind: 'progress'; readonly deployment: Deployment }>,
): Promise<Deployment> {
  const { clock, signal } = connection;
  const hidden = new HiddenValues(deployment.stack);
  const startMs = clock.monotonicMs();
  const ended = new WakeUp();
  // The number 0 means that a stock leader has stored no record, so there is nothing to watch.
  await using _watch = mayWatch && deployment.number > 0 ? watchForEnd(connection, deployment, ended) : undefined;
  for (let record = deployment; ; record = await pollBy(connection, deadlineMs, (limited) => reread(limited, record))) {
    const shown = await pollBy(connection, deadlineMs, (limited) => hidden.deployment(limited, record));
    await report({ kind: 'progress', deployment: shown });
    if (isFinished(shown)) return shown;
    if (clock.monotonicMs() >= deadlineMs) throw timedOut(shown);
    const nowMs = clock.monotonicMs();
    const pauseMs = Math.min(POLL_MS_MAX, POLL_MS_MIN + (nowMs - startMs) * POLL_MS_PER_MS);
    await ended.waitUntil(clock, nowMs + pauseMs, signal);
  }
}

/**
 * Watches the deployment's record, and notifies `ended` when the deployment has ended. Errors of the watch are ignored,
 * because the next poll finds the end anyway.
 */
function watchForEnd({ watch, signal }: Connection, { stack, number }: Deployment, ended: WakeUp): AsyncDisposable {
  const stop = new LinkedController(signal);
  const filters = [{ By: { case: 'name' as const, value: deploymentResourceName(stack, number) } }];
  const entries = [{ kind: DEPLOYMENT_KIND, action: WatchActionKind.WATCH_ACTION_UPDATE, filters }];
  const listen = async (): Promise<void> => {
    for await (const { events } of watch.watch({ entries }, { signal: stop.signal })) {
      const resources = events.flatMap(({ object }) => (object?.Object.case === 'resource' ? object.Object.value : []));
      if (deploymentsIn(resources).some(isFinished)) ended.notify();
    }
  };
  const listening = listen().catch(() => undefined);
  return {
    [Symbol.asyncDispose]: async () => {
      stop.abort(canceled('the watch of a deployment'));
      stop[Symbol.dispose]();
      await listening;
    },
  };
}

function timedOut({ services }: Deployment): SwarmError {
  const texts = services
    .filter(({ state }) => state !== DeployedService_State.DONE)
    .map(({ name, summary, reason }) => `${name}: ${summary || 'starting'}${reason === '' ? '' : ` (${reason})`}`);
  return new SwarmError(Code.DEADLINE_EXCEEDED, `gave up waiting, and the swarm continues: ${texts.join('; ')}`);
}

/**
 * Finds the tasks that made a deployment fail, with the ends of their logs.
 * @param goesBack whether the swarm is rolling the stack back automatically.
 */
export async function failedTasksOf(
  connection: Connection,
  { stack, services, urls, endedAt }: Deployment,
  goesBack: boolean,
): Promise<readonly FailedTask[]> {
  const failedTasks: FailedTask[] = [];
  const hidden = new HiddenValues(stack);
  for (const failed of services) {
    const failsRequests = failedUrls(urls, failed.name).length > 0;
    const blamedId = failed.release?.failedTaskId;
    const hasWitness = failed.endedTaskIds.length > 0 || failsRequests || Boolean(blamedId);
    if (failed.state !== DeployedService_State.FAILED || !hasWitness) continue;
    const request = { filters: { serviceIds: [failed.serviceId] } };
    const { tasks } = await withRetries(connection, () => connection.control.listTasks(request, connection.call));
    const culprit =
      tasks.find(({ id }) => id === blamedId) ??
      (failsRequests ? newestUntil(msFromTimestamp(endedAt), tasks) : failedTaskOf(failed, tasks));
    // Users get the task's slot, such as `shop_web.2`, because further restarts soon delete the failed task. They get
    // its id if the slot runs another version after a rollback, or if only a URL has failed.
    const isUndone =
      goesBack || !tasks.some((task) => isRunnable(task) && task.specVersion?.index === culprit?.specVersion?.index);
    const task =
      culprit !== undefined && (isUndone || failsRequests || blamedId)
        ? culprit.id
        : `${failed.name}.${failed.endedSlot}`;
    const log = await logOfFailure(connection, failed, culprit);
    const lastLines = await hidden.lines(connection, log.lastLines);
    failedTasks.push({ service: failed.name, task, ...log, lastLines });
  }
  return failedTasks;
}

/** With `max_attempts`, a replica keeps so few tasks that those of a rollback push the failed one out at once. */
async function logOfFailure(
  { logs, storedLogs, signal }: Connection,
  { name: service, endedTaskIds }: DeployedService,
  culprit: Task | undefined,
): ReturnType<typeof endOfLog> {
  const log = culprit === undefined ? { lastLines: [] } : await endOfLog(logs, culprit.id, signal);
  const taskId = culprit?.id ?? endedTaskIds.at(-1);
  if (log.lastLines.length > 0 || taskId === undefined) return log;
  const lastLines = await endOfStoredLog(storedLogs, { service, taskId }, signal);
  return lastLines.length > 0 ? { lastLines } : log;
}

function newestUntil(endMs: number, tasks: readonly Task[]): Task | undefined {
  return tasks.filter((task) => createdMs(task) < endMs).sort((a, b) => createdMs(b) - createdMs(a))[0];
}

import { nameOf, type ServiceSpec, type Task } from '../../../api/index.js';
import { Code, isSwarmError, NEVER, sleep, SwarmError } from '../../../base/index.js';
import { withRetries, type Connection, type Report } from '../../connection.js';
import { endOfRun, UNPLACED_MS } from '../model/single-run.js';

/** Polling interval for the job: short initially, as most commands are. */
const POLL_MS_MIN = 50;
const POLL_MS_MAX = 500;

/** Call options for creating and removing the job, which an interrupt must not cut short. */
const UNINTERRUPTED = { signal: NEVER, timeoutMs: 30_000 };

/** The job could not be removed. */
export type JobEvent = { readonly kind: 'job left'; readonly name: string; readonly error: unknown };

/** Creates the job, and removes it after `use`, also after an interrupt. */
export async function withJob<T>(
  connection: Connection,
  spec: ServiceSpec,
  report: Report<JobEvent>,
  use: (serviceId: string) => Promise<T>,
): Promise<T> {
  const { control } = connection;
  connection.signal.throwIfAborted();
  const { service } = await control.createService({ spec }, UNINTERRUPTED);
  const serviceId = service?.id ?? '';
  try {
    return await use(serviceId);
  } finally {
    await control.removeService({ serviceId }, UNINTERRUPTED).catch(async (error: unknown) => {
      if (!isSwarmError(error, Code.NOT_FOUND)) await report({ kind: 'job left', name: nameOf({ spec }), error });
    });
  }
}

/** Waits until the job's task has ended, will never start, or satisfies `isFarEnough`. Returns the task. */
export async function awaitTask(
  connection: Connection,
  serviceId: string,
  isFarEnough: (task: Task) => boolean | Promise<boolean> = () => false,
): Promise<Task> {
  const { control, call, clock, signal } = connection;
  const startMs = clock.monotonicMs();
  for (;;) {
    const { tasks } = await withRetries(connection, () =>
      control.listTasks({ filters: { serviceIds: [serviceId] } }, call),
    );
    const waitedMs = clock.monotonicMs() - startMs;
    const isLate = waitedMs >= UNPLACED_MS;
    const ended = endOfRun(tasks, waitedMs);
    if (ended !== undefined) return ended;
    for (const task of tasks) if (await isFarEnough(task)) return task;
    if (isLate && tasks.length === 0) throw new SwarmError(Code.ABORTED, 'the job has no task: was it removed?');
    await sleep(clock, Math.min(POLL_MS_MAX, POLL_MS_MIN + waitedMs / 10), signal);
  }
}

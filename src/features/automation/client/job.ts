import {
  create,
  DriverSchema,
  isComplete,
  isTerminal,
  nameOf,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  ServiceSpecSchema,
  taskReason,
  taskState,
  TaskState,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { Code, isSwarmError, NEVER, sleep, SwarmError } from '../../../base/index.js';
import { ALERTS_LABEL } from '../../alerts/model/index.js';
import { patiently, type Connection, type Report } from '../../connection.js';
import { filesText } from '../../data/model/index.js';
import { ONE_OFF_OF_LABEL } from '../model/index.js';

/** Pauses between two looks at the job: short at first, as most commands are. */
const LOOK_MS_MIN = 50;
const LOOK_MS_MAX = 500;

/** A task that no node takes for this long will not get one by waiting. */
const UNPLACED_MS = 10_000;

/** For the creation and removal of the job, which an interrupt must not cut short. */
const UNINTERRUPTED = { signal: NEVER, timeoutMs: 30_000 };

/** The job could not be removed. */
export type JobEvent = { readonly kind: 'job left'; readonly name: string; readonly error: unknown };

/** A job that runs the task once. By its label, the leader removes it if the client is killed. */
export function singleRun(name: string, task: TaskSpec, labels: Readonly<Record<string, string>> = {}): ServiceSpec {
  return create(ServiceSpecSchema, {
    // The user sees a failure at once.
    annotations: { name, labels: { [ONE_OFF_OF_LABEL]: '', ...labels, [ALERTS_LABEL]: 'off' } },
    mode: { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 1n } },
    task: {
      ...task,
      restart: create(RestartPolicySchema, { condition: RestartPolicy_RestartCondition.NONE }),
      // The swarm's usual driver may be one that cannot be read.
      logDriver: create(DriverSchema, { name: 'json-file' }),
    },
  });
}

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

/** The job's task once it has ended, will never start, or is as `isFarEnough` wants it. */
export async function awaitTask(
  connection: Connection,
  serviceId: string,
  isFarEnough: (task: Task) => boolean | Promise<boolean> = () => false,
): Promise<Task> {
  const { control, call, clock, signal } = connection;
  const startMs = clock.monotonicMs();
  for (;;) {
    const { tasks } = await patiently(connection, () =>
      control.listTasks({ filters: { serviceIds: [serviceId] } }, call),
    );
    const waitedMs = clock.monotonicMs() - startMs;
    const isLate = waitedMs >= UNPLACED_MS;
    const hasEnded = (task: Task): boolean =>
      isTerminal(taskState(task)) ||
      task.desiredState > TaskState.COMPLETE ||
      task.status?.serverWait !== undefined ||
      (isLate && task.nodeId === '' && taskReason(task) !== '');
    const ended = tasks.find(isComplete) ?? tasks.find(hasEnded);
    if (ended !== undefined) return ended;
    for (const task of tasks) if (await isFarEnough(task)) return task;
    if (isLate && tasks.length === 0) throw new SwarmError(Code.ABORTED, 'the job has no task: was it removed?');
    await sleep(clock, Math.min(LOOK_MS_MAX, LOOK_MS_MIN + waitedMs / 10), signal);
  }
}

/** Why a task from {@link awaitTask} did not complete. */
export function whyNotComplete(task: Task): string {
  const wait = task.status?.serverWait;
  if (wait !== undefined) {
    return `it would start a second server on ${filesText(wait)}: name a client as the command, or stop ${wait.holder} first`;
  }
  if (task.nodeId === '') return `its task finds no node: ${taskReason(task)}`;
  return taskReason(task) || 'its task was stopped, or lost its node';
}

import {
  ALERTS_LABEL,
  backupFailureOf,
  create,
  DriverSchema,
  isComplete,
  isTerminal,
  LogStream,
  PlacementSchema,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  ServiceSpecSchema,
  taskReason,
  taskState,
  TaskState,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { Code, errorText, sleep, SwarmError } from '../../../base/index.js';
import { oneLine } from '../render/text.js';
import { patiently } from '../service/follow.js';
import type { Session } from '../session.js';
import { withContainer } from './repository.js';
import { ENTRYPOINT } from './script.js';

const LOOK_PERIOD_MS = 500;

/** A task that no node takes for this long will not get one by waiting. */
const UNPLACED_MS = 10_000;

const LOG_TIMEOUT_MS = 60_000;

/** For the removal of the job, which also follows an interrupt. */
const REMOVAL_TIMEOUT_MS = 30_000;

/** Lines of a failed task's log that are shown. */
const SHOWN_LINES = 10;

export interface OneOff {
  /** Of its service. */
  readonly name: string;
  readonly task: TaskSpec;
  /** For the script. */
  readonly args: readonly string[];
  /** Replaces the task's own placement. */
  readonly nodeId: string | undefined;
}

/** Runs the script once, and removes the job after `use` has seen its task, which has ended or will never start. */
export async function runOnce<T>(session: Session, oneOff: OneOff, use: (task: Task) => Promise<T>): Promise<T> {
  const { control, call } = session;
  const { service } = await control.createService({ spec: specOf(oneOff) }, call);
  const serviceId = service?.id ?? '';
  try {
    return await use(await endOf(session, serviceId));
  } finally {
    await control
      .removeService({ serviceId }, { signal: new AbortController().signal, timeoutMs: REMOVAL_TIMEOUT_MS })
      .catch((error: unknown) =>
        session.note(`remove the job with swarmctl service rm ${oneOff.name}: ${errorText(error)}`),
      );
  }
}

/** What a task has printed. */
export async function logOf({ logs, signal }: Session, taskId: string, streams: readonly LogStream[]): Promise<string> {
  const request = { selector: { taskIds: [taskId] }, options: { follow: false, streams: [...streams] } };
  const parts: Uint8Array[] = [];
  for await (const { messages } of logs.subscribeLogs(request, { signal, timeoutMs: LOG_TIMEOUT_MS })) {
    parts.push(...messages.filter(({ stream }) => streams.includes(stream)).map(({ data }) => data));
  }
  return Buffer.concat(parts).toString();
}

/** Shows the last errors of a task that did not complete, and returns its reason with the remedy. */
export async function explainFailure(session: Session, task: Task): Promise<string> {
  const known = backupFailureOf(task);
  if (taskState(task) === TaskState.FAILED) {
    const log = await logOf(session, task.id, [LogStream.STDERR]).catch((error: unknown) => errorText(error));
    const lines = log
      .split('\n')
      .map(oneLine)
      .filter((line) => line !== '' && line !== known?.why);
    for (const line of lines.slice(-SHOWN_LINES)) await session.note(`  ${line}`);
  }
  if (known !== undefined) return `${known.why}: ${known.remedy}`;
  if (task.nodeId === '') return `its task finds no node: ${taskReason(task)}`;
  return taskReason(task) || 'its task was stopped, or lost its node';
}

function specOf({ name, task, args, nodeId }: OneOff) {
  return create(ServiceSpecSchema, {
    // The user sees a failure at once.
    annotations: { name, labels: { [ALERTS_LABEL]: 'off' } },
    mode: { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 1n } },
    task: {
      ...withContainer(task, { command: ENTRYPOINT, args: [...args], labels: {} }),
      placement:
        nodeId === undefined ? task.placement : create(PlacementSchema, { constraints: [`node.id==${nodeId}`] }),
      restart: create(RestartPolicySchema, { condition: RestartPolicy_RestartCondition.NONE }),
      // The swarm's usual driver may be one that cannot be read.
      logDriver: create(DriverSchema, { name: 'json-file' }),
    },
  });
}

async function endOf(session: Session, serviceId: string): Promise<Task> {
  const { control, call, clock, signal } = session;
  const startMs = clock.monotonicMs();
  for (;;) {
    const { tasks } = await patiently(session, () => control.listTasks({ filters: { serviceIds: [serviceId] } }, call));
    const isLate = clock.monotonicMs() - startMs >= UNPLACED_MS;
    const hasEnded = (task: Task): boolean =>
      isTerminal(taskState(task)) ||
      task.desiredState > TaskState.COMPLETE ||
      (isLate && task.nodeId === '' && taskReason(task) !== '');
    const ended = tasks.find(isComplete) ?? tasks.find(hasEnded);
    if (ended !== undefined) return ended;
    if (isLate && tasks.length === 0) throw new SwarmError(Code.ABORTED, 'the job has no task: was it removed?');
    await sleep(clock, LOOK_PERIOD_MS, signal);
  }
}

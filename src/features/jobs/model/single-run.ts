import {
  create,
  DriverSchema,
  hasTaskReason,
  isComplete,
  isTerminal,
  PlacementSchema,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  ServiceSpecSchema,
  taskReason,
  taskState,
  TaskState,
  type Logs,
  type LogStream,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { ALERTS_LABEL } from '../../alerts/model/labels.js';
import { filesText } from '../../data/model/index.js';

/** How long a task may wait for a node before it counts as unschedulable. */
export const UNPLACED_MS = 10_000;

const LOG_TIMEOUT_MS = 30_000;

/** The task of a job from `singleRun` that has ended, or will never start. */
export function endOfRun(tasks: readonly Task[], waitedMs: number): Task | undefined {
  const hasEnded = (task: Task): boolean =>
    isTerminal(taskState(task)) ||
    task.desiredState > TaskState.COMPLETE ||
    task.status?.serverWait !== undefined ||
    (waitedMs >= UNPLACED_MS && task.nodeId === '' && hasTaskReason(task));
  return tasks.find(isComplete) ?? tasks.find(hasEnded);
}

/** Why a task from {@link endOfRun} did not complete. */
export function whyNotComplete(task: Task): string {
  const wait = task.status?.serverWait;
  if (wait !== undefined) {
    return `it would start a second server on ${filesText(wait)}: name a client as the command, or stop ${wait.holder} first`;
  }
  if (task.nodeId === '') return `its task cannot be scheduled: ${taskReason(task)}`;
  return taskReason(task) || 'its task was stopped, or lost its node';
}

/** A job that runs the task once. By its label, the leader removes it if the client is killed. */
export function singleRun(name: string, task: TaskSpec, labels: Readonly<Record<string, string>> = {}): ServiceSpec {
  return create(ServiceSpecSchema, {
    // No alerts: the user sees a failure at once.
    annotations: { name, labels: { [ONE_OFF_OF_LABEL]: '', ...labels, [ALERTS_LABEL]: 'off' } },
    mode: { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 1n } },
    task: {
      ...task,
      restart: create(RestartPolicySchema, { condition: RestartPolicy_RestartCondition.NONE }),
      // The swarm's default log driver may not support reading.
      logDriver: create(DriverSchema, { name: 'json-file' }),
    },
  });
}

/** @param nodeId replaces the task's own placement, unless it is empty. */
export function singleRunOn(name: string, task: TaskSpec, nodeId: string): ServiceSpec {
  const placement = nodeId === '' ? task.placement : create(PlacementSchema, { constraints: [`node.id==${nodeId}`] });
  return singleRun(name, { ...task, placement });
}

/** What a task has printed. */
export async function logOf(
  logs: RpcClient<typeof Logs>,
  taskId: string,
  stream: LogStream,
  signal: AbortSignal,
): Promise<string> {
  const request = { selector: { taskIds: [taskId] }, options: { follow: false, streams: [stream] } };
  const parts: Uint8Array[] = [];
  for await (const { messages } of logs.subscribeLogs(request, { signal, timeoutMs: LOG_TIMEOUT_MS })) {
    parts.push(...messages.filter((message) => message.stream === stream).map(({ data }) => data));
  }
  return Buffer.concat(parts).toString();
}

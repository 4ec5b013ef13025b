import {
  create,
  LogStream,
  PlacementSchema,
  taskState,
  TaskState,
  type Logs,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { argv, commandLine, errorText, oneLine } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { singleRun, whyNotComplete } from '../../jobs/model/single-run.js';
import { BACKUP_FAILURES, backupFailureOf } from './backup-failures.js';

const LOG_TIMEOUT_MS = 30_000;

/** How many lines of a failed task's log are reported, and how much of each. */
const REPORTED = { lines: 10, characters: 400 };

/** @param nodeId replaces the task's own placement, unless it is empty. */
export function readingJob(name: string, task: TaskSpec, nodeId: string): ServiceSpec {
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

/** Why a task of the backup program did not complete, with the remedy, and its last errors. */
export async function failureOf(
  task: Task,
  logs: RpcClient<typeof Logs>,
  signal: AbortSignal,
): Promise<{ readonly reason: string; readonly lines: readonly string[] }> {
  const known = backupFailureOf(task);
  const hasRun = taskState(task) === TaskState.FAILED;
  const log = hasRun ? await logOf(logs, task.id, LogStream.STDERR, signal).catch(errorText) : '';
  const lines = log
    .split('\n')
    .map((line) => oneLine(line).slice(0, REPORTED.characters))
    .filter((line) => line !== '' && line !== known?.why)
    .slice(-REPORTED.lines);
  return { reason: known === undefined ? whyNotComplete(task) : `${known.why}: ${known.remedy}`, lines };
}

/** The program checks everything else before it fills a volume. */
export function mayHaveWritten(task: Task): boolean {
  if (task.nodeId === '' || taskState(task) === TaskState.REJECTED) return false;
  const failure = backupFailureOf(task);
  return failure === undefined || failure === BACKUP_FAILURES.notRestored || failure === BACKUP_FAILURES.notLoaded;
}

/** The warning after a restore under another name that has begun to write, and has not ended. */
export function halfFilled(volume: string, node: string): string {
  return `volume ${volume} on ${node} may be half filled: do not use it, and remove it there with ${commandLine(argv`docker volume rm ${volume}`)}`;
}

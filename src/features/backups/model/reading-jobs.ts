// Explains a failed task of the backup script, from its exit code and its log.
import { LogStream, taskState, TaskState, type Logs, type Task } from '../../../api/index.js';
import { argv, commandLine, errorText, oneLine } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { logOf, whyNotComplete } from '../../jobs/model/single-run.js';
import { BACKUP_FAILURES, backupFailureOf } from './backup-failures.js';

/** How many lines of a failed task's log are reported, and how much of each. */
const REPORTED = { lines: 10, characters: 400 };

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

/**
 * Whether a failed restore task may have left files in its volume. Only two of the script's known failures can occur
 * after it has begun to write.
 */
export function mayHaveWritten(task: Task): boolean {
  if (task.nodeId === '' || taskState(task) === TaskState.REJECTED) return false;
  const failure = backupFailureOf(task);
  return failure === undefined || failure === BACKUP_FAILURES.notRestored || failure === BACKUP_FAILURES.notLoaded;
}

/** The warning after a restore with `--as` has begun to write to its new volume, and has not finished. */
export function halfFilled(volume: string, node: string): string {
  return `volume ${volume} on ${node} may be half filled: do not use it, and remove it there with ${commandLine(argv`docker volume rm ${volume}`)}`;
}

// A copy has writes of its own only if a task has run on it. One that a move or a restore has filled for a stopped
// service has just what its source has, and so has one that was backed up after its last task.
import {
  hasEnded,
  isRunnable,
  msFromTimestamp,
  statusMs,
  taskState,
  TaskState,
  type DataRecord,
  type Departure,
  type Task,
} from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { homeCopy } from './copy-list.js';
import { checkOf } from './data-record.js';
import { byLastUse, dataRecord, tasksOfVolume } from './data-records.js';

/** Adds to the departure of a volume's current copy whether any task is known to have written to that copy. */
export function withLastUse(tx: ReadTransaction, volume: string, why: Departure): Departure {
  const record = dataRecord(tx, volume);
  if (record === undefined) return why;
  const backupMs = msFromTimestamp(why.backupAt);
  // A backup has its time from the clock of another node, which may be ahead.
  const hasTime = why.backupAt !== undefined && (why.at === undefined || backupMs <= msFromTimestamp(why.at));
  return { ...why, mayBeUnchanged: !hasBeenUsed(record) || (hasTime && !hasRunSince(tx, record, backupMs)) };
}

/** Whether a task has started on the current copy. None does on a volume that is outdated or recreated. */
export function hasBeenUsed(record: DataRecord): boolean {
  return homeCopy(record)?.hasRun === true && !checkOf(record)?.trouble;
}

/** Whether a task is known to have run on the record's node after this time. */
export function hasRunSince(tx: ReadTransaction, { volume, nodeId }: DataRecord, sinceMs: number): boolean {
  const tasks = tasksOfVolume(tx, volume).filter(({ jobIteration }) => jobIteration === undefined);
  // The tasks of a removed node have gone with it. Their replacements show that the service was meant to run.
  if (tx.get('node', nodeId) === undefined) return tasks.some(isRunnable);
  return byLastUse(tasks).some((task) => task.nodeId === nodeId && hasRunAfter(task, sinceMs));
}

function hasRunAfter(task: Task, sinceMs: number): boolean {
  if (taskState(task) === TaskState.RUNNING) return true;
  return hasEnded(task) && statusMs(task) > sinceMs;
}

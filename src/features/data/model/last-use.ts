// A copy has writes of its own only if a task has run on it. One that a move or a restore has filled for a stopped
// service has just what its source has, and so has one that was backed up after its last task.
import {
  CopyCause,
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
import { checkOf } from './data-record.js';
import { byLastUse, dataRecord, tasksOfVolume } from './data-records.js';

/** Adds to the departure of a volume's current copy whether any task is known to have written to that copy. */
export function withLastUse(tx: ReadTransaction, volume: string, why: Departure): Departure {
  const record = dataRecord(tx, volume);
  return record === undefined ? why : { ...why, mayBeUnchanged: !hasBeenUsed(tx, record, why) };
}

/** Whether a task is known to have run on the current copy since its files arrived, and since the departure's backup. */
export function hasBeenUsed(tx: ReadTransaction, record: DataRecord, why?: Departure): boolean {
  const tasks = tasksOfVolume(tx, record.volume).filter(({ jobIteration }) => jobIteration === undefined);
  // The tasks of a removed node have gone with it. Their replacements show that the service was meant to run.
  if (tx.get('node', record.nodeId) === undefined) return tasks.some(isRunnable);
  // No task starts on a volume that is outdated or recreated.
  if (checkOf(record)?.trouble) return false;
  // The current files have arrived when the copy before them has departed.
  const before = record.formerCopies.filter(({ departure }) => departure?.cause !== CopyCause.SCALING);
  const timesMs = [why?.backupAt, ...before.map(({ departure }) => departure?.at)].map(msFromTimestamp);
  // A backup has its time from the clock of another node, which may be ahead.
  const sinceMs = Math.max(0, ...timesMs.filter((ms) => why?.at === undefined || ms <= msFromTimestamp(why.at)));
  return byLastUse(tasks).some((task) => task.nodeId === record.nodeId && hasRunAfter(task, sinceMs));
}

function hasRunAfter(task: Task, sinceMs: number): boolean {
  if (taskState(task) === TaskState.RUNNING) return true;
  return hasEnded(task) && statusMs(task) > sinceMs;
}

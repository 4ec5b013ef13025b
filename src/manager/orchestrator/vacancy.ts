import { hasEnded, isRunnable, TaskState, taskState, type Task } from '../../api/index.js';
import type { ReadTransaction } from '../../store/index.js';
import { isLost } from './restart-supervisor.js';
import { byLastChange, isUnschedulable } from './task.js';

/**
 * Whether no node has capacity for the slot, and not because an update has stopped its task.
 * @param wasVacant whether it is known that the slot had no node when its turn came.
 */
export function isVacant(tx: ReadTransaction, slot: readonly Task[], wasVacant: boolean): boolean {
  const runnable = slot.filter(isRunnable);
  if (runnable.length === 0 || !runnable.every(isUnschedulable)) return false;
  const last = slot
    .filter((task) => !isRunnable(task))
    .sort(byLastChange)
    .at(-1);
  if (wasVacant || last === undefined || last.nodeId === '' || isLost(tx, last)) return true;
  return hasEnded(last) && taskState(last) !== TaskState.SHUTDOWN;
}

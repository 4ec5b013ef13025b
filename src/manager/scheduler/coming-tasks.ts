import { TaskState, type Task } from '../../api/index.js';
import { TRANSACTION_CHANGES_MAX, type ObjectEvent } from '../../store/index.js';

/** Longest wait for the allocator, in milliseconds. */
const WAIT_MAX_MS = 50;

/**
 * Counts the tasks that the allocator is about to pass on. While there are many, the scheduler waits for them: each
 * round costs every agent a message, and the manager an answer.
 */
export class ComingTasks {
  #count = 0;
  #endMs: number | undefined;

  observe(event: ObjectEvent): void {
    if (event.table !== 'task') return;
    if (event.kind === 'update' && isComing(event.oldObject)) this.#count--;
    if (isComing(event.object)) this.#count += event.kind === 'remove' ? -1 : 1;
  }

  /** Until when the next round should wait; undefined if it begins now. `enough`: a full round is waiting already. */
  waitUntil(nowMs: number, enough: boolean): number | undefined {
    // Once it waits, it waits for the last ones too.
    const least = this.#endMs === undefined ? TRANSACTION_CHANGES_MAX : 1;
    this.#endMs ??= nowMs + WAIT_MAX_MS;
    if (enough || this.#count < least || nowMs >= this.#endMs) this.#endMs = undefined;
    return this.#endMs;
  }
}

/** The allocator writes an error into tasks that have to wait. */
function isComing({ status }: Task): boolean {
  return status?.state === TaskState.NEW && status.err === '';
}

import { hasEnded, hasFailed, isRunnable, TaskState, taskState, type Task } from '../../api/index.js';
import { byLastChange } from './task.js';

/** State of a job's slot, or of a global job's node. */
export type JobSlotState =
  /** A task is in progress, held, or about to be replaced. */
  | 'active'
  | 'complete'
  /** Its task failed, and the restart policy allows no replacement. */
  | 'givenUp'
  /** Its task was stopped because the node became unusable. It runs again when the node is back. */
  | 'interrupted';

/** State of one slot, from its tasks of the current run; undefined when it has had none. */
export function jobSlotState(tasks: readonly Task[], perNode: boolean): JobSlotState | undefined {
  if (tasks.some((task) => taskState(task) === TaskState.COMPLETE)) return 'complete';
  if (tasks.some(isRunnable)) return 'active';
  const newest = tasks.toSorted(byLastChange).at(-1);
  if (newest === undefined) return undefined;
  return perNode && !hasFailed(newest) ? 'interrupted' : 'givenUp';
}

/** Whether a job's task has ended without completing. The policy then decides about a restart. */
export function needsRestart(task: Task): boolean {
  return isRunnable(task) && hasEnded(task) && taskState(task) !== TaskState.COMPLETE;
}

/**
 * Progress of one run of a job. It is updated slot by slot, so that the end of a task costs the same in a job of ten
 * thousand completions as in one of ten.
 */
export class JobProgress {
  readonly #slots = new Map<string, JobSlotState>();
  readonly #counts = { active: 0, complete: 0, givenUp: 0, interrupted: 0 };
  /** All lower slots are in use. */
  #nextSlot = 0n;

  constructor(readonly iteration: bigint) {}

  stateOf(key: string): JobSlotState | undefined {
    return this.#slots.get(key);
  }

  /** Number of slots with a task in progress, or about to have one. */
  get active(): number {
    return this.#counts.active;
  }

  /** Number of slots that need no further task. */
  get ended(): number {
    return this.#counts.complete + this.#counts.givenUp;
  }

  /** Whether something is left to do, or nothing has started yet. */
  get isUnderWay(): boolean {
    return this.#slots.size === 0 || this.#counts.active + this.#counts.interrupted > 0;
  }

  set(key: string, state: JobSlotState | undefined): void {
    const before = this.#slots.get(key);
    if (before === state) return;
    if (before !== undefined) this.#counts[before]--;
    if (state === undefined) {
      this.#slots.delete(key);
      this.#nextSlot = 0n;
      return;
    }
    this.#counts[state]++;
    this.#slots.set(key, state);
  }

  /** The lowest slots without a task, from 0. */
  freeSlots(count: number): readonly bigint[] {
    const free: bigint[] = [];
    let slot = this.#nextSlot;
    for (; free.length < count; slot++) if (!this.#slots.has(slot.toString())) free.push(slot);
    if (count > 0) this.#nextSlot = slot;
    return free;
  }
}

/**
 * Number of tasks that a replicated job may start now, limited by its concurrency and by the completions still missing.
 * Slots that were given up are not tried again.
 */
export function newTasks(
  progress: JobProgress,
  job: { readonly maxConcurrent: bigint; readonly totalCompletions: bigint },
): number {
  const concurrent = Number(job.maxConcurrent) - progress.active;
  const wanted = Number(job.totalCompletions) - progress.ended - progress.active;
  return Math.max(0, Math.min(concurrent, wanted));
}

import { SERVICE_DEFAULTS } from '../../api/index.js';
import { TimeHeap } from './time-heap.js';

/**
 * How much longer than the old task's grace period a replacement waits. The agent should have killed the old task by
 * then. With the default grace period, the total is one minute, as in SwarmKit's restart supervisor.
 */
const OVERDUE_MS = 60_000 - SERVICE_DEFAULTS.stopGracePeriodMs;

/** A task that was told to stop. */
export interface StoppingTask {
  readonly taskId: string;
  readonly nodeId: string;
  /** Time until the agent kills it; negative: the agent never does. */
  readonly graceMs: number;
}

/** A task that is held at READY. */
interface DelayedStart {
  readonly dueAtMs: number;
  /** Tasks that must stop first, by id. */
  readonly waitsFor: Map<string, { readonly nodeId: string; readonly giveUpAtMs: number }>;
  /** The task ended while it was held. When it is due, it is restarted instead of started. */
  restart: boolean;
}

export interface DueStart {
  readonly taskId: string;
  readonly restart: boolean;
}

/** When a held task may start. */
export interface DelayOptions {
  readonly delayMs: number;
  readonly waitsFor: readonly StoppingTask[];
}

/**
 * Tasks held at READY until their restart delay is over and the old task has stopped. The wait for the old task also
 * ends when its node is lost, or at a timeout long after its grace period. Each event costs one look-up.
 */
export class DelayedStarts {
  readonly #starts = new Map<string, DelayedStart>();
  /** Id of the waiting task, by the id of the old task. */
  readonly #waiters = new Map<string, string>();
  readonly #heap = new TimeHeap();

  has(taskId: string): boolean {
    return this.#starts.has(taskId);
  }

  /** Holds a task. Replaces an earlier delay of the same task. */
  hold(taskId: string, options: DelayOptions, monotonicMs: number): void {
    const waitsFor = new Map(
      options.waitsFor.map(({ taskId: id, nodeId, graceMs }) => {
        const giveUpAtMs = graceMs < 0 ? Infinity : monotonicMs + graceMs + OVERDUE_MS;
        return [id, { nodeId, giveUpAtMs }];
      }),
    );
    const restart = this.#starts.get(taskId)?.restart ?? false;
    this.cancel(taskId);
    const start = {
      dueAtMs: monotonicMs + options.delayMs,
      waitsFor,
      restart,
    };
    this.#starts.set(taskId, start);
    for (const oldTaskId of waitsFor.keys()) this.#waiters.set(oldTaskId, taskId);
    this.#wakeFor(taskId, start);
  }

  /** When the task is due, restarts it instead of starting it. Returns false when the task is not held. */
  restartWhenDue(taskId: string): boolean {
    const start = this.#starts.get(taskId);
    if (start !== undefined) start.restart = true;
    return start !== undefined;
  }

  cancel(taskId: string): void {
    const start = this.#starts.get(taskId);
    if (start === undefined) return;
    this.#starts.delete(taskId);
    for (const oldTaskId of start.waitsFor.keys()) {
      if (this.#waiters.get(oldTaskId) === taskId) this.#waiters.delete(oldTaskId);
    }
  }

  /** Call this when a task has stopped or is gone. */
  taskStopped(oldTaskId: string): void {
    const taskId = this.#waiters.get(oldTaskId);
    if (taskId === undefined) return;
    this.#waiters.delete(oldTaskId);
    const start = this.#starts.get(taskId);
    if (start === undefined) return;
    start.waitsFor.delete(oldTaskId);
    this.#wakeFor(taskId, start);
  }

  /** Call this when a node is down or gone, so that held tasks stop waiting for tasks on it. */
  nodeLost(nodeId: string): void {
    const lost = [...this.#starts.values()].flatMap((start) =>
      [...start.waitsFor].filter(([, old]) => old.nodeId === nodeId).map(([oldTaskId]) => oldTaskId),
    );
    for (const oldTaskId of lost) this.taskStopped(oldTaskId);
  }

  /** Removes and returns the tasks that may start now. */
  takeDue(monotonicMs: number, countMax = Infinity): readonly DueStart[] {
    const due: DueStart[] = [];
    for (let taskId = this.#heap.takeDue(monotonicMs); taskId !== undefined; taskId = this.#heap.takeDue(monotonicMs)) {
      const start = this.#starts.get(taskId);
      // The heap entry may belong to an earlier delay of the task.
      if (start === undefined || readyAtMs(start) > monotonicMs) continue;
      due.push({ taskId, restart: start.restart });
      this.cancel(taskId);
      if (due.length >= countMax) break;
    }
    return due;
  }

  /** Earliest time at which {@link takeDue} may return something. */
  get wakeAtMs(): number | undefined {
    return this.#heap.nextMs;
  }

  #wakeFor(taskId: string, start: DelayedStart): void {
    const atMs = readyAtMs(start);
    if (atMs !== Infinity) this.#heap.add(atMs, taskId);
  }
}

function readyAtMs(start: DelayedStart): number {
  return Math.max(start.dueAtMs, ...[...start.waitsFor.values()].map(({ giveUpAtMs }) => giveUpAtMs));
}

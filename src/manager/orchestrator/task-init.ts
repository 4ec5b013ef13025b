import { isRunnable, TaskState, type Service, type Task } from '../../api/index.js';
import { monotonicAt, type Instant, type Pace } from '../../base/index.js';
import { followsData, movedFrom } from '../../specs/labels.js';
import { hasWaitLabel } from '../../specs/waits.js';
import type { Batch } from '../../store/index.js';
import { usesAttempt } from './restart-history.js';
import { restartDelayMs, startNow, stoppingOf, type RestartSupervisor } from './restart-supervisor.js';
import { groupTasks, type Slot } from './slot.js';
import { createdAtMs, slotKey, statusTimestampMs } from './task.js';

/** A task that a new leader finds, with its service. */
export interface InitialTask {
  readonly task: Task;
  readonly service: Service;
}

/** What a new leader does with a task that should run. */
export type TaskFix = 'leave' | 'restart' | 'shutdown';

export interface InitializationContext {
  readonly restarts: RestartSupervisor;
  readonly work: {
    taskFailed(taskId: string): void;
    desire(batch: Batch, task: Task, state: TaskState): void;
  };
  readonly fix: (task: Task) => TaskFix;
  readonly batch: Batch;
  readonly now: Instant;
  readonly pace: Pace;
}

/**
 * Continues what an earlier leader left unfinished: tasks that ended or lost their node, and held tasks that wait for
 * their start. Also restores how often each slot was restarted.
 */
export async function initializeTasks(tasks: readonly InitialTask[], context: InitializationContext): Promise<void> {
  for (const [service, own] of Map.groupBy(tasks, ({ service }) => service)) {
    const slots = groupTasks(
      own.map(({ task }) => task),
      (task) => slotKey(service, task),
    );
    for (const slot of slots.values()) {
      for (const task of slot) initializeTask(task, slot, context);
      for (const task of restartedTasks(slot)) {
        context.restarts.history.record(service, task, { nowMs: context.now.nowMs, delayMs: restartDelayMs(task) });
      }
      if (context.pace.isDue()) await context.pace.rest();
    }
  }
}

function initializeTask(task: Task, slot: Slot, context: InitializationContext): void {
  if (isRunnable(task)) {
    const fix = context.fix(task);
    if (fix === 'restart') context.work.taskFailed(task.id);
    if (fix === 'shutdown') return context.work.desire(context.batch, task, TaskState.SHUTDOWN);
  }
  // The rebalancer starts tasks that it moves. A held task that has ended is restarted when it is due, as the task
  // before it may still be stopping.
  const held = task.desiredState === TaskState.READY && movedFrom(task) === undefined;
  if (held) resumeDelay(task, slot, context);
}

// The delay began when the task was created or, if that is unknown, when its status was last written. It is not known
// for certain how long the old task has been stopping, so its time limit starts again. Otherwise both might run.
function resumeDelay(task: Task, slot: Slot, context: InitializationContext): void {
  const { restarts, batch, now } = context;
  const delayMs = restartDelayMs(task);
  const sinceMs = monotonicAt(Math.min(createdAtMs(task) ?? Infinity, statusTimestampMs(task) ?? Infinity), now);
  batch.update((tx) => {
    const predecessors = slot.filter((other) => !isRunnable(other));
    const waitsFor = stoppingOf(predecessors, (nodeId) => tx.get('node', nodeId));
    const leftMs = Math.max(0, sinceMs + delayMs - now.monotonicMs);
    if (leftMs > 0 || waitsFor.length > 0) {
      restarts.delays.hold(task.id, { delayMs: leftMs, waitsFor }, now.monotonicMs);
      return;
    }
    const present = tx.get('task', task.id);
    if (present !== undefined) startNow(tx, present);
  });
}

/**
 * The restarts since the slot got its current version, oldest first: the tasks that follow one that has ended by itself.
 * After a rollback, the current version is not the highest. A task that the rebalancer moved does not count, as the old
 * one did not fail.
 */
function restartedTasks(slot: Slot): readonly Task[] {
  const hasOnlyWaited = (task: Task): boolean => hasWaitLabel(task) && task.desiredState === TaskState.REMOVE;
  const tasks = slot
    .filter((task) => !hasOnlyWaited(task))
    .sort((left, right) => (createdAtMs(left) ?? 0) - (createdAtMs(right) ?? 0));
  const version = tasks.at(-1)?.specVersion?.index;
  const first = tasks.findLastIndex((task) => task.specVersion?.index !== version || task.wasHalted === true) + 1;
  const isRestart = (task: Task, at: number): boolean =>
    at > first && followsAttempt(task, tasks[at - 1] as Task) && movedFrom(task) === undefined && !followsData(task);
  return tasks.filter(isRestart);
}

/** A node that returns after a power cut reports its tasks as failed, long after they were replaced. */
function followsAttempt(task: Task, before: Task): boolean {
  return usesAttempt(before) && (statusTimestampMs(before) ?? 0) <= (createdAtMs(task) ?? Infinity);
}

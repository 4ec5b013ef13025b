import {
  containerOfSpec,
  create,
  hasEnded,
  isRunnable,
  isStandingBy,
  StandbySchema,
  TaskState,
  taskState,
  type Task,
} from '../../api/index.js';
import type { ReadTransaction } from '../../store/index.js';
import { isUp } from './task.js';

/**
 * The outdated task of a slot that has to run until its replacement is prepared. There is none if a task of the current
 * version has started, and none for plugins, as preparing the new one would replace the old one.
 */
export function incumbentIn(slot: readonly Task[], isDirty: (task: Task) => boolean): Task | undefined {
  const started = slot.filter((task) => isUp(task) || (isRunnable(task) && taskState(task) === TaskState.STARTING));
  if (!started.every((task) => isDirty(task) && containerOfSpec(task.spec) !== undefined)) return undefined;
  const isRestarting = (task: Task): boolean =>
    isRunnable(task) && isDirty(task) && (task.wasHealthy === true || standbyFor(task, slot) !== undefined);
  return started.find(isUp) ?? started[0] ?? slot.find(isRestarting);
}

/** The new task, held until it can take over from the incumbent. */
export function standingBy(task: Task, incumbent: Task): Task {
  return { ...task, desiredState: TaskState.READY, standby: create(StandbySchema, { taskId: incumbent.id }) };
}

/** The old task that this one will replace, as long as the old one should run. */
export function incumbentFor(tx: ReadTransaction, task: Task): Task | undefined {
  const incumbent = isStandingBy(task) ? tx.get('task', task.standby?.taskId ?? '') : undefined;
  return incumbent !== undefined && isRunnable(incumbent) ? incumbent : undefined;
}

export function standbyFor(task: Task, slot: readonly Task[]): Task | undefined {
  return slot.find((mate) => isStandingBy(mate) && mate.standby?.taskId === task.id);
}

/** The task that stood by for one that has ended, and now does so for its restart. Its pull continues. */
export function standingByAgain(task: Task, ended: Task, restarted: Task): Task {
  return { ...task, standby: task.standby && { ...task.standby, taskId: restarted.id, lastNodeId: ended.nodeId } };
}

/** Whether the task cannot start yet, for lack of a node or its image, or has failed to be prepared. */
export function isUnprepared(task: Task): boolean {
  const state = taskState(task);
  return state < TaskState.READY || state === TaskState.REJECTED || (isStandingBy(task) && hasEnded(task));
}

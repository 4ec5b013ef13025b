import {
  containerOfSpec,
  create,
  hasEnded,
  isPaused,
  isRunnable,
  isStandingBy,
  StandbySchema,
  TaskState,
  taskState,
  type Service,
  type Task,
} from '../../api/index.js';
import type { ReadTransaction } from '../../store/index.js';
import { isUp } from './task.js';

/**
 * The outdated task of a slot that has to run until its replacement is prepared. There is none if a task of the present
 * version has started, and none for plugins, as preparing the new one would replace the old one.
 */
export function incumbentIn(slot: readonly Task[], isDirty: (task: Task) => boolean): Task | undefined {
  const started = slot.filter((task) => isUp(task) || (isRunnable(task) && taskState(task) === TaskState.STARTING));
  if (!started.every((task) => isDirty(task) && containerOfSpec(task.spec) !== undefined)) return undefined;
  return started.find(isUp) ?? started[0];
}

/** The new task, held until it can take over from the incumbent. */
export function standingBy(task: Task, incumbent: Task): Task {
  return { ...task, desiredState: TaskState.READY, standby: create(StandbySchema, { taskId: incumbent.id }) };
}

/** The task that this one stands by for, as long as that should run. */
export function incumbentFor(tx: ReadTransaction, task: Task): Task | undefined {
  const incumbent = isStandingBy(task) ? tx.get('task', task.standby?.taskId ?? '') : undefined;
  return incumbent !== undefined && isRunnable(incumbent) ? incumbent : undefined;
}

/** The task that stands by for this one, if the new version has failed to be prepared and so is no replacement. */
export function stuckStandbyFor(task: Task, slot: readonly Task[], service: Service): Task | undefined {
  const standby = slot.find((mate) => isStandingBy(mate) && mate.standby?.taskId === task.id);
  if (standby === undefined || taskState(standby) === TaskState.READY) return undefined;
  return hasEnded(standby) || isPaused(service) ? standby : undefined;
}

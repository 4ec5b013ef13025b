import {
  effectiveRestart,
  isOnNode,
  isRunnable,
  RestartPolicy_RestartCondition,
  TaskState,
  UpdateStatus_UpdateState,
  type Service,
  type Task,
} from '../../api/index.js';
import { staysComplete } from '../../specs/completion.js';
import type { RestartHistory } from './restart-history.js';
import { byLastChange, slotKey } from './task.js';

/** Tasks of one replica: usually one, several during a replacement. Never empty. */
export type Slot = readonly [Task, ...Task[]];

/** Groups tasks by their slot or node. */
export function groupTasks<K>(tasks: readonly Task[], keyOf: (task: Task) => K): Map<K, Slot> {
  return Map.groupBy(tasks, keyOf) as Map<K, [Task, ...Task[]]>;
}

/**
 * The tasks of a slot that count as a replica and go to the updater: the runnable ones or, if there are none, the
 * newest task, provided that the policy does not restart it. During a rollback only runnable tasks count, so that it
 * always ends with every replica running. Undefined: the slot is dead.
 */
export function updatableTasks(slot: Slot, service: Service, history: RestartHistory): Slot | undefined {
  if (slot.every(isRunnable)) return slot;
  const [first, ...others] = slot.filter(isRunnable);
  if (first !== undefined) return [first, ...others];
  if (service.updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED) return undefined;
  const newest = lastTask(slot, service);
  // A slot that was scaled away is no replica, however its task ended.
  if (newest.desiredState >= TaskState.REMOVE) return undefined;
  return newest.wasHalted === true || history.shouldRestart(service, newest) ? undefined : [newest];
}

/** The tasks that a stop of the service has yet to mark. A replica that has completed does not run again. */
export function tasksToHalt(service: Service, tasks: readonly Task[]): readonly Task[] {
  return [...groupTasks(tasks, (task) => slotKey(service, task)).values()].flatMap((slot) => {
    const last = slot.some(isRunnable) ? undefined : lastTask(slot, service);
    if (last !== undefined && staysComplete(service, last)) return [];
    return slot
      .filter((task) => task.wasHalted !== true && task.desiredState < TaskState.REMOVE)
      .filter((task) => task === last || isRunnable(task) || isOnNode(task));
  });
}

/** The task that tells how a slot without a runnable task has ended. */
export function lastTask(slot: Slot, service: Service): Task {
  const sorted = slot.toSorted(byLastChange);
  const last = sorted.at(-1) ?? slot[0];
  if (effectiveRestart(last.spec?.restart).condition === RestartPolicy_RestartCondition.NONE) return last;
  // A node that returns reports the end of its task after the replacement has completed.
  const outlasts = (task: Task): boolean =>
    staysComplete(service, task) &&
    task.desiredState < TaskState.REMOVE &&
    (task.specVersion?.index ?? 0n) >= (last.specVersion?.index ?? 0n);
  return (last.desiredState < TaskState.REMOVE ? sorted.findLast(outlasts) : undefined) ?? last;
}

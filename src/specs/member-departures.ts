// A member's tasks are the only evidence that a version has failed on it. When they go, a pause takes their place.
import { isPaused, isRunnable, isStandingBy, TaskState, type Service, type Task } from '../api/index.js';
import type { WriteTransaction } from '../store/index.js';
import { objectsIn } from './member-health.js';
import { failureOn } from './member-waits.js';
import { fellowMembers, isScaledToZero, memberCount, memberKeyOf, memberOf } from './members.js';
import { sameProgram } from './task-dirty.js';
import { startedStatus, withVerdict } from './update-status.js';

/**
 * Whether the change takes tasks of the service out of its group: it is removed (`after` is undefined), loses its label,
 * or is scaled down. A member at 0 replicas stays in the group, but its tasks are deleted all the same.
 */
export function takesTasksFromGroup(before: Service, after: Service | undefined): boolean {
  if (memberOf(before) === undefined) return false;
  if (after === undefined || memberKeyOf(before) !== memberKeyOf(after)) return true;
  return memberCount(after) < memberCount(before) || (isScaledToZero(after) && !isScaledToZero(before));
}

/**
 * Call it before a change that `takesTasksFromGroup`. If a new version has failed on the service, the updates of the
 * others pause and lose their prepared tasks. They keep their version until they are updated again.
 */
export function pauseIfFailureLeaves(tx: WriteTransaction, leaving: Service, nowMs: number): void {
  if (memberOf(leaving) === undefined) return;
  const swarm = objectsIn(tx);
  for (const service of fellowMembers(leaving, swarm.services())) {
    const tasks = swarm.tasksOf(service.id).filter(isRunnable);
    const waiting = tasks.filter((task) => task.wasHealthy === true && !sameProgram(service.spec?.task, task.spec));
    const [failed] = waiting.flatMap((task) => failureOn(leaving, service, task, swarm, nowMs) ?? []);
    if (failed === undefined || !pauseUpdate(tx, service, failed, nowMs)) continue;
    for (const task of tasks.filter(isStandingBy)) tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
  }
}

/** Returns whether the update is paused now. One that has ended cannot be. */
export function pauseUpdate(tx: WriteTransaction, service: Service, failed: Task, nowMs: number): boolean {
  const updating = { ...service, updateStatus: service.updateStatus ?? startedStatus(nowMs) };
  const paused = withVerdict(updating, { kind: 'paused', failedTaskId: failed.id }, nowMs);
  if (paused !== undefined) tx.update('service', paused);
  return isPaused(paused ?? service);
}

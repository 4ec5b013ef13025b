import { isPaused, isRunnable, isStandingBy, TaskState, taskState, type Service, type Task } from '../../api/index.js';
import { objectsIn } from '../../specs/member-health.js';
import { failureOn } from '../../specs/member-waits.js';
import { fellowMembers, memberOf } from '../../specs/members.js';
import { sameProgram } from '../../specs/task-dirty.js';
import { isOverdue } from '../../specs/waits.js';
import type { Batch, WriteTransaction } from '../../store/index.js';
import type { ReplicatedPlan } from './replicated-plan.js';
import { isUp } from './task.js';
import { startedStatus, withVerdict } from './update-status.js';

/**
 * Pauses the update of a replicated group if scaling down removes the member on which the new version has failed. Its
 * tasks are deleted, so nothing else would keep that version from the healthy members.
 */
export function pauseIfFailureIsRemoved(
  batch: Batch,
  service: Service,
  { keep, remove }: ReplicatedPlan,
  nowMs: number,
): void {
  if (remove.length === 0 || memberOf(service) === undefined) return;
  const failed = remove
    .filter((slot) => !slot.some(isUp))
    .flat()
    .filter((task) => sameProgram(service.spec?.task, task.spec))
    .find((task) => isOverdue(task) || taskState(task) === TaskState.FAILED);
  const hasOutdated = keep.flat().some((task) => !sameProgram(service.spec?.task, task.spec));
  if (failed === undefined || !hasOutdated) return;
  batch.update((tx) => {
    const stored = tx.get('service', service.id);
    if (stored === undefined || stored.specVersion?.index !== service.specVersion?.index) return;
    pause(tx, stored, failed, nowMs);
  });
}

/**
 * The same for a service that is about to leave its group, by its removal or with its label. The other members also lose
 * their prepared tasks, so they keep their version until they are updated again.
 */
export function pauseIfFailureLeaves(tx: WriteTransaction, leaving: Service, nowMs: number): void {
  if (memberOf(leaving) === undefined) return;
  const swarm = objectsIn(tx);
  for (const service of fellowMembers(leaving, swarm.services())) {
    const tasks = swarm.tasksOf(service.id).filter(isRunnable);
    const waiting = tasks.filter((task) => task.wasHealthy === true && !sameProgram(service.spec?.task, task.spec));
    const [failed] = waiting.flatMap((task) => failureOn(leaving, service, task, swarm, nowMs) ?? []);
    if (failed === undefined || !pause(tx, service, failed, nowMs)) continue;
    for (const task of tasks.filter(isStandingBy)) tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
  }
}

/** Returns whether the update is paused now. One that has ended cannot be. */
function pause(tx: WriteTransaction, service: Service, failed: Task, nowMs: number): boolean {
  const updating = { ...service, updateStatus: service.updateStatus ?? startedStatus(nowMs) };
  const paused = withVerdict(updating, { kind: 'paused', failedTaskId: failed.id }, nowMs);
  if (paused !== undefined) tx.update('service', paused);
  return isPaused(paused ?? service);
}

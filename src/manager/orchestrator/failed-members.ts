import { TaskState, taskState, type Service } from '../../api/index.js';
import { pauseUpdate } from '../../specs/member-departures.js';
import { memberOf } from '../../specs/members.js';
import { sameProgram } from '../../specs/task-dirty.js';
import { isOverdue } from '../../specs/waits.js';
import type { Batch } from '../../store/index.js';
import type { ReplicatedPlan } from './replicated-plan.js';
import { isUp } from './task.js';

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
    pauseUpdate(tx, stored, failed, nowMs);
  });
}

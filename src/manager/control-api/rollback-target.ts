import { isRunnable, UpdateStatus_UpdateState, type Service, type ServiceSpec, type Task } from '../../api/index.js';
import { automaticChange } from '../../features/automation/model/index.js';
import { isWatched, UPDATE_RELEASES } from '../../features/stacks/model/index.js';
import { isCleared } from '../../features/start-order/model/index.js';
import { THRESHOLDS, uptimeMs } from '../../specs/replicas.js';
import { haveSameMeaning } from '../../specs/same-meaning.js';
import { replicaCountOf, withReplicaCount } from '../../specs/scaling.js';
import { sameProgram } from '../../specs/task-dirty.js';
import type { ReadTransaction } from '../../store/index.js';

const { UPDATING, PAUSED } = UpdateStatus_UpdateState;

/**
 * Whether an update to `spec` leaves the service's previous spec as it is, so that a rollback still leads to the last
 * version that has served. It does if it changes nothing, or if the current version has never taken over.
 */
export function keepsPreviousSpec(
  service: Service,
  spec: ServiceSpec,
  tasksOf: () => readonly Task[],
  nowMs: number,
): boolean {
  // A rollback never waits for the start order, so it must not lead to a version that still does.
  if (!isCleared(service, tasksOf)) return true;
  if (service.spec === undefined || service.previousSpec === undefined) return false;
  // The current version has served before, however far its return has come. The previous one was given up.
  if (automaticChange(service)?.kind === 'rollback') return false;
  return isUnfinished(service, tasksOf, nowMs) || haveSameMeaning(service.spec, spec);
}

/**
 * Whether an update to `spec` only restarts or scales a version that is under its watch. The previous spec must then
 * stay too, because a failed watch returns to it.
 */
export function continuesWatch(tx: ReadTransaction, { id, spec: present }: Service, spec: ServiceSpec): boolean {
  if (present === undefined || !isWatched(UPDATE_RELEASES.get(tx, id)?.release)) return false;
  const task = spec.task && { ...spec.task, forceUpdate: present.task?.forceUpdate ?? 0n };
  return haveSameMeaning(present, withReplicaCount({ ...spec, task }, replicaCountOf(present)));
}

export function withPreviousSpecOf({ previousSpec, previousSpecVersion }: Service, updated: Service): Service {
  return { ...updated, previousSpec, previousSpecVersion };
}

function isUnfinished({ spec, updateStatus }: Service, tasksOf: () => readonly Task[], nowMs: number): boolean {
  if (updateStatus?.state !== UPDATING && updateStatus?.state !== PAUSED) return false;
  // An update stays paused even if its tasks recover, and these may have served for months.
  const tasks = tasksOf().filter(isRunnable);
  const isCurrent = (task: Task): boolean => sameProgram(spec?.task, task.spec);
  return !(tasks.every(isCurrent) && tasks.some((task) => uptimeMs(task, nowMs) >= THRESHOLDS.revision.steadyMs));
}

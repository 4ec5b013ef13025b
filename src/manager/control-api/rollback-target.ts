import { isRunnable, UpdateStatus_UpdateState, type Service, type ServiceSpec, type Task } from '../../api/index.js';
import { THRESHOLDS, uptimeMs } from '../../specs/replicas.js';
import { haveSameMeaning } from '../../specs/same-meaning.js';
import { sameProgram } from '../../specs/task-dirty.js';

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
  const { spec: current, previousSpec, updateStatus } = service;
  if (current === undefined || previousSpec === undefined) return false;
  if (haveSameMeaning(current, spec)) return true;
  if (updateStatus?.state !== UPDATING && updateStatus?.state !== PAUSED) return false;
  // An update stays paused even if its tasks recover, and these may have served for months.
  const tasks = tasksOf().filter(isRunnable);
  const isCurrent = (task: Task): boolean => sameProgram(current.task, task.spec);
  return !(tasks.every(isCurrent) && tasks.some((task) => uptimeMs(task, nowMs) >= THRESHOLDS.revision.steadyMs));
}

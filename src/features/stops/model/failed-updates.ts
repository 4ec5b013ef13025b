import { isPaused, isRunnable, TaskState, taskState, type Service, type Task } from '../../../api/index.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import { updateWait } from '../../../specs/waits.js';

/** Whether tasks still run an earlier version because the update has failed. A restart would give them the failed one. */
export function hasOutlivedUpdate(service: Service, tasks: readonly Task[]): boolean {
  if (!isPaused(service) || updateWait(service) !== undefined) return false;
  const running = tasks.filter((task) => isRunnable(task) && taskState(task) === TaskState.RUNNING);
  return running.some(({ spec }) => !sameProgram(service.spec?.task, spec));
}

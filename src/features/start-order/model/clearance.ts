import { createdMs, isJob, TaskState, type Service, type Task } from '../../../api/index.js';
import { WAITS_LABEL } from '../../../specs/labels.js';
import { isOfCurrentVersion, sameProgram } from '../../../specs/task-dirty.js';
import { updateWait } from '../../../specs/waits.js';
import { automaticChange } from '../../automation/model/index.js';
import { afterNames } from './after.js';

/** Part of the reason that every rollback of a stack gives. It must not change: it is all that a stock manager keeps. */
export const STACK_ROLLBACK_REASON = 'back to revision';

/** Whether tasks of the service's current spec may start: it has no dependencies, or has already waited for them. */
export function isCleared(service: Service, tasksOf: () => readonly Task[]): boolean {
  if (afterNames(service.spec).length === 0) return true;
  if (service.updateStatus !== undefined) return updateWait(service) === undefined;
  if (bringsNoNewCode(service)) return true;
  const tasks = tasksOf();
  if (tasks.some((task) => wasCleared(task) && isOfCurrentVersion(service, task))) return true;
  if (isJob(service)) return false;
  const specs = new Set(currentTasks(tasks).map(({ spec }) => spec));
  return [...specs].some((spec) => sameProgram(service.spec?.task, spec));
}

/** The tasks that show what a service runs now: those that should run, else the last one that did. */
export function currentTasks(tasks: readonly Task[]): readonly Task[] {
  const cleared = tasks.filter((task) => wasCleared(task) && task.standby === undefined);
  const wanted = cleared.filter(({ desiredState }) => desiredState <= TaskState.COMPLETE);
  return wanted.length > 0 ? wanted : cleared.sort((a, b) => createdMs(a) - createdMs(b)).slice(-1);
}

function wasCleared({ annotations, desiredState }: Task): boolean {
  // A stock leader starts a waiting task, and leaves its label.
  if (desiredState === TaskState.RUNNING || desiredState === TaskState.COMPLETE) return true;
  return desiredState < TaskState.REMOVE && annotations?.labels[WAITS_LABEL] === undefined;
}

/**
 * Whether the last change is a rollback of the stack, or only gives new secrets or configs to a user's unchanged spec.
 */
function bringsNoNewCode(service: Service): boolean {
  const change = automaticChange(service);
  if (change === undefined) return false;
  if (change.kind === 'rollback') return change.isExempt;
  const before = automaticChange({ ...service, spec: service.previousSpec, specVersion: service.previousSpecVersion });
  return change.knownFrom === before?.knownFrom;
}

import {
  effectiveRestart,
  isComplete,
  isJob,
  RestartPolicy_RestartCondition,
  wrongLabel,
  type Service,
  type Task,
} from '../api/index.js';
import { hasHostLabel, RESTART_LABEL } from './labels.js';
import { declaredGroupOf } from './members.js';

/** The value of {@link RESTART_LABEL} for a service that runs once if it ends by itself with 0. */
export const UNLESS_COMPLETED = 'unless-completed';

export function checkRestartLabel(value: string): void {
  if (value !== UNLESS_COMPLETED) throw wrongLabel(RESTART_LABEL, value, 'has only one value', UNLESS_COMPLETED);
}

/** A site or a member never runs once, although it may have the label: Compose's default adds that. */
export function mayRunOnce({ spec }: Service): boolean {
  if (spec?.annotations?.labels[RESTART_LABEL] !== UNLESS_COMPLETED) return false;
  return !hasHostLabel(spec) && declaredGroupOf({ spec }) === undefined;
}

/** Whether the task has ended with 0, and its service wants no other one in its place. */
export function staysComplete(service: Service, task: Task): boolean {
  if (!isComplete(task)) return false;
  if (effectiveRestart(task.spec?.restart).condition !== RestartPolicy_RestartCondition.ANY) return true;
  // A server also ends with 0 when its engine or its machine stops.
  return isJob(service) || (mayRunOnce(service) && task.status?.endedByItself === true);
}

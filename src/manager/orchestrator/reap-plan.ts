import { hasEnded, isRunnable, TaskState, taskState, type Service, type Task } from '../../api/index.js';
import { staysComplete } from '../../specs/completion.js';
import { hasStarted } from '../../specs/member-health.js';
import { memberOf } from '../../specs/members.js';
import { hasEndedItself } from '../../specs/replicas.js';
import { sameProgram } from '../../specs/task-dirty.js';
import { jobIteration } from './mode.js';
import { lastTask } from './slot.js';
import { byLastChange } from './task.js';

/** Number of tasks that each slot keeps when the cluster sets no limit. Source: SwarmKit. */
export const HISTORY_LIMIT_DEFAULT = 5;

/** Tasks of one slot to delete. */
export interface ReapPlan {
  readonly remove: readonly Task[];
  /** More than one task of the slot still runs: check again when one of them has stopped. */
  readonly recheck: boolean;
}

/**
 * Maximum number of tasks that a slot of the service keeps, including the current one; undefined: no limit. If the
 * policy limits restart attempts, it is one more than that limit, because the restart history is rebuilt from these
 * tasks.
 */
export function historyLimit(service: Service, clusterLimit: number): number | undefined {
  const attempts = service.spec?.task?.restart?.maxAttempts ?? 0n;
  const limit = attempts > 0n ? Number(attempts) + 1 : clusterLimit;
  return limit < 0 ? undefined : limit;
}

/**
 * Chooses the tasks of a slot that exceed the limit: ended ones, oldest first. One that has completed the slot stays, or
 * the slot would run again. So does a member's last failure in another version, on top of the limit.
 */
export function planReap(service: Service, tasks: readonly Task[], limit: number | undefined): ReapPlan {
  if (limit === undefined || tasks.length <= limit) return { remove: [], recheck: false };
  const over = tasks.length - limit;
  // A failed task that should still run has not been replaced yet. If it were deleted, its orchestrator would miss it.
  const ended = tasks.filter((task) => (hasEnded(task) && !isRunnable(task)) || willNeverRun(task));
  const result = completionOf(service, tasks);
  const failure = failureOfOtherVersion(service, ended);
  return {
    remove: ended
      .filter((task) => task !== result)
      .sort(byLastChange)
      .slice(0, over)
      .filter((task) => task !== failure),
    recheck: tasks.length - ended.length > (result === undefined ? 1 : 0),
  };
}

/** Only this task keeps its version from the other members of a replicated group, whose updates may still wait. */
function failureOfOtherVersion(service: Service, ended: readonly Task[]): Task | undefined {
  if (memberOf(service) === undefined) return undefined;
  return ended
    .filter((task) => hasStarted(task) && !sameProgram(service.spec?.task, task.spec))
    .filter((task) => task.wasHealthy !== true || hasEndedItself(task))
    .sort(byLastChange)
    .at(-1);
}

function completionOf(service: Service, [first, ...others]: readonly Task[]): Task | undefined {
  if (first === undefined || isRunnable(first) || others.some(isRunnable)) return undefined;
  const last = lastTask([first, ...others], service);
  return staysComplete(service, last) ? last : undefined;
}

/**
 * Like {@link planReap}, but for a slot of a job. The result of the current run must stay known, or the slot would run
 * again. So its completed tasks and its newest task stay. Earlier runs and earlier failed attempts count as history.
 */
export function planJobReap(service: Service, tasks: readonly Task[], limit: number | undefined): ReapPlan {
  const iteration = jobIteration(service);
  if (limit === undefined || tasks.length <= limit) return { remove: [], recheck: false };
  const [present, past] = partition(tasks, (task) => task.jobIteration?.index === iteration);
  const newest = present.toSorted(byLastChange).at(-1);
  const attempts = present.filter(
    (task) => task !== newest && hasEnded(task) && !isRunnable(task) && taskState(task) !== TaskState.COMPLETE,
  );
  const spare = [...past.filter(hasEnded).sort(byLastChange), ...attempts.sort(byLastChange)];
  return { remove: spare.slice(0, tasks.length - limit), recheck: false };
}

function partition<T>(items: readonly T[], isFirst: (item: T) => boolean): readonly [readonly T[], readonly T[]] {
  return [items.filter(isFirst), items.filter((item) => !isFirst(item))];
}

/** Whether to delete a task regardless of the history limit: no agent runs it, and it should not run. */
export function isDisposable(task: Task): boolean {
  const state = taskState(task);
  if (task.serviceId === '' && state >= TaskState.ORPHANED) return true;
  return task.desiredState === TaskState.REMOVE && (state < TaskState.ASSIGNED || state >= TaskState.COMPLETE);
}

// The task was told to stop before it was assigned to an agent.
function willNeverRun(task: Task): boolean {
  return taskState(task) < TaskState.ASSIGNED && task.desiredState > TaskState.RUNNING;
}

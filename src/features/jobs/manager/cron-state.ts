import {
  create,
  createdMs,
  hasFailed,
  isComplete,
  isRunnable,
  ServiceSpecSchema,
  statusMs,
  TaskState,
  taskState,
  updatedMs,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { haveSameMeaning } from '../../../specs/same-meaning.js';
import { CRON_SINCE_LABEL, CRON_STOPPED_LABEL, CRON_TASKS_LABEL, CRON_TIME_LABEL } from '../model/labels.js';
import type { CronHooks } from './cron-hooks.js';
import { withAttempts } from './cron-run.js';

/** A run of a cron job, as recorded in the store. */
export interface CronRun {
  readonly id: string;
  readonly name: string;
  /** The scheduled time of the run; undefined if a user started it. */
  readonly timeMs: number | undefined;
  readonly createdMs: number;
  readonly state: 'running' | 'complete' | 'failed';
  /** When its last task ended; undefined while it runs. */
  readonly endedMs: number | undefined;
  /** Why a manager stopped it, if one did. */
  readonly stopped: string | undefined;
  /** Whether a task runs, even one that was told to stop. */
  readonly isAlive: boolean;
  /** Whether a task is running in a slot where none has failed. */
  readonly isWorking: boolean;
  /** The task that has waited longest for a node. */
  readonly unplaced: Task | undefined;
  /** The task that failed last, in a slot where no retry has completed. */
  readonly failure: Task | undefined;
}

export interface ComparedRun extends CronRun {
  /** Whether the job's spec has changed since the run began. Never true of a complete run. */
  readonly isOutdated: boolean;
}

/** The state of a run. Tasks of other services are ignored. */
export function cronRun(run: Service, tasks: readonly Task[]): CronRun {
  const iteration = run.jobStatus?.jobIteration?.index;
  const own = tasks.filter((task) => task.serviceId === run.id && task.jobIteration?.index === iteration);
  const slots = [...Map.groupBy(own, ({ slot }) => slot).values()];
  const open = slots.filter((slot) => !slot.some(isComplete));
  const { name = '', labels = {} } = run.spec?.annotations ?? {};
  const stopped = labels[CRON_STOPPED_LABEL];
  const hasEnded = slots.length >= tasksOfRun(run) && !open.flat().some(isUnfinished);
  const isOver = hasEnded || stopped !== undefined;
  const ends = slots.flatMap((slot) => slot.find(isComplete) ?? slot).map(statusMs);
  const timeMs = Date.parse(labels[CRON_TIME_LABEL] ?? '');
  let state: CronRun['state'] = 'running';
  if (isOver) state = hasEnded && open.length === 0 ? 'complete' : 'failed';
  let endedMs: number | undefined;
  if (stopped !== undefined) endedMs = updatedMs(run);
  else if (isOver) endedMs = Math.max(0, ...ends);
  const unplaced = isOver ? [] : own.filter((task) => isUnfinished(task) && taskState(task) < TaskState.ASSIGNED);
  return {
    id: run.id,
    name,
    timeMs: Number.isNaN(timeMs) ? undefined : timeMs,
    createdMs: createdMs(run),
    state,
    endedMs,
    stopped,
    isAlive: own.some(isAlive),
    isWorking: open.some((slot) => slot.some((task) => isUnfinished(task) && isAlive(task)) && !slot.some(hasFailed)),
    unplaced: unplaced.sort((a, b) => createdMs(a) - createdMs(b))[0],
    failure: open
      .flat()
      .filter(hasFailed)
      .sort((a, b) => statusMs(b) - statusMs(a))[0],
  };
}

/** The state of a run, and how it relates to the current spec of its job. */
export function comparedRun(
  job: Service,
  run: Service,
  tasks: readonly Task[],
  declaredPart: CronHooks['declaredPart'],
): ComparedRun {
  const state = cronRun(run, tasks);
  const isOutdated =
    state.state !== 'complete' &&
    (tasksOfRun(run) !== Number(job.spec?.annotations?.labels[CRON_TASKS_LABEL] ?? 1) ||
      !haveSameMeaning(workOf(declaredPart(job), state), workOf(declaredPart(run), state)));
  return { ...state, isOutdated };
}

/** When the job's schedule took effect. Times up to this one get no run. */
export function scheduledSinceMs({ spec, meta }: Service): number {
  const since = Date.parse(spec?.annotations?.labels[CRON_SINCE_LABEL] ?? '');
  if (!Number.isNaN(since)) return since;
  // The label is missing if a stock manager wrote the spec, so the last update counts.
  const { seconds = 0n } = meta?.updatedAt ?? {};
  return Number(seconds) * 1000;
}

/** The part of a spec that matters to a run. */
function workOf(declared: TaskSpec | undefined, run: CronRun): ServiceSpec {
  const task = declared && (run.isAlive ? onceStarted(declared) : withAttempts(declared));
  return { ...create(ServiceSpecSchema), ...(task && { task }) };
}

/** The spec without the registry login and the restart policy, which no longer matter to a running task. */
function onceStarted(spec: TaskSpec): TaskSpec {
  const { restart: _, ...task } = spec;
  if (task.runtime.case !== 'container') return task;
  const { pullOptions: __, ...value } = task.runtime.value;
  return { ...task, runtime: { case: 'container', value } };
}

function tasksOfRun({ spec }: Service): number {
  return spec?.mode.case === 'replicatedJob' ? Number(spec.mode.value.totalCompletions) : 0;
}

/** Whether the task is to run, or is about to be replaced. */
export function isUnfinished(task: Task): boolean {
  return isRunnable(task) && !isComplete(task);
}

function isAlive(task: Task): boolean {
  return [TaskState.STARTING, TaskState.RUNNING].includes(taskState(task));
}

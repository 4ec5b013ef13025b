import type { Service, Task } from '../../../api/index.js';
import { runOf } from '../../../specs/job-kinds.js';
import { isStopped } from '../../../specs/stops.js';
import type { CronHooks } from './cron-hooks.js';
import { hasOutlastedTime, runInTheWay } from './cron-plan.js';
import { cronProblem, cronSettings } from './cron-settings.js';
import { comparedRun, scheduledSinceMs } from './cron-state.js';
import { nextTime } from './schedule-times.js';

/** The objects that determine the next runs of cron jobs. The lists may also hold other services and their tasks. */
export interface CronSurroundings {
  readonly runs: readonly Service[];
  readonly tasks: readonly Task[];
  readonly isHeld: boolean;
}

export type NextRun =
  | { readonly kind: 'off' | 'hold' | 'stopped' }
  /** The named run has already caused a skipped time, or no node accepts it. */
  | { readonly kind: 'blocked'; readonly run: string }
  /** `after` names a run that has to end before that time. */
  | { readonly kind: 'due'; readonly timeMs: number; readonly after: string | undefined };

/** When a cron job runs next, or why it does not. */
export function nextRun(
  job: Service,
  { runs, tasks, isHeld }: CronSurroundings,
  nowMs: number,
  declaredPart: CronHooks['declaredPart'],
): NextRun {
  const settings = cronProblem(job.spec) === undefined ? cronSettings(job.spec) : undefined;
  const timeMs = settings && nextTime(settings.schedule, settings.zone, nowMs);
  if (settings === undefined || timeMs === undefined) return { kind: 'off' };
  if (isStopped(job)) return { kind: 'stopped' };
  if (isHeld) return { kind: 'hold' };
  const own = runs.filter((run) => runOf(run) === job.spec?.annotations?.name);
  const view = {
    ...settings,
    runs: own.map((run) => comparedRun(job, run, tasks, declaredPart)),
    sinceMs: scheduledSinceMs(job),
  };
  const run = runInTheWay(view, timeMs);
  if (run !== undefined && (hasOutlastedTime(view, run, timeMs) || (run.unplaced?.status?.err ?? '') !== '')) {
    return { kind: 'blocked', run: run.name };
  }
  return { kind: 'due', timeMs, after: run?.name };
}

import { HOUR_MS } from '../../../base/index.js';
import { withSkipped, withStarted, type CronRecord, type SkippedTimes } from './cron-record.js';
import type { CronSettings } from './cron-settings.js';
import type { ComparedRun, CronRun } from './cron-state.js';
import { latestTime, nextTime, timesBetween } from './schedule-times.js';

/** Number of ended runs to keep, with their logs. The last failed one is always kept. */
const ENDED_KEPT = 3;

/** Maximum number of concurrent runs of one service. Times beyond it are skipped. */
const RUNS_MAX = 25;

/** How long a due run waits for the tasks of a stopped run to end, and how often it checks. Their node may be gone. */
const STOP_WAIT = { mostMs: 60_000, everyMs: 1_000 };

/**
 * A run that waits for a manual run checks a last time this long before it would be late. The end of a run does not
 * wake the reconciler.
 */
const LAST_POLL_MS = 2_000;

/** A record that is further in the future was written with a wrong clock. It is ignored, or the job would not run. */
const AHEAD_MS_MAX = HOUR_MS;

type Cause = Pick<SkippedTimes, 'reason' | 'text'>;

const HOLD: Cause = { reason: 'hold', text: 'the swarm was on hold' };
const LATE: Cause = { reason: 'late', text: 'no manager that starts runs was the leader in time' };
const TOO_MANY: Cause = { reason: 'too-many', text: `${RUNS_MAX} runs had not ended` };
const NAME_TAKEN: Cause = { reason: 'name-taken', text: 'another service had the name of the run' };

interface JobView extends Omit<CronSettings, 'tasks'> {
  readonly runs: readonly ComparedRun[];
  /** Times up to this one get no run: the schedule did not exist yet, or their run was removed. */
  readonly sinceMs: number;
}

export interface CronView extends JobView {
  readonly record: CronRecord | undefined;
  /** Undefined unless the swarm is on hold. */
  readonly heldSinceMs: number | undefined;
  readonly isNameTaken: (timeMs: number) => boolean;
  readonly nowMs: number;
}

export interface RunToStop {
  readonly run: CronRun;
  readonly why: 'changed' | 'deadline' | 'replaced';
}

export interface CronPlan {
  /** The scheduled time for which to start a run, if one is due. */
  readonly start: number | undefined;
  /** Runs to stop. They stay as failed runs. */
  readonly stop: readonly RunToStop[];
  /** Runs to remove: those that a new one replaces, and old ones. */
  readonly remove: readonly string[];
  /** Times that are newly skipped. */
  readonly skip: readonly SkippedTimes[];
  /** The same object as the view's record if nothing has to be written. */
  readonly record: CronRecord;
  /** When to check again. */
  readonly nextMs: number;
}

/** What becomes of a scheduled time. */
type Decision =
  | { readonly kind: 'start' | 'past' }
  | { readonly kind: 'skip'; readonly cause: Cause }
  | { readonly kind: 'wait'; readonly untilMs: number };

/** The latest scheduled time. Earlier times that were missed never get a run. */
interface Latest {
  readonly timeMs: number;
  /** The time from which it is too late to start its run. */
  readonly lateMs: number;
}

/** Decides what to do about a cron job now. */
export function planCron(view: CronView): CronPlan {
  const { schedule, zone, runs, nowMs } = view;
  const nextMs = nextTime(schedule, zone, nowMs) ?? Infinity;
  const timeMs = latestTime(schedule, zone, nowMs) ?? 0;
  const latest = { timeMs, lateMs: (timeMs + nextMs) / 2 };
  const record = trustedRecord(view);
  // This can be in the future, if the clock of an earlier leader was ahead of ours.
  const begunMs = Math.max(view.sinceMs, ...runs.map((run) => run.timeMs ?? 0));
  const isOpen = timeMs > Math.max(begunMs, record.skipped.at(-1)?.lastMs ?? 0);
  const isHeld = view.heldSinceMs !== undefined;
  const stop = isHeld ? [] : runsToStop(view, isOpen && nowMs < latest.lateMs ? timeMs : undefined, nowMs);
  const decision: Decision = isOpen ? decisionFor(view, latest, stop) : { kind: 'past' };
  const start = decision.kind === 'start' ? timeMs : undefined;
  // A stored job may have runs without a record, so times before the last run cannot be called skipped.
  const fromMs = Math.max(begunMs, record.untilMs);
  const skip = timeMs > fromMs ? skippedUpTo(view, fromMs, timeMs, decision) : [];
  const noted = skip.length === 0 ? record : skip.reduce(withSkipped, { ...record, untilMs: fromMs });
  const left = stillRunning(runs, stop);
  const replaced = start !== undefined && view.overlap === 'replace' ? left : [];
  const deadlines = isHeld ? [] : left.map((run) => deadlineOf(view, run));
  return {
    start,
    stop,
    remove: isHeld ? [] : [...replaced, ...removableRuns(runs)].map(({ id }) => id),
    skip,
    record: start === undefined ? noted : withStarted(noted, start, replaced.length > 0),
    nextMs: Math.min(nextMs, decision.kind === 'wait' ? decision.untilMs : Infinity, ...deadlines),
  };
}

/** The run that causes a coming time to be skipped, unless it ends by itself before then. */
export function runInTheWay(view: JobView, timeMs: number): CronRun | undefined {
  const left = stillRunning(view.runs, runsToStop(view, timeMs, timeMs));
  const capacity = { skip: 1, allow: RUNS_MAX, replace: Infinity }[view.overlap];
  return left.length < capacity ? undefined : left[0];
}

/** Whether the run was already in progress at the scheduled time before this one. */
export function hasOutlastedTime({ schedule, zone, sinceMs }: JobView, run: CronRun, timeMs: number): boolean {
  return (latestTime(schedule, zone, timeMs - 1) ?? 0) > Math.max(sinceMs, run.createdMs);
}

function trustedRecord({ record, nowMs }: CronView): CronRecord {
  if (record !== undefined && record.untilMs <= nowMs + AHEAD_MS_MAX) return record;
  return { untilMs: nowMs, skipped: record?.skipped.filter(({ lastMs }) => lastMs <= nowMs) ?? [] };
}

function runsToStop(view: JobView, dueMs: number | undefined, nowMs: number): readonly RunToStop[] {
  const running = stillRunning(view.runs, []);
  const isAtLimit = view.overlap === 'skip' || running.length >= RUNS_MAX;
  return running.flatMap((run): readonly RunToStop[] => {
    if (nowMs >= deadlineOf(view, run)) return [{ run, why: 'deadline' }];
    if (dueMs === undefined) return [];
    // A run that is not working is stopped and kept. Removing it would hide that the job never succeeds.
    if (view.overlap === 'replace') return run.isWorking ? [] : [{ run, why: 'replaced' }];
    const givesWay = run.isOutdated && (!run.isWorking || (isAtLimit && hasOutlastedTime(view, run, dueMs)));
    return givesWay ? [{ run, why: 'changed' }] : [];
  });
}

/**
 * When a run must end. It counts from a whole second, so that a deadline of one interval does not skip the next time.
 */
function deadlineOf({ deadlineMs = Infinity }: JobView, { createdMs }: CronRun): number {
  return Math.floor(createdMs / 1000) * 1000 + deadlineMs;
}

function stillRunning(runs: readonly ComparedRun[], stop: readonly RunToStop[]): readonly ComparedRun[] {
  return runs.filter((each) => each.state === 'running' && !stop.some(({ run }) => run === each));
}

function decisionFor(view: CronView, latest: Latest, stop: readonly RunToStop[]): Decision {
  const isLate = view.nowMs >= latest.lateMs;
  if (view.heldSinceMs !== undefined) return waitOrSkip(view, latest.lateMs, HOLD);
  const delayed = view.overlap === 'skip' ? avoidOverlap(view, latest, stop) : undefined;
  if (delayed !== undefined) return delayed;
  if (isLate) return { kind: 'skip', cause: LATE };
  if (view.overlap === 'allow' && stillRunning(view.runs, stop).length >= RUNS_MAX)
    return { kind: 'skip', cause: TOO_MANY };
  return view.isNameTaken(latest.timeMs) ? { kind: 'skip', cause: NAME_TAKEN } : { kind: 'start' };
}

/** Skips or delays a time so that runs do not overlap. Undefined if no run is in the way. */
function avoidOverlap(view: CronView, latest: Latest, stop: readonly RunToStop[]): Decision | undefined {
  const { runs, nowMs } = view;
  const { timeMs, lateMs } = latest;
  const left = stillRunning(runs, stop);
  const ended = runs.filter((run) => (run.endedMs ?? 0) > timeMs && run.stopped === undefined && !run.isOutdated);
  const earlier = [...left, ...ended].find(({ createdMs }) => createdMs < timeMs);
  if (earlier !== undefined) return { kind: 'skip', cause: overlapWith(earlier) };
  if (left[0] !== undefined) return waitOrSkip(view, lateMs - LAST_POLL_MS, overlapWith(left[0]));
  const isEnding = runs.some(
    (run) =>
      run.isAlive &&
      (run.state === 'running' || (run.stopped !== undefined && nowMs < (run.endedMs ?? 0) + STOP_WAIT.mostMs)),
  );
  return isEnding && nowMs < (timeMs + lateMs) / 2 ? { kind: 'wait', untilMs: nowMs + STOP_WAIT.everyMs } : undefined;
}

function waitOrSkip({ nowMs }: CronView, untilMs: number, cause: Cause): Decision {
  return nowMs < untilMs ? { kind: 'wait', untilMs } : { kind: 'skip', cause };
}

function overlapWith({ name }: CronRun): Cause {
  return { reason: 'overlap', text: `run ${name} had not ended` };
}

/** The skipped times after `fromMs`: those that no leader has handled, and the latest one if it is skipped. */
function skippedUpTo(view: CronView, fromMs: number, timeMs: number, decision: Decision): readonly SkippedTimes[] {
  const { schedule, zone, heldSinceMs = Infinity } = view;
  const missed = timesBetween(schedule, zone, fromMs, timeMs);
  const groups = [...Map.groupBy(missed, (time) => (time >= heldSinceMs ? HOLD : LATE))];
  if (decision.kind === 'skip') groups.push([decision.cause, [timeMs]]);
  return groups.map(([cause, times]) => ({
    firstMs: times[0] ?? 0,
    lastMs: times.at(-1) ?? 0,
    count: times.length,
    ...cause,
  }));
}

/** Ended runs that are no longer needed. */
function removableRuns(runs: readonly CronRun[]): readonly CronRun[] {
  const ended = runs.filter(({ state }) => state !== 'running').sort((a, b) => b.createdMs - a.createdMs);
  const kept = new Set([
    ...ended.slice(0, ENDED_KEPT),
    ended.find(({ state }) => state === 'failed'),
    // Keep the latest run: its name prevents a second run for the same time.
    runs.toSorted((a, b) => (b.timeMs ?? -Infinity) - (a.timeMs ?? -Infinity))[0],
  ]);
  return ended.filter((run) => !kept.has(run));
}

// The rule of a release, as one pure function: from what the tasks and their requests show to the next step.
import { create, Release_Step, Release_Symptom, RequestTallySchema, type Release } from '../../../../api/index.js';
import { MINUTE_MS, SECOND_MS } from '../../../../base/index.js';
import { doubted, isInDoubt, NO_EVIDENCE, type Evidence } from '../../../proxy/model/evidence.js';
import type { Admission } from '../../../proxy/model/url-checks.js';
import { WATCH_MS } from '../../../stacks/model/index.js';
import {
  decidingScore,
  highestOf,
  limitedTo,
  MEASURES,
  NO_REQUESTS,
  NO_SCORES,
  sampleOf,
  scoresAfter,
  sumOfTallies,
  WARM_UP_MS,
  type CountedTask,
  type Measure,
  type Scores,
  type Tally,
} from './scores.js';
import { isSplit, shareOfNew } from './shares.js';

const { START, TRIAL, ROLLOUT, WATCH, DOUBT, WITHDRAWN, OVER } = Release_Step;
const { NO_SYMPTOM, ERRORS, SLOWNESS, CRASHES, URL_CHECK } = Release_Symptom;

/** The scores that lengthen the trial, hold the release, fail it, and end a doubt. */
const SCORE = { uneasy: 0.5, held: 1.5, failed: 8, acquitted: -3 };

/** How long the trial lasts: usually, while its score is `uneasy`, and while its counters are `late`. */
const TRIAL_MS = { usual: 2 * SECOND_MS, uneasy: 6 * SECOND_MS, late: 10 * SECOND_MS };

/** For how long a release may be held in all. After that it continues, and the watch has to decide. */
const HELD_MS_MAX = 30 * SECOND_MS;

/** With fewer requests a second, a trial would see none. The old tasks are then replaced without a comparison. */
const RATE_MIN = 0.5;

/** The stored rate of requests follows the measured one when they differ by this factor. */
const RATE_CHANGE = 1.25;

/** Workers wait this long for a new task that starts. It may need their new version, without saying so. */
const WORKERS_WAIT_MS = 30 * SECOND_MS;

/** The proxies report their counters every 5 s during a watch. */
const LATE_COUNTERS_MS = 6 * SECOND_MS;

/** How often an old task starts again, and after how long, or how many requests without a hold, its doubt ends. */
const DOUBT_MAX = { count: 3, ms: 10 * MINUTE_MS, requests: 200 };

/** After both versions have failed, each doubt adds this to the pause before the next, so an outage leaves some over. */
const OUTAGE_REST_MS = 2 * MINUTE_MS;

/** A new leader has no evidence yet, so it waits this long before it takes a symptom for ended. */
const CALM_MS = MINUTE_MS;

/** The crashes of a replica that raise doubt, and again confirm it; and those that fail a release that cannot be compared. */
const CRASH_COUNT = { doubt: 2, failed: 3 };

/** A task that runs, and is meant to keep running. */
export interface ServingTask extends CountedTask {
  /** Set while the task waits to get requests; see {@link isJoining}. */
  readonly admission?: Admission | undefined;
}

/** What the leader sees of a service. Tallies and crashes are those since the last look. */
export interface Facts {
  readonly nowMs: number;
  readonly monotonicMs: number;
  readonly replicas: number;
  readonly tasks: readonly ServingTask[];
  /** Whether a task of another version is meant to run. */
  readonly hasOldTasks: boolean;
  /** For how long the container of a new task has run without the task getting requests. */
  readonly startingMs: number;
  /** The requests of all tasks. */
  readonly tally: Tally;
  /** For how long the proxies have reported no request. */
  readonly silentMs: number;
  /** Undefined while no proxy has reported to this leader. */
  readonly requestsPerSecond: number | undefined;
  /** Whether both versions can serve at once, and the proxy counts the requests of each. */
  readonly canCompare: boolean;
  /** Whether a task of the old version may start next to the new ones. It is asked only when that is needed. */
  readonly mayStartOld: () => boolean;
  /** Whether another service of the deployment still changes, which the new version may need. */
  readonly areOthersChanging: boolean;
  readonly crashes: readonly { readonly taskId: string; readonly slot: string }[];
  /** Whether a service that this one may need is down, or was a moment ago. */
  readonly isDependencyDown: boolean;
}

/** What the leader remembers about the current step. A new leader starts it again. Times are monotonic. */
export interface Memory {
  readonly sinceMs: number;
  readonly lookedMs: number;
  readonly scores: Scores;
  readonly doubts: Readonly<Record<Measure, Evidence>>;
  /** The requests of the new version in this comparison. A doubt about slowness counts only those of warm tasks. */
  readonly compared: number;
  /** The slot of each crash that counts. */
  readonly crashes: readonly string[];
}

export interface Progress {
  readonly release: Release;
  readonly memory: Memory;
}

export function newMemory(monotonicMs: number): Memory {
  const doubts = { [ERRORS]: NO_EVIDENCE, [SLOWNESS]: NO_EVIDENCE };
  return { sinceMs: monotonicMs, lookedMs: monotonicMs, scores: NO_SCORES, doubts, compared: 0, crashes: [] };
}

/** Takes one look at a release. The caller starts an old task when the step becomes DOUBT, and stops it afterwards. */
export function advance(before: Progress, facts: Facts): Progress {
  const { release, memory } = stepAfter(withEvidence(before, facts), facts);
  return { release, memory: { ...memory, lookedMs: facts.monotonicMs } };
}

/** Whether the task gets no requests until it has passed a URL check: a new one, or the old one of a doubt. */
export function isJoining(release: Release, { id, isNew }: Pick<CountedTask, 'id' | 'isNew'>): boolean {
  const { step, admittedTaskIds } = release;
  return isSplit(release) && step !== WITHDRAWN && isNew !== (step === DOUBT) && !admittedTaskIds.includes(id);
}

/** One task cannot fail a release with sticky sessions, so a hold lets a second one start. */
export function needsSecondTask({ isSticky, isHeld }: Release, newTasks: number): boolean {
  return isSticky && isHeld && newTasks < 2;
}

export function isBusy(requestsPerSecond: number): boolean {
  return requestsPerSecond >= RATE_MIN;
}

function stepAfter(progress: Progress, facts: Facts): Progress {
  switch (progress.release.step) {
    case START:
      return afterStart(progress, facts);
    case TRIAL:
    case ROLLOUT:
      return afterComparison(progress, facts);
    case WATCH:
      return afterWatch(progress, facts);
    case DOUBT:
      return afterDoubt(progress, facts);
    case WITHDRAWN:
    case OVER:
      return progress;
  }
}

/** Adds the requests and crashes since the last look to the tallies and the scores, and admits tasks. */
function withEvidence({ release, memory }: Progress, facts: Facts): Progress {
  const { monotonicMs, replicas } = facts;
  const { isSticky } = release;
  const crashes = facts.isDependencyDown ? [] : [...memory.crashes, ...facts.crashes.map(({ slot }) => slot)];
  if (release.step === WATCH) {
    const newVersion = plus(release.newVersion, [{ tally: watchedTally(release, memory, facts) }]);
    return { release: { ...release, newVersion }, memory: { ...memory, crashes } };
  }
  if (!isSplit(release) || release.step === WITHDRAWN) return { release, memory };
  const tasks = facts.tasks.filter((task) => !isJoining(release, task));
  const newTasks = tasks.filter(({ isNew }) => isNew);
  const oldTasks = tasks.filter(({ isNew }) => !isNew);
  const idsWith = (state: Admission['state']): readonly string[] =>
    facts.tasks.filter(({ admission }) => admission?.state === state).map(({ id }) => id);
  const haveBothFailed = release.haveBothFailed || idsWith('excused').length > 0;
  const passed = [...idsWith('passed'), ...idsWith('excused')];
  const admittedTaskIds = [...release.admittedTaskIds.filter((id) => tasks.some((task) => task.id === id)), ...passed];
  const counted = { ...release, admittedTaskIds, haveBothFailed, newVersion: plus(release.newVersion, newTasks) };
  if (newTasks.length === 0 || oldTasks.length === 0) {
    // A new task that has just crashed is evidence as long as the old one runs.
    return { release: counted, memory: { ...memory, crashes: oldTasks.length > 0 ? crashes : [] } };
  }
  const share = shareOfNew(release, { newTasks: newTasks.length, oldTasks: oldTasks.length, replicas });
  const floor = release.step === DOUBT ? SCORE.acquitted : 0;
  const scores = scoresAfter(memory.scores, { tasks, shareOfNew: share, isSticky, floor, monotonicMs });
  const isEvidence = release.doubts.at(-1) !== SLOWNESS || tasks.every(({ uptimeMs }) => uptimeMs >= WARM_UP_MS);
  const compared = memory.compared + (isEvidence ? sumOfTallies(newTasks.map(({ tally }) => tally)).requests : 0);
  return {
    release: { ...counted, oldVersion: plus(release.oldVersion, oldTasks) },
    memory: { ...memory, scores, compared, crashes },
  };
}

function afterStart({ release, memory }: Progress, facts: Facts): Progress {
  if (!facts.tasks.some(({ isNew }) => isNew)) {
    const measured = withRate(release, facts);
    const isCompared = facts.canCompare && facts.hasOldTasks && isBusy(measured.requestsPerSecond);
    return { release: withWorkers({ ...measured, isCompared }, facts), memory };
  }
  if (!facts.hasOldTasks) return watched(release, facts);
  if (release.admittedTaskIds.length > 0) return begun({ ...release, step: TRIAL }, facts);
  return { release: failedByCheck(release, facts) ?? withWorkers(release, facts), memory };
}

function afterComparison({ release, memory }: Progress, facts: Facts): Progress {
  if (!facts.hasOldTasks) return watched(release, facts);
  const { monotonicMs, areOthersChanging } = facts;
  const failure = failedByCheck(release, facts) ?? failedByScore(release, memory, facts);
  // The errors may come from a service that has yet to get its new version, so most of the evidence is dropped.
  if (failure !== undefined && areOthersChanging)
    return { release, memory: { ...memory, scores: limitedTo(memory.scores, SCORE.held + SCORE.uneasy) } };
  if (failure !== undefined) return { release: failure, memory };
  const score = highestOf(memory.scores);
  const wasHeld = release.isHeld && score >= SCORE.held && !areOthersChanging;
  const heldMs = release.heldMs + (wasHeld ? monotonicMs - memory.lookedMs : 0);
  const isSuspect = score >= SCORE.held && heldMs < HELD_MS_MAX;
  const isHeld = isSuspect || facts.tasks.some(({ admission }) => admission?.state === 'failing');
  const isTried = facts.tasks.some(({ id }) => release.admittedTaskIds.includes(id));
  const hasPassedTrial = isTried && !isHeld && monotonicMs - memory.sinceMs >= trialMs(release, memory, facts);
  return { release: { ...release, isHeld, heldMs, ...(hasPassedTrial && { step: ROLLOUT, workerIds: [] }) }, memory };
}

/**
 * On a busy machine, weights and counters take longer. So a trial must also have seen a second's worth of requests,
 * unless these have stopped.
 */
function trialMs(release: Release, memory: Memory, { replicas, silentMs }: Facts): number {
  const share = shareOfNew(release, { newTasks: 1, oldTasks: replicas, replicas });
  const hasSeenEnough = memory.compared >= Math.floor(share * release.requestsPerSecond);
  if (!hasSeenEnough && silentMs < SECOND_MS) return TRIAL_MS.late;
  return highestOf(memory.scores) >= SCORE.uneasy ? TRIAL_MS.uneasy : TRIAL_MS.usual;
}

function afterWatch({ release, memory }: Progress, facts: Facts): Progress {
  const { nowMs, monotonicMs } = facts;
  const leftMs = release.watchedUntilMs - nowMs;
  // More time than a whole watch can be left only if the clock was set back.
  const isLate = leftMs <= 0 || leftMs > 2 * WATCH_MS;
  if (isLate && release.unjudged === NO_SYMPTOM) return { release: { ...release, step: OVER }, memory };
  const doubts = doubtsAfter({ release, memory }, facts);
  const measure = MEASURES.find((one) => isInDoubt(doubts[one]));
  const symptom = crashCount(memory) >= CRASH_COUNT.doubt ? CRASHES : measure;
  const isResting = release.haveBothFailed && monotonicMs - memory.sinceMs < release.doubts.length * OUTAGE_REST_MS;
  if (isResting) return { release, memory: { ...memory, doubts } };
  if (symptom !== undefined && !isLate && release.doubts.length < DOUBT_MAX.count) {
    const doubting = { step: DOUBT, doubts: [...release.doubts, symptom], unjudged: NO_SYMPTOM };
    if (facts.canCompare && facts.mayStartOld()) return begun({ ...withRate(release, facts), ...doubting }, facts);
    if (crashCount(memory) >= CRASH_COUNT.failed) return { release: failed(release, CRASHES, facts), memory };
  }
  const hasCalmed = monotonicMs - memory.sinceMs >= CALM_MS && MEASURES.every((one) => doubts[one].value === 0);
  const unjudged = hasCalmed ? NO_SYMPTOM : release.unjudged || (measure ?? NO_SYMPTOM);
  const unjudgedSinceMs = unjudged === NO_SYMPTOM ? 0 : release.unjudgedSinceMs || Math.round(nowMs);
  return { release: { ...release, unjudged, unjudgedSinceMs }, memory: { ...memory, doubts } };
}

function doubtsAfter({ release, memory }: Progress, facts: Facts): Memory['doubts'] {
  const { errorShare = 0, slowShare = 0 } = release.usual ?? {};
  const tally = watchedTally(release, memory, facts);
  const after = (measure: Measure, usualShare: number): Evidence =>
    doubted(memory.doubts[measure], sampleOf(tally, measure), usualShare, facts.monotonicMs);
  const isWarm = facts.tasks.every(({ uptimeMs }) => uptimeMs >= WARM_UP_MS);
  return {
    [ERRORS]: after(ERRORS, errorShare),
    [SLOWNESS]: isWarm ? after(SLOWNESS, slowShare) : memory.doubts[SLOWNESS],
  };
}

/** Unless the versions were compared, the first counters of the watch may hold requests from before it. */
function watchedTally({ isCompared }: Release, { sinceMs }: Memory, { monotonicMs, tally }: Facts): Tally {
  return isCompared || monotonicMs - sinceMs > LATE_COUNTERS_MS ? tally : NO_REQUESTS;
}

function afterDoubt({ release, memory }: Progress, facts: Facts): Progress {
  const hasOldFailed = !facts.hasOldTasks || facts.tasks.some(({ admission }) => admission?.state === 'failed');
  if (hasOldFailed) return watched(release, facts);
  if (crashCount(memory) >= CRASH_COUNT.doubt) return { release: failed(release, CRASHES, facts), memory };
  const failure = failedByScore(release, memory, facts);
  if (failure !== undefined) return { release: failure, memory };
  const measure = MEASURES.find((one) => one === release.doubts.at(-1));
  const isAcquitted =
    measure !== undefined &&
    highestScore(memory) < SCORE.held &&
    (decidingScore(memory.scores, measure) <= SCORE.acquitted || memory.compared >= DOUBT_MAX.requests);
  if (isAcquitted || facts.monotonicMs - memory.sinceMs >= DOUBT_MAX.ms) return watched(release, facts);
  // Slowness holds nothing: with less load, a version that needs too much time for each request would seem sound.
  return { release: { ...release, isHeld: decidingScore(memory.scores, ERRORS) >= SCORE.held }, memory };
}

function begun(release: Release, { monotonicMs }: Facts): Progress {
  return { release, memory: newMemory(monotonicMs) };
}

/** Begins the watch, or returns to it after a doubt. */
function watched(release: Release, facts: Facts): Progress {
  const watchedUntilMs = release.watchedUntilMs || Math.round(facts.nowMs + WATCH_MS);
  return begun({ ...release, step: WATCH, isHeld: false, admittedTaskIds: [], workerIds: [], watchedUntilMs }, facts);
}

function failedByScore(release: Release, { scores }: Memory, facts: Facts): Release | undefined {
  const measure = MEASURES.find((one) => decidingScore(scores, one) >= SCORE.failed);
  return measure && failed(release, measure, facts);
}

function failedByCheck(release: Release, facts: Facts): Release | undefined {
  const task = facts.tasks.find(({ admission }) => admission?.state === 'failed');
  return (
    task && { ...failed(release, URL_CHECK, facts), failedTaskId: task.id, failedCheck: task.admission?.answer ?? '' }
  );
}

function failed(release: Release, failure: Release_Symptom, { nowMs, tasks, crashes }: Facts): Release {
  const failedTaskId = crashes[0]?.taskId ?? tasks.find(({ isNew }) => isNew)?.id ?? '';
  return { ...release, step: WITHDRAWN, failure, isHeld: false, failedMs: Math.round(nowMs), failedTaskId };
}

/** The most crashes of one replica. Those of different replicas may come from a single reboot. */
function crashCount({ crashes }: Memory): number {
  return Math.max(0, ...[...Map.groupBy(crashes, (slot) => slot).values()].map(({ length }) => length));
}

function highestScore({ scores }: Memory): number {
  return Math.max(...MEASURES.map((measure) => decidingScore(scores, measure)));
}

function withRate(release: Release, { requestsPerSecond: measured }: Facts): Release {
  const stored = release.requestsPerSecond;
  if (measured === undefined || (!isBusy(measured) && !isBusy(stored))) return release;
  const isClose = measured < stored * RATE_CHANGE && stored < measured * RATE_CHANGE;
  return isClose ? release : { ...release, requestsPerSecond: measured };
}

function withWorkers(release: Release, { startingMs }: Facts): Release {
  return startingMs >= WORKERS_WAIT_MS ? { ...release, workerIds: [] } : release;
}

function plus(tally: Tally | undefined, counted: readonly { readonly tally: Tally }[]): Release['newVersion'] {
  const added = counted.map((one) => one.tally);
  return create(RequestTallySchema, sumOfTallies(tally === undefined ? added : [tally, ...added]));
}

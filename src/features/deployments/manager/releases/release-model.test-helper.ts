// A model of one service behind the proxy, which runs the rule of a release against seeded requests. It has the delays
// of the real parts, and Traefik's way of taking turns.
import { create, Release_Step, ReleaseSchema, type Release } from '../../../../api/index.js';
import { SeededRandom } from '../../../../sim/index.js';
import { NO_REQUESTS, sumOfTallies, type Tally } from './scores.js';
import { isSplit, shareOfNew } from './shares.js';
import { advance, isJoining, needsSecondTask, newMemory, type Progress, type ServingTask } from './steps.js';

const { START, TRIAL, ROLLOUT, WATCH, DOUBT, WITHDRAWN, OVER } = Release_Step;

const TICK_MS = 250;
/** New weights take this long to apply, and so does the first URL check of a task. */
const RELOAD_MS = 500;
const SESSIONS = 30;

export interface Request {
  readonly atMs: number;
  readonly isNew: boolean;
  readonly taskId: string;
  readonly uptimeMs: number;
  /** Counts all requests. */
  readonly number: number;
  readonly session: number;
}

export type Answer = 'good' | 'error' | 'slow';

export interface Setting {
  readonly rate: number;
  readonly replicas: number;
  /** The share of requests that fail in both versions, as they did before. */
  readonly background: number;
  readonly isSticky?: boolean;
  /** Ends the run early, for releases that show all they have by then. */
  readonly lastMs?: number;
  /** Makes the application for one run. */
  readonly application: (random: SeededRandom) => (request: Request) => Answer;
}

export interface Outcome {
  readonly release: Release;
  /** The failed or slow requests that the application has answered in the new version, without the background. */
  readonly harmed: number;
  /** The time from the start of the first new task until the last old one is told to stop. */
  readonly delayMs: number;
}

interface ModelTask {
  readonly id: string;
  readonly isNew: boolean;
  readonly runsAtMs: number;
  unreported: Tally;
  /** When it is next in turn, for Traefik's earliest-deadline scheduling. */
  deadline: number;
}

export function simulateRelease(setting: Setting, seed: number): Outcome {
  return new ReleaseModel(setting, new SeededRandom(seed)).run();
}

class ReleaseModel {
  #nowMs = 0;
  #progress: Progress;
  #tasks: ModelTask[] = [];
  /** The weights in force, and those that Traefik is about to load. */
  #weights: ReadonlyMap<ModelTask, number> = new Map();
  readonly #loading: { readonly atMs: number; readonly weights: ReadonlyMap<ModelTask, number> }[] = [];
  readonly #sessions = new Map<number, ModelTask>();
  readonly #answer: (request: Request) => Answer;
  #made = 0;
  #requests = 0;
  #nextRequestMs = 0;
  #reportedMs = 0;
  #harmed = 0;
  #rolledOutMs: number | undefined;

  constructor(
    private readonly setting: Setting,
    private readonly random: SeededRandom,
  ) {
    const { rate, replicas, background, isSticky = false } = setting;
    const begun = {
      isCompared: true,
      isSticky,
      requestsPerSecond: rate,
      usual: { errorShare: background, slowSeconds: 1 },
    };
    this.#progress = { release: create(ReleaseSchema, begun), memory: newMemory(0) };
    this.#answer = setting.application(random);
    for (let slot = 0; slot < replicas; slot++) this.#start(false, -3_600_000);
    this.#weights = new Map(this.#tasks.map((task) => [task, 1]));
    this.#start(true);
  }

  run(): Outcome {
    const { lastMs = Infinity, replicas } = this.setting;
    const firstRunsMs = this.#tasks.at(-1)?.runsAtMs ?? 0;
    const isOver = ({ step }: Release): boolean =>
      step === OVER ||
      (step === WATCH && this.#nowMs > lastMs) ||
      (step === WITHDRAWN && ![...this.#weights.keys()].some(({ isNew }) => isNew));
    while (!isOver(this.#progress.release)) {
      this.#nowMs += this.#progress.release.step === WATCH && this.#loading.length === 0 ? 5_000 : TICK_MS;
      this.#serve();
      this.#look();
      this.#replaceTasks(replicas);
      if (this.#tasks.every(({ isNew }) => isNew)) this.#rolledOutMs ??= this.#nowMs;
      this.#plan();
    }
    return {
      release: this.#progress.release,
      harmed: this.#harmed,
      delayMs: (this.#rolledOutMs ?? Infinity) - firstRunsMs,
    };
  }

  #start(isNew: boolean, runsAtMs = this.#nowMs + 3_000 + 2_000 * this.random.float()): void {
    this.#tasks.push({ id: `task${this.#made++}`, isNew, runsAtMs, unreported: NO_REQUESTS, deadline: 0 });
  }

  #running(isNew?: boolean): ModelTask[] {
    return this.#tasks.filter((task) => task.runsAtMs <= this.#nowMs && task.isNew === (isNew ?? task.isNew));
  }

  #serve(): void {
    const { rate, background } = this.setting;
    for (; this.#nextRequestMs < this.#nowMs; this.#nextRequestMs -= (Math.log(this.random.float()) * 1_000) / rate) {
      const atMs = this.#nextRequestMs;
      const session = this.random.uint32() % SESSIONS;
      const task = this.#taskFor(session);
      const { id: taskId, isNew, runsAtMs } = task;
      const answer = this.#answer({
        atMs,
        isNew,
        taskId,
        uptimeMs: atMs - runsAtMs,
        number: this.#requests++,
        session,
      });
      if (answer !== 'good' && isNew) this.#harmed++;
      const hasFailed = answer === 'error' || this.random.float() < background;
      const { requests, errors, slow } = task.unreported;
      task.unreported = {
        requests: requests + 1,
        errors: errors + Number(hasFailed),
        slow: slow + Number(answer === 'slow'),
      };
    }
  }

  /** A sticky session ends after ten requests on average, except the first, which never ends. */
  #taskFor(session: number): ModelTask {
    const pinned = this.setting.isSticky ? this.#sessions.get(session) : undefined;
    if (pinned && this.#weights.has(pinned) && (session === 0 || this.random.float() > 0.1)) return pinned;
    let next: ModelTask | undefined;
    for (const task of this.#weights.keys()) if (next === undefined || task.deadline < next.deadline) next = task;
    if (next === undefined) throw new Error('no task gets requests');
    next.deadline += 1 / (this.#weights.get(next) ?? 1);
    this.#sessions.set(session, next);
    return next;
  }

  #look(): void {
    const { release } = this.#progress;
    const nowMs = this.#nowMs;
    const periodMs = release.step === TRIAL ? 500 : isSplit(release) ? 1_000 : 5_000;
    const isReported = nowMs - this.#reportedMs >= periodMs;
    const tasks = this.#running().map((task): ServingTask => {
      const { id, isNew, runsAtMs, unreported } = task;
      const state = nowMs - runsAtMs >= RELOAD_MS ? 'passed' : 'pending';
      const admission = isJoining(release, task) ? ({ state, answer: '' } as const) : undefined;
      return { id, isNew, uptimeMs: nowMs - runsAtMs, tally: isReported ? unreported : NO_REQUESTS, admission };
    });
    if (isReported) {
      this.#reportedMs = nowMs;
      for (const task of this.#tasks) task.unreported = NO_REQUESTS;
    }
    this.#progress = advance(this.#progress, {
      nowMs,
      monotonicMs: nowMs,
      replicas: this.setting.replicas,
      tasks,
      hasOldTasks: this.#tasks.some(({ isNew }) => !isNew),
      startingMs: 0,
      silentMs: 0,
      tally: sumOfTallies(tasks.map(({ tally }) => tally)),
      requestsPerSecond: this.setting.rate,
      canCompare: true,
      mayStartOld: () => true,
      areOthersChanging: false,
      crashes: [],
      isDependencyDown: false,
    });
    const { step } = this.#progress.release;
    if (step === DOUBT && release.step !== DOUBT) this.#start(false);
    if (step === WATCH) this.#tasks = this.#tasks.filter(({ isNew }) => isNew);
  }

  /** Replaces one task after the other: forward in the rollout, and back after a failure. */
  #replaceTasks(replicas: number): void {
    const { release } = this.#progress;
    if (needsSecondTask(release, this.#tasks.filter(({ isNew }) => isNew).length)) this.#start(true);
    if (release.step !== WITHDRAWN && (release.step !== ROLLOUT || release.isHeld)) return;
    const isNew = release.step === ROLLOUT;
    const ready = this.#running(isNew).filter((task) => !isJoining(release, task));
    const leaving = this.#running(!isNew).slice(0, Math.max(0, ready.length + this.#running(!isNew).length - replicas));
    this.#tasks = this.#tasks.filter((task) => !leaving.includes(task));
    const coming = this.#tasks.filter((task) => task.isNew === isNew);
    if (coming.length < replicas && coming.length === this.#running(isNew).length) this.#start(isNew);
  }

  #plan(): void {
    const { release } = this.#progress;
    const serving = this.#running().filter((task) => !isJoining(release, task));
    const newTasks = serving.filter(({ isNew }) => isNew).length;
    const oldTasks = serving.length - newTasks;
    const share = release.step === START ? 0 : shareOfNew(release, { newTasks, oldTasks, ...this.setting });
    const weights = new Map(
      serving
        .map((task) => [task, task.isNew ? share / newTasks : (1 - share) / oldTasks] as const)
        .filter(([, weight]) => weight > 0),
    );
    const last = this.#loading.at(-1)?.weights ?? this.#weights;
    const isSame = weights.size === last.size && [...weights].every(([task, weight]) => last.get(task) === weight);
    if (!isSame) this.#loading.push({ atMs: this.#nowMs + RELOAD_MS, weights });
    if ((this.#loading[0]?.atMs ?? Infinity) > this.#nowMs) return;
    this.#weights = this.#loading.shift()?.weights ?? weights;
    for (const [task, weight] of this.#weights) task.deadline = 1 / weight;
  }
}

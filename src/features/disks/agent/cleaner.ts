import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import { usedShare, type FetchWatcher, type StoredImage } from '../../../agent/exec/index.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import type { Worker } from '../../../agent/worker.js';
import {
  Cleanup,
  create,
  hasEnded,
  NodeImageSchema,
  PruneResultSchema,
  type CleanupOrder,
  type NodeImage,
  type PruneOrder,
  type PruneResult,
  type Task,
} from '../../../api/index.js';
import { errorText, nextOnGrid, reportBug, WakeUp, within } from '../../../base/index.js';
import { createClient, type RpcChannel, type RpcClient } from '../../../rpc/index.js';
import { ImageNames } from '../model/index.js';
import { graceMs, planCleanup, previewRemovals, type Removal, type Survey } from './decide.js';
import { measureImages, type DiskWatchDeps } from './disk-watch.js';
import { Ledger, type LedgerDeps } from './ledger.js';

/** Above the first share of the disk, images go before their time, down to the second. */
const USED_HIGH = 0.85;
const USED_LOW = 0.75;

/** Time between rounds while the disk is that full, or after a failure. */
const SOON_MS = 60_000;
/** Time between two checks whether a round is due. */
const CHECK_PERIOD_MS = 10_000;
/** Ends a round whose engine hangs. */
const ROUND_MS_MAX = 20 * 60_000;

export interface CleanerDeps extends LedgerDeps, DiskWatchDeps {
  readonly worker: Pick<Worker, 'tasks' | 'onTaskStarted'>;
}

type Leader = RpcClient<typeof Cleanup>;

/** Removes old images and containers of this node. Without an answer of the leader it removes nothing. */
export class Cleaner implements RequestTaker {
  readonly abilities = ['cleansUp'] as const;
  readonly takes = { cleanupOrder: this.take.bind(this) };
  readonly #ledger: Ledger;
  readonly #wakeUp = new WakeUp();
  readonly #orders: PruneOrder[] = [];
  /** As announced in this session. 0: no rounds. */
  #keepMs = 0;
  #last = { atMs: -Infinity, hasFailed: false };
  #removedImages = 0;
  #isPruning = false;

  constructor(private readonly deps: CleanerDeps) {
    this.#ledger = new Ledger(deps);
  }

  get removedImages(): number {
    return this.#removedImages;
  }

  /** Whether somebody waits for a result, which a new session would lose. */
  get isPruning(): boolean {
    return this.#isPruning;
  }

  readonly fetching: FetchWatcher = (name, fetch, signal) => this.#ledger.fetching(name, fetch, signal);

  /** Call it before any task starts. */
  async open(): Promise<void> {
    await this.#ledger.load();
    this.deps.storage.watchPulls(this.fetching);
    this.deps.worker.onTaskStarted(({ task }) => {
      if (!hasEnded(task)) this.#ledger.noteTask(task);
    });
  }

  async close(): Promise<void> {
    if (this.#ledger.records.size > 0) await this.#ledger.save();
  }

  take({ order }: CleanupOrder): void {
    if (order.case === 'keepMs') this.#keepMs = Number(order.value);
    if (order.case === 'prune') this.#orders.push(order.value);
    this.#wakeUp.notify();
  }

  /** Runs for one session. */
  async run(channel: RpcChannel, signal: AbortSignal): Promise<never> {
    const { clock } = this.deps;
    const leader = createClient(Cleanup, channel);
    try {
      for (;;) {
        const order = this.#orders.shift();
        if (order !== undefined) await this.#prune(leader, order, signal);
        else if (this.#keepMs === 0) await this.#wakeUp.wait(signal);
        else if (await this.#isDue(signal)) {
          const { errors } = await this.#round(leader, undefined, signal);
          this.#last = { atMs: clock.monotonicMs(), hasFailed: errors.length > 0 };
        } else await this.#wakeUp.waitUntil(clock, this.#nextCheckMs(), signal);
      }
    } finally {
      this.#keepMs = 0;
      this.#orders.length = 0;
    }
  }

  /** The sooner of the next look at the disk, and the time at which the last round has become too old. */
  #nextCheckMs(): number {
    const nowMs = this.deps.clock.monotonicMs();
    const dueTimesMs = [SOON_MS, graceMs(this.#keepMs)].map((ageMs) => this.#last.atMs + ageMs);
    return Math.min(nextOnGrid(nowMs, CHECK_PERIOD_MS), ...dueTimesMs.filter((dueMs) => dueMs > nowMs));
  }

  async #isDue(signal: AbortSignal): Promise<boolean> {
    const ageMs = this.deps.clock.monotonicMs() - this.#last.atMs;
    if (ageMs >= graceMs(this.#keepMs)) return true;
    return ageMs >= SOON_MS && (this.#last.hasFailed || (await this.#usesMore(USED_HIGH, signal)));
  }

  async #usesMore(share: number, signal: AbortSignal): Promise<boolean> {
    return usedShare(await measureImages(this.deps, signal)) > share;
  }

  async #prune(leader: Leader, order: PruneOrder, signal: AbortSignal): Promise<void> {
    this.#isPruning = true;
    try {
      const report = { orderId: order.id, result: await this.#round(leader, order, signal) };
      await callWithin(this.deps.clock, RPC_TIMEOUT_MS, signal, (options) => leader.reportPruned(report, options));
    } finally {
      this.#isPruning = false;
    }
  }

  /** Throws only when the signal aborts. */
  async #round(leader: Leader, order: PruneOrder | undefined, signal: AbortSignal): Promise<PruneResult> {
    const { clock, log } = this.deps;
    const result = create(PruneResultSchema);
    try {
      await within(clock, ROUND_MS_MAX, signal, (limited) => this.#clean(leader, { order, result }, limited));
    } catch (error) {
      signal.throwIfAborted();
      reportBug(log, error);
      result.errors.push(errorText(error));
    }
    await this.#ledger.save();
    if (result.errors.length > 0) log.warn({ errors: result.errors }, 'cannot finish the clean-up of images');
    return result;
  }

  async #clean(leader: Leader, round: Round, signal: AbortSignal): Promise<void> {
    const { order, result } = round;
    const { survey, isOff } = await this.#survey(leader, signal);
    const { idle, removals, recent, foreign } = planCleanup(survey, order?.foreign === true);
    Object.assign(result, { recent, foreign });
    if (order === undefined) this.#ledger.noteIdle(idle);
    const needsSpace = await this.#usesMore(USED_HIGH, signal);
    for (const removal of order?.preview ? previewRemovals(survey, order.preview) : removals) {
      if (order === undefined) {
        if (isOff || this.#keepMs === 0) return;
        if (!removal.isDue && !(needsSpace && (await this.#usesMore(USED_LOW, signal)))) return;
      }
      if (removal.image !== undefined && !(await this.#isStillIdle(removal.image, survey, signal))) {
        if (order?.preview) result.errors.push(`the image ${removal.image.names[0]} is still in use`);
        continue;
      }
      await this.#remove(removal, round, signal).catch((error: unknown) => {
        signal.throwIfAborted();
        result.errors.push(errorText(error));
      });
    }
  }

  async #survey(leader: Leader, signal: AbortSignal): Promise<{ survey: Survey; isOff: boolean }> {
    const { storage, clock } = this.deps;
    const images: StoredImage[] = [];
    for (const { id } of await this.#ledger.list(signal)) {
      const image = await storage.findImage(id, signal);
      if (image !== undefined) images.push(image);
    }
    const containers = await storage.listContainers(signal);
    const { imageIds, keepMs, held } = await callWithin(clock, RPC_TIMEOUT_MS, signal, (options) =>
      leader.listKept({ images: images.map(messageOf) }, options),
    );
    const survey = {
      images,
      containers,
      tasks: this.#tasks(),
      records: new Map(this.#ledger.records),
      recordsSinceMs: this.#ledger.sinceMs,
      kept: new Set(imageIds),
      keepMs: Number(keepMs),
      nowMs: clock.nowMs(),
      steadyMs: this.#ledger.steadyMs(),
    };
    return { survey, isOff: held || keepMs === 0n };
  }

  #tasks(): readonly Task[] {
    return [...this.deps.worker.tasks()].map(({ task }) => task);
  }

  /** Removing takes time. Meanwhile a person may tag the next image, or a task or push ask for it. */
  async #isStillIdle(image: StoredImage, { records }: Survey, signal: AbortSignal): Promise<boolean> {
    const now = await this.deps.storage.findImage(image.id, signal);
    const live = this.#tasks().filter((task) => !hasEnded(task));
    return (
      now?.names.join() === image.names.join() &&
      this.#ledger.records.get(image.id)?.wantedMs === records.get(image.id)?.wantedMs &&
      !new ImageNames(live.map(({ spec }) => spec)).has(image)
    );
  }

  async #remove({ image, containers }: Removal, { order, result }: Round, signal: AbortSignal): Promise<void> {
    const { storage, log } = this.deps;
    const isReal = order?.dryRun !== true;
    for (const { id, name } of containers) {
      if (isReal) {
        await storage.removeContainer(id, signal);
        log.info({ container: name }, 'removed the container of an ended task');
      }
      result.containers++;
    }
    if (image === undefined) return;
    if (isReal) {
      await storage.removeImage(image, signal);
      this.#ledger.forget(image.id);
      this.#removedImages++;
      log.info({ image: image.names[0] ?? image.id, bytes: image.sizeBytes }, 'removed an unused image');
    }
    result.removed.push(messageOf(image));
  }
}

interface Round {
  /** Undefined if the node cleans up by itself. */
  readonly order: PruneOrder | undefined;
  readonly result: PruneResult;
}

function messageOf({ id, names, sizeBytes }: StoredImage): NodeImage {
  return create(NodeImageSchema, { id, names: [...names], sizeBytes: BigInt(sizeBytes) });
}

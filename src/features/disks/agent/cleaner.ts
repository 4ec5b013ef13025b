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

/**
 * When more than `USED_HIGH` of the disk is used, unneeded images are removed before their retention period is over,
 * until at most `USED_LOW` is used.
 */
const USED_HIGH = 0.85;
const USED_LOW = 0.75;

/** The time between two rounds of cleanup while the disk is above `USED_HIGH`, or after a round has failed. */
const SOON_MS = 60_000;
/** How often to check whether a round of cleanup is due. */
const CHECK_PERIOD_MS = 10_000;
/** The timeout of one round of cleanup, in case Docker Engine hangs. */
const ROUND_MS_MAX = 20 * 60_000;

export interface CleanerDeps extends LedgerDeps, DiskWatchDeps {
  readonly worker: Pick<Worker, 'tasks' | 'onTaskStarted'>;
}

type Leader = RpcClient<typeof Cleanup>;

/**
 * Removes this node's unneeded images and the containers of ended tasks. A round of cleanup runs periodically, and
 * whenever the leader sends a prune order, as for `swarmctl node prune`. Each round first asks the leader which images
 * the swarm still needs, and removes nothing if there is no answer.
 */
export class Cleaner implements RequestTaker {
  readonly abilities = ['cleansUp'] as const;
  readonly takes = { cleanupOrder: this.take.bind(this) };
  readonly #ledger: Ledger;
  readonly #wakeUp = new WakeUp();
  readonly #orders: PruneOrder[] = [];
  /**
   * How long unneeded images are kept, as the leader has announced in this session. 0 turns the periodic rounds off.
   */
  #keepMs = 0;
  #last = { atMs: -Infinity, hasFailed: false };
  #removedImages = 0;
  #isPruning = false;

  constructor(private readonly deps: CleanerDeps) {
    this.#ledger = new Ledger(deps);
  }

  /** The number of images that this process has removed. */
  get removedImages(): number {
    return this.#removedImages;
  }

  /**
   * Whether a prune order is being carried out. The agent then delays a new session, which would lose the order's
   * result.
   */
  get isPruning(): boolean {
    return this.#isPruning;
  }

  /** Wraps each pull or other download of an image, to record that swarmd has brought the image to this node. */
  readonly fetching: FetchWatcher = (name, fetch, signal) => this.#ledger.fetching(name, fetch, signal);

  /**
   * Loads the image records, and starts to note pulls and new tasks. Call it before any task starts, so that none is
   * missed.
   */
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

  /** Takes a message from the leader: a new retention period, or an order to prune now. */
  take({ order }: CleanupOrder): void {
    if (order.case === 'keepMs') this.#keepMs = Number(order.value);
    if (order.case === 'prune') this.#orders.push(order.value);
    this.#wakeUp.notify();
  }

  /** Runs rounds of cleanup for as long as the agent's session with the leader lasts. */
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

  /**
   * When to call `#isDue` next: at the next periodic check, or earlier if the pause after the last round ends before
   * it.
   */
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

  /**
   * Runs one round of cleanup, for a prune order or periodically. Errors go into the result: it throws only when
   * aborted.
   */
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

  /**
   * Checks again, just before its removal, that an image is still unneeded. A round takes time, and since its start a
   * user may have tagged the image, or a task or a push may have asked for it.
   */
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
  /** The leader's prune order. Undefined for a periodic round. */
  readonly order: PruneOrder | undefined;
  readonly result: PruneResult;
}

function messageOf({ id, names, sizeBytes }: StoredImage): NodeImage {
  return create(NodeImageSchema, { id, names: [...names], sizeBytes: BigInt(sizeBytes) });
}

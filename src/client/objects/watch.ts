import { encodedLength, WatchActionKind, WatchMessageSchema, type WatchMessage } from '../../api/index.js';
import {
  backOffMs,
  canceled,
  Code,
  isSwarmError,
  LinkedController,
  WakeUp,
  type SwarmError,
} from '../../base/index.js';
import { isErrorOfKind } from '../../rpc/index.js';
import type { WatchEvent } from './calls.js';
import type { Kind, Stored } from './kinds.js';
import { lacksLeader, RETRY_BACK_OFF, type Manager } from './manager.js';
import { listObjects, type Selection } from './reads.js';
import { WatchedObjects, type Versioned } from './watched-objects.js';

const ALL_ACTIONS: number =
  WatchActionKind.WATCH_ACTION_CREATE | WatchActionKind.WATCH_ACTION_UPDATE | WatchActionKind.WATCH_ACTION_REMOVE;

/** With more changes waiting for the user, the stream is not read. The manager's queue and then its log keep the rest. */
const WAITING_CHANGES_MAX = 10_000;
const WAITING_BYTES_MAX = 16 * 2 ** 20;

/**
 * How often a manager may answer that it has not got as far as the watch: about half a minute. One that has restarted
 * catches up. One that was restored from a backup never does.
 */
const AHEAD_ANSWERS_MAX = 20;

/** Errors that another attempt would get too. */
const FINAL_CODES: readonly Code[] = [
  Code.INVALID_ARGUMENT,
  Code.FAILED_PRECONDITION,
  Code.PERMISSION_DENIED,
  Code.UNAUTHENTICATED,
  Code.UNIMPLEMENTED,
];

/** Follows the objects of one kind, over as many streams of the Watch service as it takes. */
export class ObjectWatch<M extends Stored, T extends Versioned> {
  readonly #manager: Manager;
  readonly #kind: Kind<M>;
  readonly #selection: Selection<M>;
  readonly #objects = new WatchedObjects<T>();
  readonly #arrived = new WakeUp();
  readonly #taken = new WakeUp();
  /** The index in the log up to which all changes have arrived. Without it, the next stream begins with a list. */
  #position: bigint | undefined;
  /** Attempts since a stream last worked. */
  #failures = 0;
  #aheadAnswers = 0;
  /** The encoded size of the messages whose changes wait for the user. */
  #waitingBytes = 0;

  constructor(manager: Manager, kind: Kind<M>, selection: Selection<M>) {
    this.#manager = manager;
    this.#kind = kind;
    this.#selection = selection;
  }

  /** The stream is read in the background, so that a slow user gets the newest state, and not each old one in turn. */
  async *events(periodMs?: number): AsyncGenerator<WatchEvent<T>> {
    const { clock, signal } = this.#manager;
    using life = new LinkedController(signal);
    const manager = this.#manager.with({ signal: life.signal });
    const following = this.#follow(manager).catch((error: unknown) => life.abort(error));
    try {
      let dueMs: number | undefined;
      let unconfirmed = 0;
      for (;;) {
        const isDue = !this.#objects.hasNews && clock.monotonicMs() >= (dueMs ?? Infinity);
        const isConfirmed = isDue && (await this.#confirm(manager));
        manager.throwIfEnded();
        if (isConfirmed || this.#objects.hasNews) {
          this.#waitingBytes = 0;
          this.#taken.notify();
          yield this.#objects.take();
          unconfirmed = 0;
          dueMs = periodMs === undefined ? undefined : clock.monotonicMs() + periodMs;
        } else {
          if (isDue) dueMs = clock.monotonicMs() + backOffMs(++unconfirmed, RETRY_BACK_OFF);
          await this.#arrived.waitUntil(clock, dueMs, life.signal);
        }
      }
    } finally {
      life.abort(canceled('the watch'));
      await following;
    }
  }

  /** Whether the leader has the same objects. A stream is silent also when its manager is cut off or lags behind. */
  async #confirm(manager: Manager): Promise<boolean> {
    try {
      const listed = await listObjects(manager, this.#kind, this.#selection);
      return this.#objects.areExactly(
        listed.map(({ id, meta }) => ({ id, version: Number(meta?.version?.index ?? 0) })),
      );
    } catch (error) {
      if (isFinal(error)) throw error;
      return false;
    }
  }

  async #follow(manager: Manager): Promise<never> {
    for (;;) {
      try {
        await this.#readStream(manager);
      } catch (error) {
        manager.signal.throwIfAborted();
        if (!isSwarmError(error) || isFinal(error)) throw error;
        if (this.#isPositionLost(error)) this.#position = undefined;
        if (this.#failures === 0)
          manager.link.note(`the watch of each ${this.#kind.name} reconnects: ${error.message}`);
      }
      await manager.pause(backOffMs(++this.#failures, RETRY_BACK_OFF));
    }
  }

  async #readStream(manager: Manager): Promise<void> {
    const { signal } = manager;
    // Without filters, because the manager would not send the update with which an object ceases to fit them.
    const entries = [{ kind: this.#kind.name, action: ALL_ACTIONS }];
    const index = this.#position;
    const request = index === undefined ? { entries } : { entries, resumeFrom: { index } };
    let isFirst = true;
    for await (const message of manager.link.watch.watch(request, { signal })) {
      // The first message only says that every later change will come. Ours have their place in the log in it.
      if (isFirst && index === undefined) await this.#list(manager);
      const waitingBefore = this.#objects.waitingChanges;
      this.#apply(message);
      if (this.#objects.waitingChanges > waitingBefore)
        this.#waitingBytes += encodedLength(WatchMessageSchema, message);
      isFirst = false;
      this.#failures = 0;
      this.#aheadAnswers = 0;
      if (this.#objects.hasNews) this.#arrived.notify();
      while (this.#objects.waitingChanges > WAITING_CHANGES_MAX || this.#waitingBytes > WAITING_BYTES_MAX) {
        await this.#taken.wait(signal);
      }
    }
  }

  async #list(manager: Manager): Promise<void> {
    const listed = await listObjects(manager, this.#kind, this.#selection);
    this.#objects.replace(listed.map((object) => this.#plain(object)));
  }

  #apply({ events, version }: WatchMessage): void {
    for (const event of events) {
      const object = event.object?.Object.value as M | undefined;
      if (object === undefined) continue;
      const fitsFilter = this.#selection.matches(object);
      // Most changes of a large swarm concern other objects, and are not worth converting.
      if (!fitsFilter && !this.#objects.has(object.id)) continue;
      if (event.action === WatchActionKind.WATCH_ACTION_REMOVE) this.#objects.remove(this.#plain(object));
      else this.#objects.put(this.#plain(object), fitsFilter);
    }
    // Changes have no version at a stock follower. Going on from an older one would repeat them.
    if (version !== undefined || events.length > 0) this.#position = version?.index;
  }

  #plain(object: M): T {
    return this.#kind.plain(this.#kind.asWatched?.(object) ?? object) as T;
  }

  #isPositionLost(error: SwarmError): boolean {
    if (isErrorOfKind(error, 'version-ahead')) return ++this.#aheadAnswers > AHEAD_ANSWERS_MAX;
    // A stock manager has no code for a compacted log.
    return error.code === Code.OUT_OF_RANGE || (error.code === Code.UNKNOWN && !lacksLeader(error));
  }
}

function isFinal(error: unknown): boolean {
  return !isSwarmError(error) || FINAL_CODES.includes(error.code);
}

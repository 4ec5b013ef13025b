import { Watch, type StoreAction, type WatchMessageSchema, type WatchRequest } from '../../api/index.js';
import { bindService, type BoundService, type CallContext } from '../../rpc/index.js';
import type { MessageInitShape } from '@bufbuild/protobuf';
import { Code, isSwarmError, SwarmError } from '../../base/index.js';
import type { Store, Subscription } from '../../store/index.js';
import { bytesOf, changeOf, loggedChanges, messagesOf } from './changes.js';
import { selectionOf, type Selection, type WatchedChange } from './selection.js';

/** Default number of events that may wait for one reader: some seconds of a busy cluster. */
const QUEUE_MAX = 65_536;

/** The same in bytes. */
const QUEUE_BYTES_MAX = 32 * 2 ** 20;

/** Maximum number of streams at the same time. Every change is offered to each of them. */
const WATCHERS_MAX = 1_000;

/** Same texts as SwarmKit. */
const TEXTS = {
  notRunning: 'broker is not running',
  compacted: 'requested index is unavailable due to compaction',
  future: 'versions are out of order',
} as const;

export interface WatchServerOptions {
  /** Events that may wait for one reader before its stream ends; default 65,536. */
  readonly queueMax?: number;
  /** Maximum number of streams at the same time; default 1,000. */
  readonly watchersMax?: number;
}

export interface WatchServerDeps {
  readonly store: Pick<Store, 'watch' | 'version'>;
  /** The log of this manager. */
  readonly log: {
    /** The committed transactions after an index; undefined when the log no longer has all of them. */
    changesSince(index: bigint): AsyncIterable<LoggedTransaction> | undefined;
    status(): { readonly memberId: bigint; readonly committedIndex: bigint };
  };
}

/** A transaction as the log has it. */
export interface LoggedTransaction {
  readonly index: bigint;
  readonly actions: readonly StoreAction[];
}

type Message = MessageInitShape<typeof WatchMessageSchema>;

/**
 * The Watch service: sends changes of objects as they are committed. Every manager answers from its own state, whether
 * it leads or not. The version of a message is the log index of its transaction, which is the same on all managers, so
 * a reader can continue at any of them.
 */
export class WatchServer {
  readonly #queueMax: number;
  readonly #watchersMax: number;
  readonly #deps: WatchServerDeps;
  #watchers = 0;

  constructor({ queueMax = QUEUE_MAX, watchersMax = WATCHERS_MAX }: WatchServerOptions, deps: WatchServerDeps) {
    this.#queueMax = queueMax;
    this.#watchersMax = watchersMax;
    this.#deps = deps;
  }

  /** Number of open streams. */
  get watchers(): number {
    return this.#watchers;
  }

  service(): BoundService {
    return bindService(Watch, { watch: (request, context) => this.#watch(request, context) });
  }

  async *#watch(request: WatchRequest, { signal }: CallContext): AsyncGenerator<Message, void, undefined> {
    if (this.#deps.log.status().memberId === 0n) throw new SwarmError(Code.UNAVAILABLE, TEXTS.notRunning);
    const selection = selectionOf(request.entries);
    if (this.#watchers >= this.#watchersMax) {
      throw new SwarmError(Code.RESOURCE_EXHAUSTED, `more than ${this.#watchersMax} watch streams on this manager`);
    }
    this.#watchers++;
    try {
      yield* this.#messages(request, selection, signal);
    } finally {
      this.#watchers--;
    }
  }

  async *#messages(
    { resumeFrom, includeOldObject }: WatchRequest,
    selection: Selection,
    signal: AbortSignal,
  ): AsyncGenerator<Message, void, undefined> {
    const { store } = this.#deps;
    using subscription = store.watch({
      tables: selection.tables,
      filter: (event) => selection.matches(changeOf(event)),
      queueMax: this.#queueMax,
      bytes: { max: QUEUE_BYTES_MAX, of: bytesOf },
    });
    // The subscription delivers everything newer than this.
    const upTo = store.version;
    const history = resumeFrom === undefined ? undefined : this.#changesSince(resumeFrom.index);
    // Tells the caller that the stream is established: it gets every change from now on. Unlike SwarmKit, it also
    // tells a new caller where that is, so that one who has seen no change yet can resume too.
    yield resumeFrom === undefined ? { version: { index: upTo } } : {};
    let sent = resumeFrom?.index ?? upTo;
    if (history !== undefined) {
      for await (const { index, actions } of until(history, upTo)) {
        signal.throwIfAborted();
        const changes = loggedChanges(actions).filter((change) => selection.matches(change));
        yield* messagesOf(changes, index, false);
        sent = index;
      }
    }
    for await (const { changes, version } of transactions(subscription, signal)) {
      // A manager that lags behind may still apply changes that the caller already has from another one.
      if (version > sent) yield* messagesOf(changes, version, includeOldObject);
    }
  }

  #changesSince(index: bigint): AsyncIterable<LoggedTransaction> {
    const { log, store } = this.#deps;
    const { committedIndex } = log.status();
    if (index > committedIndex && index > store.version) throw outOfRange(TEXTS.future);
    const changes = log.changesSince(index);
    if (changes === undefined) throw outOfRange(TEXTS.compacted);
    return changes;
  }
}

/** The logged transactions up to this index. */
async function* until(
  changes: AsyncIterable<LoggedTransaction>,
  upTo: bigint,
): AsyncGenerator<LoggedTransaction, void, undefined> {
  try {
    for await (const change of changes) {
      if (change.index > upTo) return;
      yield change;
    }
  } catch (error) {
    if (isSwarmError(error, Code.OUT_OF_RANGE)) throw outOfRange(TEXTS.compacted, error);
    throw error;
  }
}

/** Transactions committed from now on. Leaves out those without a watched change. */
async function* transactions(
  subscription: Subscription,
  signal: AbortSignal,
): AsyncGenerator<{ readonly changes: readonly WatchedChange[]; readonly version: bigint }, void, undefined> {
  let changes: WatchedChange[] = [];
  let last = 0n;
  try {
    for (;;) {
      for (const event of await subscription.next(signal)) {
        if (event.kind !== 'commit') {
          changes.push(changeOf(event));
          continue;
        }
        last = event.version;
        if (changes.length > 0) yield { changes, version: event.version };
        changes = [];
      }
    }
  } catch (error) {
    if (!isSwarmError(error, Code.RESOURCE_EXHAUSTED)) throw error;
    const text = 'the stream was not read fast enough and was ended: resume from the version of the last message';
    throw new SwarmError(Code.RESOURCE_EXHAUSTED, text, { details: { version: last.toString() }, cause: error });
  }
}

function outOfRange(text: string, cause?: unknown): SwarmError {
  return new SwarmError(Code.OUT_OF_RANGE, text, cause === undefined ? {} : { cause });
}

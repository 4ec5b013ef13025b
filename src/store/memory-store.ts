import { Code, concatBytes, SwarmError, toSwarmError, type Clock } from '../base/index.js';
import {
  create,
  MetaSchema,
  StoreSnapshotSchema,
  timestampFromMs,
  VersionSchema,
  type StoreAction,
  type StoreSnapshot,
} from '../api/index.js';
import { BatchWriter, type BatchHost } from './batch-writer.js';
import type { By } from './by.js';
import { eventOf, type Change } from './change.js';
import { encodeChange } from './encode.js';
import { deepFreeze } from './freeze.js';
import { HeadTable } from './head-table.js';
import { INDEXES, type TableIndexes } from './indexes.js';
import type { Proposer } from './proposer.js';
import { Publisher, type GiveWay } from './publisher.js';
import { applyAction } from './replay.js';
import { restoration } from './restoration.js';
import { Sharing } from './sharing.js';
import { storeError } from './store-error.js';
import {
  TRANSACTION_BYTES_MAX,
  TRANSACTION_CHANGES_MAX,
  type Batch,
  type ObjectOutcome,
  type ReadTransaction,
  type ReplicatedStore,
  type Subscription,
  type WatchOptions,
  type WriteTransaction,
} from './store.js';
import { Table, type StoredObject } from './table.js';
import { SNAPSHOT_LISTS, TABLE_NAMES, type Objects, type TableName } from './tables.js';
import { Transaction, type HeadTables, type Versioning } from './transaction.js';

export interface MemoryStoreOptions {
  /** Events that may wait for a subscriber that has no limit of its own. Default 1,000,000. */
  readonly subscriberQueueMax?: number;
}

export interface MemoryStoreDeps {
  readonly clock: Clock;
  /** Without a proposer, transactions commit directly: no limits, no sequence checks, versions from a counter. */
  readonly proposer?: Proposer;
  /** If absent, transactions are not timed. */
  readonly meter?: StoreMeter;
  /**
   * Called with what wakes the subscribers after a commit. It may do so later, so that the writer's client gets its
   * answer before the components work. The events are in the queues already. If absent, they wake at once.
   */
  readonly giveWay?: GiveWay;
}

/** Records how long transactions take, in milliseconds. */
export type StoreMeter = Readonly<Record<'read' | 'write' | 'batch', { observe(durationMs: number): void }>>;

/** A proposed transaction that is not committed yet. */
interface Pending {
  readonly changes: readonly Change[];
  readonly resolve: () => void;
  readonly reject: (error: SwarmError) => void;
  readonly settled: Promise<void>;
}

/** The store: plain maps of frozen objects, with pipelined transactions on top. */
export class MemoryStore implements ReplicatedStore {
  readonly #options: MemoryStoreOptions;
  readonly #clock: Clock;
  readonly #meter: StoreMeter | undefined;
  #proposer: Proposer | undefined;
  readonly #committed: ReadonlyMap<TableName, Table<StoredObject>>;
  readonly #head: HeadTables;
  readonly #reader: ReadTransaction;
  readonly #publisher: Publisher;
  readonly #sharing: Sharing;
  /** In log order. */
  readonly #pending: Pending[] = [];
  /** The batch that wrote last. It may hold changes that are newer than all pending ones. */
  #writer: BatchWriter | undefined;
  readonly #host: BatchHost;
  #running = false;
  #version = 0n;

  constructor(options: MemoryStoreOptions, deps: MemoryStoreDeps) {
    this.#options = options;
    this.#clock = deps.clock;
    this.#meter = deps.meter;
    this.#proposer = deps.proposer;
    this.#publisher = new Publisher(deps.giveWay);
    this.#committed = new Map(TABLE_NAMES.map((name) => [name, new Table(name, indexesOf(name))]));
    this.#head = new Map([...this.#committed].map(([name, table]) => [name, new HeadTable(table, indexesOf(name))]));
    this.#reader = new CommittedReader(this.#committed);
    this.#sharing = new Sharing(this.#head);
    this.#host = this.#batchHost();
  }

  get version(): bigint {
    return this.#version;
  }

  /** Number of transactions that wait for the log. */
  get pendingCount(): number {
    return this.#pending.length;
  }

  /** Connects the store to the log, or disconnects it. Throws FailedPrecondition while transactions are pending. */
  setProposer(proposer: Proposer | undefined): void {
    this.#settleWriter();
    if (this.#pending.length > 0) {
      throw new SwarmError(Code.FAILED_PRECONDITION, 'the proposer cannot change while transactions are pending');
    }
    this.#proposer = proposer;
  }

  view<T>(read: (tx: ReadTransaction) => T): T {
    if (this.#meter === undefined) return read(this.#reader);
    const startedMs = this.#clock.monotonicMs();
    const result = read(this.#reader);
    this.#meter.read.observe(this.#clock.monotonicMs() - startedMs);
    return result;
  }

  update<T>(change: (tx: WriteTransaction) => T): Promise<T> {
    return this.#timed('write', this.#update(change));
  }

  #update<T>(change: (tx: WriteTransaction) => T): Promise<T> {
    try {
      this.#settleWriter();
      const transaction = new Transaction(this.#head, this.#versioning());
      const result = this.#run(transaction, change);
      transaction.close();
      const { changes } = transaction;
      if (changes.length === 0) return this.#whenSeenIsCommitted().then(() => result);
      return this.#submit(changes, this.#encode(transaction)).then(() => result);
    } catch (error) {
      return this.#whenSeenIsCommitted().then(() => {
        throw error;
      });
    }
  }

  batch(fill: (batch: Batch) => void | Promise<void>): Promise<number> {
    return this.#timed('batch', this.#batch(fill));
  }

  /** Records the time from now until `done` resolves. Failures are not recorded. */
  #timed<T>(what: 'write' | 'batch', done: Promise<T>): Promise<T> {
    const meter = this.#meter?.[what];
    if (meter === undefined) return done;
    const startedMs = this.#clock.monotonicMs();
    done.then(
      () => meter.observe(this.#clock.monotonicMs() - startedMs),
      () => undefined,
    );
    return done;
  }

  async #batch(fill: (batch: Batch) => void | Promise<void>): Promise<number> {
    const writer = new BatchWriter(this.#host);
    try {
      const filling = fill(writer);
      // An unconditional await would delay the proposal of a batch that was filled synchronously.
      if (filling !== undefined) await filling;
    } catch (error) {
      writer.fail(error);
    }
    writer.flush();
    return writer.finish();
  }

  watch(options: WatchOptions = {}): Subscription {
    const queueMax = options.queueMax ?? this.#options.subscriberQueueMax;
    return this.#publisher.subscribe(queueMax === undefined ? options : { ...options, queueMax });
  }

  viewAndWatch<T>(read: (tx: ReadTransaction) => T, options?: WatchOptions): readonly [T, Subscription] {
    return [this.view(read), this.watch(options)];
  }

  applyActions(actions: readonly StoreAction[], index: bigint): void {
    this.#assertNothingPending();
    const transaction = new Transaction(this.#head, undefined);
    this.#run(transaction, (tx) => {
      for (const action of actions) applyAction(tx, action, (table, object) => this.#sharing.share(table, object));
    });
    transaction.close();
    this.#commit(transaction.changes, index);
  }

  applyOutcomes(outcomes: readonly ObjectOutcome[], index: bigint): void {
    this.#assertNothingPending();
    for (const { table, id, isNew } of outcomes) {
      const isStored = this.#committed.get(table)?.get(id) !== undefined;
      if (isStored === isNew) throw storeError(isNew ? 'exists' : 'not-found', table, { id });
    }
    const changes: Change[] = [];
    for (const { table, id, isNew, object } of outcomes) {
      if (isNew && object === undefined) continue;
      const old = this.#committed.get(table)?.get(id);
      const shared = object && deepFreeze(this.#sharing.share(table, object));
      // Stored at once, because later objects may share its parts.
      this.#head.get(table)?.commit(id, shared);
      changes.push({ table, id, old, new: shared });
    }
    this.#version = index;
    this.#publisher.publish(changes.map(eventOf), index);
  }

  save(): StoreSnapshot {
    const lists = [...this.#committed].map(([name, table]) => [SNAPSHOT_LISTS[name], [...table.values()]]);
    return { ...create(StoreSnapshotSchema), ...(Object.fromEntries(lists) as Partial<StoreSnapshot>) };
  }

  restore(snapshot: StoreSnapshot, index: bigint): void {
    const steps = this.restoring(snapshot, index);
    let step = steps.next();
    while (step.done !== true) step = steps.next();
    step.value();
  }

  *restoring(snapshot: StoreSnapshot, index: bigint): Generator<void, () => void, undefined> {
    this.#assertNothingPending();
    const before = this.#version;
    const { tables, events } = yield* restoration(this.#committed, snapshot, this.#sharing);
    return () => {
      this.#assertNothingPending();
      if (this.#version !== before) {
        throw new SwarmError(Code.INTERNAL, 'the store changed while a snapshot was taken over');
      }
      for (const table of tables) this.#committed.get(table.name)?.takeOver(table);
      this.#version = index;
      this.#publisher.publish(events, index);
    };
  }

  #versioning(): Versioning {
    const index = this.#proposer === undefined ? this.#version + 1n : this.#proposer.headIndex();
    const now = Object.freeze(timestampFromMs(this.#clock.nowMs()));
    const version = Object.freeze(create(VersionSchema, { index }));
    const meta = Object.freeze(create(MetaSchema, { version, createdAt: now, updatedAt: now }));
    return { meta, checkSequence: this.#proposer !== undefined };
  }

  /** Runs the change; undoes its effects if it throws. */
  #run<T>(transaction: Transaction, change: (tx: WriteTransaction) => T): T {
    if (this.#running) throw new SwarmError(Code.INTERNAL, 'a store transaction was started within another');
    const before = transaction.changes.length;
    this.#running = true;
    try {
      return change(transaction);
    } catch (error) {
      transaction.undo(before);
      throw error;
    } finally {
      this.#running = false;
    }
  }

  /** Encodes the changes. Undoes them and throws InvalidArgument if they are too many or too large. */
  #encode(transaction: Transaction): readonly Uint8Array[] | undefined {
    if (this.#proposer === undefined) return undefined;
    const { changes } = transaction;
    const encoded = changes.length > TRANSACTION_CHANGES_MAX ? [] : changes.map(encodeChange);
    const bytes = encoded.reduce((total, chunk) => total + chunk.length, 0);
    if (changes.length <= TRANSACTION_CHANGES_MAX && bytes <= TRANSACTION_BYTES_MAX) return encoded;
    const error = storeError('too-large', changes[0]?.table ?? 'task', { changes: changes.length, bytes });
    transaction.undo();
    throw error;
  }

  #submit(changes: readonly Change[], encoded: readonly Uint8Array[] | undefined): Promise<void> {
    const proposer = this.#proposer;
    if (proposer === undefined || encoded === undefined) {
      this.#commit(changes, this.#version + 1n);
      return Promise.resolve();
    }
    const { promise: settled, resolve, reject } = Promise.withResolvers<void>();
    const pending: Pending = { changes, resolve, reject, settled };
    this.#pending.push(pending);
    try {
      proposer.propose(concatBytes(encoded), {
        committed: (index) => this.#committedBy(pending, index),
        lost: (error) => this.#lost(pending, error),
      });
    } catch (error) {
      this.#lost(pending, toSwarmError(error));
    }
    return settled;
  }

  #committedBy(pending: Pending, index: bigint): void {
    if (this.#pending[0] !== pending) {
      throw new SwarmError(Code.INTERNAL, 'a proposal was committed out of order, twice, or after it was lost');
    }
    this.#pending.shift();
    this.#commit(pending.changes, index);
    pending.resolve();
  }

  /** Undoes this proposal and all later ones, newest first: they may depend on it. */
  #lost(pending: Pending, error: SwarmError): void {
    const from = this.#pending.indexOf(pending);
    if (from < 0) return;
    if (this.#writer?.hasOpenPiece === true) this.#writer.fail(error);
    const lost = this.#pending.splice(from);
    for (const each of lost.toReversed()) {
      for (const change of each.changes.toReversed()) this.#head.get(change.table)?.undo(change.id, change.old);
    }
    for (const each of lost) each.reject(error);
  }

  /**
   * Resolves when all transactions that are pending now are committed; rejects if they are lost. A result or a refusal
   * may depend on them: returned at once, it could show an effect that a later read does not find yet.
   */
  #whenSeenIsCommitted(): Promise<void> {
    return this.#pending.at(-1)?.settled ?? Promise.resolve();
  }

  #commit(changes: readonly Change[], index: bigint): void {
    for (const change of changes) this.#head.get(change.table)?.commit(change.id, change.new);
    this.#version = index;
    this.#publisher.publish(changes.map(eventOf), index);
  }

  #batchHost(): BatchHost {
    const isReplicated = (): boolean => this.#proposer !== undefined;
    return {
      get replicated(): boolean {
        return isReplicated();
      },
      open: (writer) => {
        this.#settleWriter();
        this.#writer = writer;
        return new Transaction(this.#head, this.#versioning());
      },
      run: (transaction, change) => this.#run(transaction, change),
      submit: (changes, encoded) => this.#submit(changes, encoded),
    };
  }

  /** Proposes the changes that another batch has gathered, so that the log keeps the order of the changes. */
  #settleWriter(): void {
    if (this.#running) throw new SwarmError(Code.INTERNAL, 'a store transaction was started within another');
    this.#writer?.flush();
    this.#writer = undefined;
  }

  #assertNothingPending(): void {
    this.#settleWriter();
    if (this.#pending.length === 0) return;
    throw new SwarmError(Code.INTERNAL, 'the log applied a foreign entry while own proposals were pending');
  }
}

class CommittedReader implements ReadTransaction {
  readonly #tables: ReadonlyMap<TableName, Table<StoredObject>>;

  constructor(tables: ReadonlyMap<TableName, Table<StoredObject>>) {
    this.#tables = tables;
  }

  get<T extends TableName>(table: T, id: string): Objects[T] | undefined {
    return this.#tables.get(table)?.get(id) as Objects[T] | undefined;
  }

  find<T extends TableName>(table: T, by: By): readonly Objects[T][] {
    return this.#tables.get(table)?.find(by) as readonly Objects[T][];
  }

  count(table: TableName): number {
    return this.#tables.get(table)?.size ?? 0;
  }

  sum<T extends TableName>(table: T, measure: (object: Objects[T]) => number): number {
    return this.#tables.get(table)?.sum(measure as (object: StoredObject) => number) ?? 0;
  }
}

function indexesOf(name: TableName): TableIndexes<StoredObject> {
  return INDEXES[name] as TableIndexes<StoredObject>;
}

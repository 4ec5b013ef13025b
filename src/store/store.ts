import type { StoreAction, StoreSnapshot } from '../api/index.js';
import type { By } from './by.js';
import type { Objects, TableName } from './tables.js';

/** Maximum number of changes in one transaction. Source: SwarmKit. */
export const TRANSACTION_CHANGES_MAX = 200;

/** Maximum encoded size of one transaction, in bytes. Source: SwarmKit. */
export const TRANSACTION_BYTES_MAX = 1.5 * 2 ** 20;

/** Reads. Every object is frozen and shared: never mutate it, create a changed copy. */
export interface ReadTransaction {
  get<T extends TableName>(table: T, id: string): Objects[T] | undefined;
  /**
   * The matching objects, each once, in the order of their ids. Throws InvalidArgument if the table lacks the finder.
   */
  find<T extends TableName>(table: T, by: By): readonly Objects[T][];
  count(table: TableName): number;
  /** The sum of a measure over all objects. It must be a constant, because the table keeps the sum up to date for good. */
  sum<T extends TableName>(table: T, measure: (object: Objects[T]) => number): number;
}

/** Reads and writes. A later write of the same transaction sees the earlier ones. */
export interface WriteTransaction extends ReadTransaction {
  /** Throws AlreadyExists when the id or the name is taken. */
  create<T extends TableName>(table: T, object: Objects[T]): void;
  /**
   * Replaces the object with the same id. Throws NotFound when there is none, AlreadyExists when the new name is taken,
   * and Unknown "update out of sequence" when `object.meta.version` is not the stored one.
   */
  update<T extends TableName>(table: T, object: Objects[T]): void;
  /** Throws NotFound when there is none. */
  remove(table: TableName, id: string): void;
}

/** One change of one object, after commit. */
export type ObjectEvent = {
  readonly [T in TableName]:
    | { readonly kind: 'create'; readonly table: T; readonly object: Objects[T] }
    | { readonly kind: 'update'; readonly table: T; readonly object: Objects[T]; readonly oldObject: Objects[T] }
    | { readonly kind: 'remove'; readonly table: T; readonly object: Objects[T] };
}[TableName];

/** The changes of a transaction in order, then one commit with its log index. */
export type StoreEvent = ObjectEvent | { readonly kind: 'commit'; readonly version: bigint };

export interface WatchOptions {
  /** Only object events of these tables (default: all). Commit events always come, unless `commits` is false. */
  readonly tables?: readonly TableName[];
  readonly commits?: boolean;
  /** Evaluated by the publisher; must be cheap and pure. */
  readonly filter?: (event: ObjectEvent) => boolean;
  /** Events that may wait before the subscriber is cut off (ResourceExhausted). Default 1,000,000. */
  readonly queueMax?: number;
  /** The same for the bytes that the waiting events hold. Default: no limit. */
  readonly bytes?: { readonly max: number; readonly of: (event: ObjectEvent) => number };
}

/** A stream of events with a bounded queue. */
export interface Subscription extends Disposable {
  /**
   * Waits for at least one event, then returns all that are queued, in order. Rejects with ResourceExhausted once cut
   * off, with the signal's reason when aborted.
   */
  next(signal: AbortSignal): Promise<readonly StoreEvent[]>;
  /** The queued events, without waiting; possibly none. */
  take(): readonly StoreEvent[];
}

/** Gathers many small transactions into as few log entries as the limits allow. */
export interface Batch {
  /** Applies `change` atomically. When it throws, its own changes are undone and the error is rethrown. */
  update<T>(change: (tx: WriteTransaction) => T): T;
}

/**
 * The cluster's state in memory. Readers see only committed changes. Write transactions also see earlier ones that wait
 * for the quorum. A loss of leadership undoes what was not committed.
 */
export interface Store {
  /** Reads one consistent committed state. `read` must be synchronous. */
  view<T>(read: (tx: ReadTransaction) => T): T;
  /**
   * Runs `change` synchronously and at once, proposes its changes, and resolves when they are committed. Rejects with
   * the error of `change` (nothing changed), InvalidArgument above the limits, or the proposer's error if the proposal
   * was lost. Without changes, nothing is proposed: it resolves when all earlier transactions are committed.
   */
  update<T>(change: (tx: WriteTransaction) => T): Promise<T>;
  /**
   * Runs `fill`, which may await between updates to free the event loop. Not atomic: the changes are split at the
   * limits. Resolves with the number of changes when all pieces are committed. Rejects with the first error; earlier
   * pieces stay.
   */
  batch(fill: (batch: Batch) => void | Promise<void>): Promise<number>;
  watch(options?: WatchOptions): Subscription;
  /** Reads and subscribes, without a gap or an overlap between the two. */
  viewAndWatch<T>(read: (tx: ReadTransaction) => T, options?: WatchOptions): readonly [T, Subscription];
  /** Log index of the newest committed transaction. */
  readonly version: bigint;
}

/** What several transactions did to one object. */
export interface ObjectOutcome {
  readonly table: TableName;
  readonly id: string;
  /** Whether it did not exist before. */
  readonly isNew: boolean;
  /** Its last state; undefined if it was removed. */
  readonly object: Objects[TableName] | undefined;
}

/** The log's interface to a store: replay, snapshots, and the switch between follower and leader. */
export interface ReplicatedStore extends Store {
  /** Applies a committed transaction that this process did not propose. */
  applyActions(actions: readonly StoreAction[], index: bigint): void;
  /**
   * Applies what several committed transactions did together, up to the one at `index`. Emits the differences as events,
   * and one commit.
   */
  applyOutcomes(outcomes: readonly ObjectOutcome[], index: bigint): void;
  /** The committed state. Cheap: it shares the objects. */
  save(): StoreSnapshot;
  /** Replaces everything. Emits the differences as events, and one commit. */
  restore(snapshot: StoreSnapshot, index: bigint): void;
  /**
   * Like {@link restore}, but yields between small steps. Readers see the old state until the returned function is
   * called. Nothing may be applied or proposed from the first step until then.
   */
  restoring(snapshot: StoreSnapshot, index: bigint): Generator<void, () => void, undefined>;
}

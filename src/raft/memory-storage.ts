import { sliceOfBytes } from './entry-size.js';
import { assertInvariant } from './invariant-error.js';
import type { LogGap, RaftStorage } from './storage.js';
import { EMPTY_SNAPSHOT, type ConfState, type Entry, type EntryId, type HardState, type Snapshot } from './types.js';

/** Why a snapshot or compaction was refused: it is not newer than the current one. */
export type StorageRefusal = 'compacted' | 'snapshotOutOfDate';

/** Stable storage in memory. Holds what is read from the log on disk; tests use nothing else. */
export class MemoryStorage implements RaftStorage {
  #hardState: HardState | undefined;
  #snapshot: Snapshot = EMPTY_SNAPSHOT;
  /** The last compacted entry. */
  #compacted: EntryId = { term: 0n, index: 0n };
  #entries: Entry[] = [];

  initialState(): { readonly hardState: HardState | undefined; readonly confState: ConfState } {
    return { hardState: this.#hardState, confState: this.#snapshot.metadata.confState };
  }

  setHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  firstIndex(): bigint {
    return this.#compacted.index + 1n;
  }

  lastIndex(): bigint {
    return this.#entries.at(-1)?.Index ?? this.#compacted.index;
  }

  snapshot(): Snapshot {
    return this.#snapshot;
  }

  term(index: bigint): bigint | LogGap {
    if (index < this.#compacted.index) return 'compacted';
    if (index === this.#compacted.index) return this.#compacted.term;
    return this.#entries[this.#position(index)]?.Term ?? 'unavailable';
  }

  entries(lo: bigint, hi: bigint, bytesMax: number): Entry[] | LogGap {
    if (lo <= this.#compacted.index) return 'compacted';
    const last = this.lastIndex();
    assertInvariant(hi <= last + 1n, () => `entries' hi(${hi}) is out of bound lastindex(${last})`);
    if (this.#entries.length === 0) return 'unavailable';
    return sliceOfBytes(this.#entries, this.#position(lo), this.#position(hi), bytesMax);
  }

  /** Appends entries and replaces existing ones at the same positions. Skips those that are already compacted. */
  append(entries: readonly Entry[]): void {
    const fresh = entries.filter(({ Index }) => Index > this.#compacted.index);
    const [first] = fresh;
    if (first === undefined) return;
    const last = this.lastIndex();
    assertInvariant(first.Index <= last + 1n, () => {
      return `missing log entry [last: ${last}, append at: ${first.Index}]`;
    });
    if (first.Index <= last) this.#entries.length = this.#position(first.Index);
    for (const entry of fresh) this.#entries.push(entry);
  }

  /** Replaces everything with a snapshot. */
  applySnapshot(snapshot: Snapshot): StorageRefusal | undefined {
    const { index, term } = snapshot.metadata;
    const current = this.#snapshot.metadata.index;
    // A snapshot at index 0 only sets the initial configuration.
    if (current !== 0n && current >= index) return 'snapshotOutOfDate';
    this.#snapshot = snapshot;
    this.#compacted = { term, index };
    this.#entries = [];
    return undefined;
  }

  /** Creates a snapshot at an existing entry. Keeps the entries. */
  createSnapshot(index: bigint, confState: ConfState | undefined, data: Uint8Array): Snapshot | StorageRefusal {
    const { metadata } = this.#snapshot;
    if (index <= metadata.index) return 'snapshotOutOfDate';
    const term = this.term(index);
    assertInvariant(typeof term === 'bigint', () => `snapshot ${index} is out of bound lastindex(${this.lastIndex()})`);
    this.#snapshot = { data, metadata: { index, term, confState: confState ?? metadata.confState } };
    return this.#snapshot;
  }

  /** Drops the entries up to and including `index`. The caller must have applied them. */
  compact(index: bigint): StorageRefusal | undefined {
    if (index <= this.#compacted.index) return 'compacted';
    const term = this.term(index);
    assertInvariant(typeof term === 'bigint', () => `compact ${index} is out of bound lastindex(${this.lastIndex()})`);
    this.#entries = this.#entries.slice(this.#position(index) + 1);
    this.#compacted = { term, index };
    return undefined;
  }

  #position(index: bigint): number {
    return Number(index - this.#compacted.index - 1n);
  }
}

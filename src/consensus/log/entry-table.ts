import type { EntryType } from '../../raft/index.js';

/** Position of an entry on disk, with the facts that are needed often. */
export interface EntryLocation<Segment> {
  readonly term: bigint;
  readonly type: EntryType;
  readonly segment: Segment;
  readonly start: number;
  readonly end: number;
}

/** The entries of a log by index: a base (the last removed entry), then all that follow it. */
export class EntryTable<Segment> {
  #baseIndex = 0n;
  #baseTerm = 0n;
  #lastIndex = 0n;
  #locations: EntryLocation<Segment>[] = [];
  /** A running total of the entries' sizes, in bytes: its value at the base, and then after each entry. */
  #totals = [0];

  /** Index of the oldest entry, or of the next one if there is none. */
  get firstIndex(): bigint {
    return this.#baseIndex + 1n;
  }

  /** Index of the newest entry, or of the base if there is none. */
  get lastIndex(): bigint {
    return this.#lastIndex;
  }

  get(index: bigint): EntryLocation<Segment> | undefined {
    return this.#locations[Number(index - this.#baseIndex - 1n)];
  }

  /** The entries from `from` up to, but not including, `to`. All must be present. */
  slice(from: bigint, to: bigint): readonly EntryLocation<Segment>[] {
    const first = this.#baseIndex + 1n;
    return this.#locations.slice(Number(from - first), Number(to - first));
  }

  /** The term of an entry or of the base; undefined for any other index. */
  term(index: bigint): bigint | undefined {
    return index === this.#baseIndex ? this.#baseTerm : this.get(index)?.term;
  }

  /** The size of the entries after `after`, up to and including `to`. Only those in the table count. */
  bytesBetween(after: bigint, to: bigint): number {
    return this.#totalAt(to) - this.#totalAt(after);
  }

  #totalAt(index: bigint): number {
    const position = Math.min(Math.max(Number(index - this.#baseIndex), 0), this.#locations.length);
    return this.#totals[position] ?? 0;
  }

  /** Adds an entry and removes all others from its index on. Returns false if it would leave a gap. */
  put(index: bigint, location: EntryLocation<Segment>): boolean {
    if (index > this.lastIndex + 1n) return false;
    if (index <= this.#baseIndex) {
      this.reset(index, location.term);
      return true;
    }
    if (index <= this.#lastIndex) {
      this.#locations.length = Number(index - this.#baseIndex - 1n);
      this.#totals.length = this.#locations.length + 1;
    }
    this.#totals.push((this.#totals.at(-1) ?? 0) + location.end - location.start);
    this.#locations.push(location);
    this.#lastIndex = index;
    return true;
  }

  /** Removes everything. The next entry follows this one. */
  reset(index: bigint, term: bigint): void {
    this.#baseIndex = index;
    this.#baseTerm = term;
    this.#lastIndex = index;
    this.#locations = [];
    this.#totals = [0];
  }

  /** Removes the entries up to and including `index`, which must be present. */
  compact(index: bigint): void {
    const term = this.term(index);
    if (term === undefined || index <= this.#baseIndex) return;
    this.#locations = this.#locations.slice(Number(index - this.#baseIndex));
    this.#totals = this.#totals.slice(Number(index - this.#baseIndex));
    this.#baseIndex = index;
    this.#baseTerm = term;
  }
}

import { create, toBinary, raftpb } from '../../api/index.js';
import { Code, type Disk, type Random, randomInt, SwarmError, toSwarmError } from '../../base/index.js';
import { EntryType, NO_BYTES, type Entry, type HardState } from '../../raft/index.js';
import type { EntryCipher } from './cipher.js';
import { decodeEntry, encodeEntry, encodeHardState } from './entry-codec.js';
import { type EntryLocation, EntryTable } from './entry-table.js';
import {
  batchBytes,
  encodeBatch,
  framedBytes,
  holeOf,
  KIND_AT,
  type NewRecord,
  parseRecord,
  RecordKind,
} from './record.js';
import { type RecoveredLog, recoverLog } from './recover-log.js';
import { damaged, HEADER_BYTES } from './segment.js';
import { createSegment, FILE_MODE, type Segment, type Tail } from './segment-file.js';

/** Size at which a segment ends, in bytes: small enough to be removed soon, large enough that new segments are rare. */
const SEGMENT_BYTES_MAX = 16 * 2 ** 20;

/**
 * Zeros written ahead of the records, in bytes. A sync that does not change the length of the file saves the file
 * system a journal commit.
 */
const GROWTH_BYTES = 2 ** 20;

/** Maximum size of one read from a file, in bytes. */
const READ_BYTES_MAX = 2 ** 20;

/** Location of a log, and how its files grow. */
export interface SegmentLogOptions {
  readonly directory: string;
  /** Default 16 MiB. */
  readonly segmentBytesMax?: number;
  /** Default 1 MiB; 0 = the file grows with each batch. */
  readonly growthBytes?: number;
}

export interface SegmentLogDeps {
  readonly disk: Disk;
  readonly random: Random;
  readonly cipher: EntryCipher;
}

type Location = EntryLocation<Segment>;

const EMPTY_LOG = { entries: [], hardState: { term: 0n, vote: 0n, commit: 0n } };

/**
 * A member's Raft log in append-only segments: entries, hard state, and the log's owner. One batch is one write and one
 * sync, and counts as a whole or not at all. After a failed write or sync the state of the file is unknown, so every
 * later call fails with the same error.
 */
export class SegmentLog {
  readonly #options: Required<SegmentLogOptions>;
  readonly #deps: SegmentLogDeps;
  readonly #table: EntryTable<Segment>;
  readonly #metadata: Uint8Array;
  #segments: readonly Segment[];
  #tail: Tail;
  #nextBatch: bigint;
  #hardState: HardState;
  #hollowIndex: bigint;
  #isToCut = false;
  #state: { kind: 'idle' } | { kind: 'writing' } | { kind: 'failed'; error: SwarmError } | { kind: 'closed' } = {
    kind: 'idle',
  };

  private constructor(options: SegmentLogOptions, deps: SegmentLogDeps, found: RecoveredLog) {
    this.#options = withDefaults(options);
    this.#deps = deps;
    this.#table = found.table;
    this.#metadata = found.metadata;
    this.#segments = found.segments;
    this.#tail = found.tail;
    this.#nextBatch = found.nextBatch;
    this.#hardState = found.hardState;
    this.#hollowIndex = found.hollowIndex;
    this.cutBytes = found.cutBytes;
  }

  /** Size of an unfinished write that was cut off on opening. */
  readonly cutBytes: number;

  /**
   * Opens the log in the directory; undefined if there is none.
   * @throws SwarmError DataLoss when it is damaged, FailedPrecondition when its format is newer.
   */
  static async open(options: SegmentLogOptions, deps: SegmentLogDeps): Promise<SegmentLog | undefined> {
    const found = await recoverLog(deps.disk, options.directory);
    return found === undefined ? undefined : new SegmentLog(options, deps, found);
  }

  /**
   * Creates a log. `metadata` names its owner and never changes.
   * @param first the initial content, which is not sealed.
   */
  static async create(
    options: SegmentLogOptions,
    deps: SegmentLogDeps,
    metadata: Uint8Array,
    first: { readonly entries: readonly Entry[]; readonly hardState: HardState } = EMPTY_LOG,
  ): Promise<SegmentLog> {
    const { hardState, entries } = first;
    const table = new EntryTable<Segment>();
    const head = firstRecords(metadata, table, hardState);
    const records = [...head, ...entries.map((entry) => plainRecord(entry))];
    const start = { sequence: 1n, salt: newSalt(deps.random), batch: 1n, baseIndex: 0n, records };
    const tail = await createSegment(deps.disk, options.directory, start);
    putAll(table, entries, records.slice(head.length), tail.segment, HEADER_BYTES + batchBytes(head));
    const found = { segments: [tail.segment], tail, nextBatch: 2n, metadata, hardState, table };
    return new SegmentLog(options, deps, { ...found, cutBytes: 0, hollowIndex: 0n });
  }

  get metadata(): Uint8Array {
    return this.#metadata;
  }

  /** The newest durable hard state. */
  get hardState(): HardState {
    return this.#hardState;
  }

  /** Index of the oldest entry, or of the next one if there is none. */
  get firstIndex(): bigint {
    return this.#table.firstIndex;
  }

  /** Index of the newest durable entry. */
  get lastIndex(): bigint {
    return this.#table.lastIndex;
  }

  /** Index of the newest entry that {@link hollow} has emptied; undefined if the log has none. */
  get hollowIndex(): bigint | undefined {
    return this.#hollowIndex < this.firstIndex ? undefined : this.#hollowIndex;
  }

  /** The term of an entry, or of the one before {@link firstIndex}; undefined for any other. */
  term(index: bigint): bigint | undefined {
    return this.#table.term(index);
  }

  /** The kind of an entry without reading it. */
  type(index: bigint): EntryType | undefined {
    return this.#table.get(index)?.type;
  }

  /** The size on disk of the entries after `after`, up to and including `to`. */
  bytesBetween(after: bigint, to: bigint): number {
    return this.#table.bytesBetween(after, to);
  }

  /**
   * Makes entries and hard state durable, together or not at all. The entries must be consecutive. The first may
   * replace an existing one; all later ones are then removed, as Raft requires. One call at a time.
   */
  async append(entries: readonly Entry[], hardState?: HardState): Promise<void> {
    checkConsecutive(entries, this.firstIndex, this.lastIndex);
    const records = entries.map((entry) => this.#entryRecord(entry));
    if (hardState !== undefined) records.push(hardStateRecord(hardState));
    if (records.length === 0) return;
    const start = await this.#write(records);
    putAll(this.#table, entries, records, this.#tail.segment, start);
    this.#hardState = hardState ?? this.#hardState;
  }

  /** Starts a new segment. Returns the newest entry before it. One call at a time, as {@link append}. */
  async endSegment(): Promise<bigint> {
    this.#isToCut = true;
    await this.#write([hardStateRecord(this.#hardState)]);
    return this.#tail.segment.baseIndex;
  }

  /** Restarts the log after a snapshot from another member. Removes all entries; the next one follows the snapshot. */
  async reset(index: bigint, term: bigint, hardState: HardState): Promise<void> {
    await this.#write([baseRecord(index, term), hardStateRecord(hardState)]);
    this.#table.reset(index, term);
    this.#hardState = hardState;
  }

  /**
   * The entries from `from` up to, but not including, `to`.
   * @throws SwarmError OutOfRange when some of them are not in the log.
   */
  async read(from: bigint, to: bigint): Promise<readonly Entry[]> {
    const entries: Entry[] = [];
    for await (const run of this.runs(from, to)) entries.push(...run);
    return entries;
  }

  /**
   * As {@link read}, in pieces of one file read each. Entries are opened and decoded one by one, when they are
   * consumed.
   */
  async *runs(from: bigint, to: bigint): AsyncGenerator<Iterable<Entry>, void, undefined> {
    if (from < this.firstIndex || to > this.lastIndex + 1n) {
      const have = `the log holds ${this.firstIndex} to ${this.lastIndex}`;
      throw new SwarmError(Code.OUT_OF_RANGE, `entries ${from} to ${to - 1n} are not all there: ${have}`);
    }
    const locations = this.#table.slice(from, to);
    for (let at = 0; at < locations.length; ) {
      const run = firstRun(locations, at);
      yield this.#entriesOf(run, await this.#readRun(run));
      at += run.length;
    }
  }

  /**
   * Removes the entries up to and including `index`, and the segments that contain no others. May run beside {@link
   * append}, but only once at a time.
   */
  async compact(index: bigint): Promise<void> {
    this.#assertOpen();
    this.#table.compact(index);
    for (;;) {
      const [oldest, next] = this.#segments;
      if (oldest === undefined || next === undefined || next.baseIndex >= this.firstIndex) return;
      await this.#removeSegment(oldest);
    }
  }

  /** Gives back the zeros that were written ahead. */
  async trim(): Promise<void> {
    this.#assertIdle();
    const tail = this.#tail;
    await tail.file.truncate(tail.end);
    await tail.file.sync();
    tail.allocated = tail.end;
  }

  /** The space that {@link hollow} frees for an entry, in bytes. */
  hollowBytes(index: bigint): number {
    return holeOf(this.#table.get(index) as Location).length;
  }

  /** Frees the data of a committed entry, and needs no free space for that. The entry reads as empty from then on. */
  async hollow(index: bigint): Promise<void> {
    const { disk } = this.#deps;
    const location = this.#table.get(index) as Location;
    const file = await disk.open(location.segment.path, { create: false, mode: FILE_MODE, writeThrough: true });
    try {
      await file.write(location.start + KIND_AT, [Uint8Array.of(RecordKind.HOLLOW)]);
    } finally {
      await file.close();
    }
    if (index > this.#hollowIndex) this.#hollowIndex = index;
    const { position, length } = holeOf(location);
    await disk.punchHole(location.segment.path, position, length);
  }

  /** Closes the log, and removes its files. */
  async remove(): Promise<void> {
    await this.close();
    for (const segment of this.#segments) await this.#removeSegment(segment);
  }

  /** Closes the files; further calls fail. */
  async close(): Promise<void> {
    if (this.#state.kind === 'closed') return;
    this.#state = { kind: 'closed' };
    await this.#tail.file.close();
  }

  /** Segments are removed one by one and oldest first, so that neither a crash nor an error leaves a gap. */
  async #removeSegment(oldest: Segment): Promise<void> {
    await this.#deps.disk.remove(oldest.path);
    await this.#deps.disk.syncDirectory(this.#options.directory);
    this.#segments = this.#segments.filter((segment) => segment !== oldest);
  }

  #entryRecord(entry: Entry): NewRecord {
    const data = isSealed(entry) ? this.#deps.cipher.seal(entry.Data) : entry.Data;
    return { kind: RecordKind.ENTRY, payload: encodeEntry(entry, data) };
  }

  /** Writes one batch durably. Returns its position in the newest segment. */
  async #write(records: readonly NewRecord[]): Promise<number> {
    this.#assertIdle();
    this.#state = { kind: 'writing' };
    try {
      if (this.#isToCut || this.#tail.end >= this.#options.segmentBytesMax) await this.#cut();
      const tail = this.#tail;
      const start = tail.end;
      const bytes = encodeBatch(records, this.#nextBatch, tail.segment.salt);
      await tail.file.write(start, [bytes], this.#grow(tail, bytes));
      tail.end += bytes.length;
      this.#nextBatch++;
      this.#state = { kind: 'idle' };
      return start;
    } catch (error) {
      const failure = writeFailure(this.#tail.segment.path, error);
      this.#state = { kind: 'failed', error: failure };
      throw failure;
    }
  }

  /** Returns the number of zeros to write after this batch. */
  #grow(tail: Tail, bytes: Uint8Array): number {
    const end = tail.end + bytes.length;
    if (end <= tail.allocated) return 0;
    const growth = Math.max(0, Math.min(this.#options.growthBytes, this.#options.segmentBytesMax - end));
    tail.allocated = end + growth;
    return growth;
  }

  async #cut(): Promise<void> {
    const { disk, random } = this.#deps;
    const start = {
      sequence: this.#tail.segment.sequence + 1n,
      salt: newSalt(random),
      batch: this.#nextBatch,
      baseIndex: this.lastIndex,
      records: firstRecords(this.#metadata, this.#table, this.#hardState),
    };
    const ended = this.#tail;
    this.#tail = await createSegment(disk, this.#options.directory, start);
    await ended.file.close();
    this.#segments = [...this.#segments, this.#tail.segment];
    this.#nextBatch++;
    this.#isToCut = false;
  }

  /** The bytes of consecutive entries. */
  async #readRun(run: readonly Location[]): Promise<Uint8Array> {
    this.#assertOpen();
    const first = run[0] as Location;
    const last = run.at(-1) as Location;
    // Opened separately: a new segment or a compaction may close or remove the other files at any time.
    const file = await this.#deps.disk.open(first.segment.path, { create: false, mode: FILE_MODE });
    try {
      return await file.read(first.start, last.end - first.start);
    } finally {
      await file.close();
    }
  }

  *#entriesOf(run: readonly Location[], bytes: Uint8Array): Generator<Entry, void, undefined> {
    const start = run[0]?.start ?? 0;
    for (const location of run) yield this.#parseEntry(bytes, location, location.start - start);
  }

  #parseEntry(bytes: Uint8Array, { segment, start }: Location, at: number): Entry {
    const record = parseRecord(bytes, at, segment.salt);
    if (record?.kind === RecordKind.HOLLOW) return { ...decodeEntry(record.payload), Data: NO_BYTES };
    if (record?.kind !== RecordKind.ENTRY) throw damaged(segment.path, start, 'a record was changed while in use');
    const entry = decodeEntry(record.payload);
    return isSealed(entry) ? { ...entry, Data: this.#deps.cipher.open(entry.Data) } : entry;
  }

  #assertIdle(): void {
    this.#assertOpen();
    if (this.#state.kind === 'writing') throw new SwarmError(Code.INTERNAL, 'the log is written to by two at once');
  }

  #assertOpen(): void {
    if (this.#state.kind === 'failed') throw this.#state.error;
    if (this.#state.kind === 'closed') throw new SwarmError(Code.FAILED_PRECONDITION, 'the log is closed');
  }
}

function withDefaults(options: SegmentLogOptions): Required<SegmentLogOptions> {
  const { directory, segmentBytesMax = SEGMENT_BYTES_MAX, growthBytes = GROWTH_BYTES } = options;
  return { directory, segmentBytesMax, growthBytes };
}

/** The first records of each segment. They make earlier segments unnecessary. */
function firstRecords(metadata: Uint8Array, table: EntryTable<Segment>, hardState: HardState): readonly NewRecord[] {
  const base = baseRecord(table.lastIndex, table.term(table.lastIndex) ?? 0n);
  return [{ kind: RecordKind.METADATA, payload: metadata }, base, hardStateRecord(hardState)];
}

function plainRecord(entry: Entry): NewRecord {
  return { kind: RecordKind.ENTRY, payload: encodeEntry(entry, entry.Data) };
}

function baseRecord(index: bigint, term: bigint): NewRecord {
  const payload = toBinary(raftpb.SnapshotMetadataSchema, create(raftpb.SnapshotMetadataSchema, { index, term }));
  return { kind: RecordKind.BASE, payload };
}

function hardStateRecord(hardState: HardState): NewRecord {
  return { kind: RecordKind.HARD_STATE, payload: encodeHardState(hardState) };
}

/** Only user data is sealed. Membership changes and empty entries are not, as in SwarmKit. */
function isSealed(entry: Entry): boolean {
  return entry.Type === EntryType.EntryNormal && entry.Data.length > 0;
}

function checkConsecutive(entries: readonly Entry[], firstIndex: bigint, lastIndex: bigint): void {
  const [first] = entries;
  if (first === undefined) return;
  const fits = first.Index >= firstIndex && first.Index <= lastIndex + 1n;
  if (fits && entries.every((entry, position) => entry.Index === first.Index + BigInt(position))) return;
  throw new SwarmError(
    Code.INTERNAL,
    `entries from ${first.Index} on do not fit a log of ${firstIndex} to ${lastIndex}`,
  );
}

/** Notes the positions of entries, whose records follow each other from `first` on. */
function putAll(
  table: EntryTable<Segment>,
  entries: readonly Entry[],
  records: readonly NewRecord[],
  segment: Segment,
  first: number,
): void {
  let end = first;
  entries.forEach(({ Index, Term, Type }, position) => {
    const start = end;
    end += framedBytes((records[position] as NewRecord).payload.length);
    table.put(Index, { term: Term, type: Type, segment, start, end });
  });
}

/** The locations from `at` on that fit into one read. */
function firstRun(locations: readonly Location[], at: number): readonly Location[] {
  const first = locations[at] as Location;
  let to = at + 1;
  for (; to < locations.length; to++) {
    const next = locations[to] as Location;
    const isAfter = next.segment === first.segment && next.start >= first.start;
    if (!isAfter || next.end - first.start > READ_BYTES_MAX) break;
  }
  return locations.slice(at, to);
}

function newSalt(random: Random): number {
  return randomInt(random, 2 ** 32);
}

function writeFailure(path: string, cause: unknown): SwarmError {
  const { code, message } = toSwarmError(cause);
  return new SwarmError(
    code,
    `cannot write the log to ${path}: ${message}. Repair the disk or free space on it, then start again`,
    { details: { path }, cause },
  );
}

import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';

import { fromBinary, raftpb, RaftMemberSchema, type RaftMember } from '../../api/index.js';
import { isSwarmError, type Disk } from '../../base/index.js';
import { crc32c, damaged, decodeEntry } from '../../consensus/log/index.js';
import type { Entry, HardState } from '../../raft/index.js';

/** The part of a Docker manager's log that follows a snapshot. */
export interface DockerLog {
  /** The member that wrote the log. */
  readonly member: RaftMember;
  readonly hardState: HardState;
  /** Consecutive entries. Their data is in envelopes, also for membership changes. */
  readonly entries: readonly Entry[];
}

/** Name of a log file: its sequence number and first index, both in hexadecimal. */
const FILE_NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** Record types. Source for the whole format: etcd. */
const RecordType = { METADATA: 1, ENTRY: 2, HARD_STATE: 3, CHECKSUM: 4, SNAPSHOT: 5 } as const;

/** Header of a record: seven bytes for its length, one for its padding. */
const FRAME_BYTES = 8;

/** Disks write whole sectors. If a sector in a record is all zeros, it was never written. */
const SECTOR_BYTES = 512;

interface LogFile {
  readonly path: string;
  readonly sequence: bigint;
  readonly firstIndex: bigint;
}

/**
 * Reads the log entries after index `after`. Omits a last record that a crash cut short, as it was never acknowledged.
 * @returns undefined if there is no log.
 * @throws SwarmError DataLoss if the log is damaged or incomplete.
 */
export async function readLogFiles(disk: Disk, directory: string, after: bigint): Promise<DockerLog | undefined> {
  if (!(await disk.exists(directory))) return undefined;
  const all = (await disk.list(directory)).flatMap(({ name }) => logFile(directory, name));
  const [oldest] = all;
  if (oldest === undefined) return undefined;
  const start = all.findLastIndex(({ firstIndex }) => firstIndex <= after);
  if (start < 0)
    throw damaged(
      oldest.path,
      0,
      `entries are missing between ${after}, where the snapshot ends, and the beginning of this file`,
    );
  const files = all.slice(start);
  const replay = new Replay(after);
  for (const [position, { path, sequence }] of files.entries()) {
    const previous = files[position - 1];
    if (previous !== undefined && sequence !== previous.sequence + 1n) {
      throw damaged(path, 0, 'the file before it is missing');
    }
    replay.take(path, await disk.readFile(path), position === files.length - 1);
  }
  return replay.finish(directory);
}

function logFile(directory: string, name: string): readonly LogFile[] {
  const [, sequence, index] = FILE_NAME.exec(name) ?? [];
  if (sequence === undefined || index === undefined) return [];
  return [{ path: `${directory}/${name}`, sequence: BigInt(`0x${sequence}`), firstIndex: BigInt(`0x${index}`) }];
}

/** Applies the records of the log in order. */
class Replay {
  readonly #after: bigint;
  readonly #entries: Entry[] = [];
  #member: RaftMember | undefined;
  #hardState: HardState = { term: 0n, vote: 0n, commit: 0n };
  /** Running checksum: each record continues the one before it. */
  #checksum = 0;

  constructor(after: bigint) {
    this.#after = after;
  }

  take(path: string, bytes: Uint8Array, isLast: boolean): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let at = 0; at < bytes.length; ) {
      const frame = at + FRAME_BYTES > bytes.length ? undefined : frameOf(view, at);
      // The rest of the file is preallocated.
      if (frame === 'none') return;
      if (frame === undefined || frame.next > bytes.length) {
        if (isLast) return;
        throw damaged(path, at, 'it ends within a record, and later files follow');
      }
      const payload = bytes.subarray(at + FRAME_BYTES, at + FRAME_BYTES + frame.length);
      if (!this.#record(path, at, payload)) {
        if (isLast && hasEmptySector(payload, at + FRAME_BYTES)) return;
        throw damaged(path, at, 'the checksum of a record does not match');
      }
      at = frame.next;
    }
  }

  finish(directory: string): DockerLog {
    if (this.#member === undefined) throw damaged(directory, 0, 'it does not say whose log it is');
    const last = this.#after + BigInt(this.#entries.length);
    const { commit } = this.#hardState;
    if (commit > last) throw damaged(directory, 0, `entries ${last + 1n} to ${commit} were committed and are missing`);
    return { member: this.#member, hardState: this.#hardState, entries: this.#entries };
  }

  /** Applies a record. False if it is incomplete or damaged. */
  #record(path: string, at: number, payload: Uint8Array): boolean {
    const record = parseRecord(payload);
    if (record === undefined) return false;
    const { type, checksum, data } = record;
    if (type === RecordType.CHECKSUM) {
      const continues = this.#checksum === 0 || this.#checksum === checksum;
      this.#checksum = checksum;
      return continues;
    }
    const next = crc32c(data, this.#checksum);
    if (next !== checksum) return false;
    this.#checksum = next;
    try {
      this.#apply(path, at, type, data);
    } catch (error) {
      if (isSwarmError(error)) throw error;
      throw damaged(path, at, `a record of kind ${type} cannot be read`);
    }
    return true;
  }

  #apply(path: string, at: number, type: number, data: Uint8Array): void {
    if (type === RecordType.METADATA) this.#member = fromBinary(RaftMemberSchema, data);
    else if (type === RecordType.ENTRY) this.#put(path, at, decodeEntry(data));
    else if (type === RecordType.HARD_STATE) {
      const { term, vote, commit } = fromBinary(raftpb.HardStateSchema, data);
      this.#hardState = { term, vote, commit };
    } else if (type !== RecordType.SNAPSHOT) throw damaged(path, at, `a record is of the unknown kind ${type}`);
  }

  /** Stores an entry. It replaces all entries from its index on. */
  #put(path: string, at: number, entry: Entry): void {
    // The checksum does not cover the record type. A record without an envelope is no entry.
    if (entry.Data.length === 0) throw damaged(path, at, 'an entry is empty');
    const position = Number(entry.Index - this.#after) - 1;
    if (position < 0) return;
    if (position > this.#entries.length) {
      const missing = `entry ${this.#after + BigInt(this.#entries.length) + 1n} is missing before ${entry.Index}`;
      throw damaged(path, at, missing);
    }
    this.#entries.length = position;
    this.#entries.push(entry);
  }
}

/** The length of the record at this position, and the position of the next one. 'none' if no record follows. */
function frameOf(view: DataView, at: number): 'none' | { readonly length: number; readonly next: number } {
  const word = view.getBigUint64(at, true);
  if (word === 0n) return 'none';
  const isFilledUp = word >> 63n === 1n;
  const length = Number(BigInt.asUintN(56, word));
  return { length, next: at + FRAME_BYTES + length + (isFilledUp ? Number((word >> 56n) & 7n) : 0) };
}

interface LogRecord {
  type: number;
  checksum: number;
  data: Uint8Array;
}

function parseRecord(payload: Uint8Array): LogRecord | undefined {
  const record: LogRecord = { type: 0, checksum: 0, data: new Uint8Array(0) };
  const reader = new BinaryReader(payload);
  try {
    while (reader.pos < reader.len) {
      const [number, wireType] = reader.tag();
      if (number === 1 && wireType === WireType.Varint) record.type = Number(reader.int64());
      else if (number === 2 && wireType === WireType.Varint) record.checksum = reader.uint32();
      else if (number === 3 && wireType === WireType.LengthDelimited) record.data = reader.bytes();
      else reader.skip(wireType, number);
    }
    return record;
  } catch {
    return undefined;
  }
}

function hasEmptySector(payload: Uint8Array, position: number): boolean {
  for (let at = 0; at < payload.length; ) {
    const end = at + SECTOR_BYTES - ((position + at) % SECTOR_BYTES);
    if (payload.subarray(at, end).every((byte) => byte === 0)) return true;
    at = end;
  }
  return false;
}

import { fromBinary, raftpb } from '../../api/index.js';
import type { Disk } from '../../base/index.js';
import type { HardState } from '../../raft/index.js';
import { decodeEntry } from './entry-codec.js';
import { EntryTable } from './entry-table.js';
import { type FoundRecord, RecordKind } from './record.js';
import { damaged, type FileHeader, parseHeader, scanSegment } from './segment.js';
import { FILE_MODE, listSegments, removeTemporaryFiles, type Segment, segmentPath, type Tail } from './segment-file.js';

export interface RecoveredLog {
  readonly segments: readonly Segment[];
  readonly tail: Tail;
  readonly nextBatch: bigint;
  readonly metadata: Uint8Array;
  readonly hardState: HardState;
  readonly table: EntryTable<Segment>;
  /** Bytes of an unfinished write that were cut off. */
  readonly cutBytes: number;
  /** Index of the newest hollow entry; 0 if there is none. */
  readonly hollowIndex: bigint;
}

/** The end of a segment. */
interface Ending {
  /** The last complete batch as it was read, and its position. */
  readonly lastBatch: Uint8Array;
  readonly lastStart: number;
  readonly end: number;
  readonly size: number;
  readonly torn: boolean;
}

/** The state after the records that were replayed so far. */
interface Replay {
  readonly table: EntryTable<Segment>;
  metadata: Uint8Array | undefined;
  /** The last one, encoded. Most logs have one for each entry. */
  hardState: Uint8Array;
  nextBatch: bigint | undefined;
  hollowIndex: bigint;
}

/**
 * Reads all segments of a directory, and cuts off a write that a crash left unfinished.
 * @returns undefined if there is no log.
 * @throws SwarmError DataLoss when synced data is damaged or missing. Nothing is changed then.
 */
export async function recoverLog(disk: Disk, directory: string): Promise<RecoveredLog | undefined> {
  const sequences = await listSegments(disk, directory);
  if (sequences.length === 0) return undefined;
  const replay: Replay = {
    table: new EntryTable(),
    metadata: undefined,
    hardState: new Uint8Array(),
    nextBatch: undefined,
    hollowIndex: 0n,
  };
  const segments: Segment[] = [];
  let last: Ending = { lastBatch: new Uint8Array(), lastStart: 0, end: 0, size: 0, torn: false };
  for (const [position, sequence] of sequences.entries()) {
    const path = segmentPath(directory, sequence);
    const expected = (sequences[0] as bigint) + BigInt(position);
    if (sequence !== expected) throw damaged(segmentPath(directory, expected), 0, 'the file is missing');
    const isLast = position === sequences.length - 1;
    last = await replaySegment(replay, segments, path, await disk.readFile(path), sequence, isLast);
  }
  await removeTemporaryFiles(disk, directory);
  return openTail(disk, replay, segments, last);
}

async function replaySegment(
  replay: Replay,
  segments: Segment[],
  path: string,
  bytes: Uint8Array,
  sequence: bigint,
  isLast: boolean,
): Promise<Ending> {
  const header = parseHeader('SWARMLOG', bytes, path);
  checkOrder(replay, header, sequence, path);
  let segment: Segment | undefined;
  const scan = scanSegment(bytes, header, path, (batch) => {
    segment ??= { path, salt: header.salt, sequence, baseIndex: baseOf(batch) };
    for (const record of batch) replayRecord(replay, segment, record);
  });
  if (scan.torn && !isLast) throw damaged(path, scan.end, 'a record is damaged, and later segments follow it');
  if (segment === undefined) throw damaged(path, scan.end, 'its first batch is missing');
  segments.push(segment);
  replay.nextBatch = scan.nextBatch;
  const { lastStart, end, torn } = scan;
  return { lastBatch: bytes.slice(lastStart, end), lastStart, end, size: bytes.length, torn };
}

function checkOrder(replay: Replay, header: FileHeader, sequence: bigint, path: string): void {
  if (header.sequence !== sequence) throw damaged(path, 16, `it is segment ${header.sequence} under another's name`);
  if (replay.nextBatch !== undefined && header.firstBatch !== replay.nextBatch) {
    const missing = `batches ${replay.nextBatch} to ${header.firstBatch - 1n} are missing before it`;
    throw damaged(path, 24, missing);
  }
}

function baseOf(records: readonly FoundRecord[]): bigint {
  const base = records.find((record) => record.kind === RecordKind.BASE);
  return base === undefined ? 0n : fromBinary(raftpb.SnapshotMetadataSchema, base.payload).index;
}

function replayRecord(replay: Replay, segment: Segment, record: FoundRecord): void {
  switch (record.kind) {
    case RecordKind.METADATA:
      replay.metadata = record.payload.slice();
      return;
    case RecordKind.HARD_STATE:
      replay.hardState = record.payload;
      return;
    case RecordKind.BASE: {
      const { index, term } = fromBinary(raftpb.SnapshotMetadataSchema, record.payload);
      if (index !== replay.table.lastIndex || term !== replay.table.term(index)) replay.table.reset(index, term);
      return;
    }
    case RecordKind.ENTRY:
    case RecordKind.HOLLOW: {
      const { Index, Term, Type } = decodeEntry(record.payload);
      if (record.kind === RecordKind.HOLLOW) replay.hollowIndex = Index;
      const location = { term: Term, type: Type, segment, start: record.start, end: record.end };
      if (!replay.table.put(Index, location)) {
        throw damaged(segment.path, record.start, `entry ${Index} follows entry ${replay.table.lastIndex}`);
      }
      return;
    }
    case RecordKind.SLICE:
    case RecordKind.END:
      throw damaged(segment.path, record.start, 'it holds a part of a snapshot');
  }
}

function plainHardState({ term, vote, commit }: raftpb.HardState): HardState {
  return { term, vote, commit };
}

async function openTail(disk: Disk, replay: Replay, segments: readonly Segment[], last: Ending): Promise<RecoveredLog> {
  const segment = segments.at(-1);
  const { metadata, nextBatch, hardState, table, hollowIndex } = replay;
  if (segment === undefined || metadata === undefined || nextBatch === undefined) {
    throw damaged(segment?.path ?? '', 0, 'it does not say whose log it is');
  }
  const file = await disk.open(segment.path, { create: false, mode: FILE_MODE, writeThrough: true });
  try {
    if (last.torn) await file.truncate(last.end);
    // The last batch of an earlier process may be readable but not durable: later writes sync only themselves, and
    // after a failed sync the kernel considers it written. So write it again, in the same place.
    await file.write(last.lastStart, [last.lastBatch]);
    await file.sync();
  } catch (error) {
    await file.close();
    throw error;
  }
  const allocated = last.torn ? last.end : last.size;
  const cutBytes = last.torn ? last.size - last.end : 0;
  return {
    segments,
    tail: { segment, file, end: last.end, allocated },
    nextBatch,
    metadata,
    hardState: plainHardState(fromBinary(raftpb.HardStateSchema, hardState)),
    table,
    cutBytes,
    hollowIndex,
  };
}

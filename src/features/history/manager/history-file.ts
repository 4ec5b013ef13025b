import type { DescMessage, MessageShape } from '@bufbuild/protobuf';

import { create, fromBinary, HistoryRecordSchema, type Finding, type HistoryRecord } from '../../../api/index.js';
import { remedy } from '../../../base/index.js';

/**
 * The number of records that are read or written in one call. Their encoding blocks the manager's event loop, and a
 * write is one transaction.
 */
export const PAGE_SIZE = 200;

/** Times in keys are padded to this many digits, so that the keys sort by time. */
const TIME_DIGITS = 14;

/**
 * A manager's history on its disk. The file holds records and a few named notes. Each record belongs to a series, such
 * as `timeline`, and has a key that is unique in that series. Calls take effect in their order. Every call may reject
 * with a SwarmError, as on a full disk, and waits for as long as the disk stalls.
 */
export interface HistoryFile {
  /** Set if a damaged file was replaced by an empty one. */
  damage(): Promise<FileDamage | undefined>;
  /** Inserts or replaces records. A record is skipped if the file has the same or a higher version of it. */
  put(records: readonly HistoryRecord[]): Promise<void>;
  /** For each prefix, up to `limit` records whose keys begin with it, the highest key first. */
  withPrefixes(series: string, prefixes: readonly string[], limit: number): Promise<HistoryRecord[][]>;
  /** The records that follow `last` in the order of their end times and keys. */
  after(series: string, last: Pick<HistoryRecord, 'endMs' | 'key'>, limit: number): Promise<readonly HistoryRecord[]>;
  /**
   * The records of all series that were written after a position, and the position from which to continue. A position
   * counts the writes to this file. If it is beyond the last write, it came from a file that was replaced, and counts
   * as 0.
   */
  changes(position: number, limit: number): Promise<{ records: HistoryRecord[]; position: number }>;
  /** Removes records that ended before the time. */
  expire(series: string, beforeMs: number, limit: number): Promise<void>;
  /**
   * Removes old records if the series has more than `recordsMax`. If one subject has a large share of the records, its
   * records go first. Returns whether the series still has too many.
   */
  evict(series: string, recordsMax: number): Promise<boolean>;
  /** A note is a text that only this manager needs. Unlike records, notes are not copied to other managers. */
  note(name: string): Promise<string | undefined>;
  setNote(name: string, value: string): Promise<void>;
  close(): Promise<void>;
}

export interface FileDamage {
  readonly asidePath: string;
  readonly reason: string;
  readonly atMs: number;
}

/** Why a manager cannot use its file, and since when. */
export interface FileFailure {
  readonly why: string;
  readonly sinceMs: number;
}

/**
 * Splits items into pages, each for one write. A write takes at least four pages of SQLite, or 16 KiB, however little
 * it changes. So records that are ready at the same time are written together.
 */
export function pagesOf<T>(items: readonly T[]): (readonly T[])[] {
  const pages: (readonly T[])[] = [];
  for (let at = 0; at < items.length; at += PAGE_SIZE) pages.push(items.slice(at, at + PAGE_SIZE));
  return pages;
}

/** The key of a record. The topic says what the record is about, and the keys of one topic sort by their times. */
export function recordKey(topic: string, atMs: number): string {
  return keyPrefix(topic) + String(Math.floor(atMs)).padStart(TIME_DIGITS, '0');
}

/** What all keys of one topic begin with. */
export function keyPrefix(topic: string): string {
  return `${topic}\n`;
}

/**
 * Makes a record with a higher version than `old`, so that it replaces `old` on every manager. The version is the
 * current time, unless the clock was set back.
 */
export function newerRecord(
  fields: Omit<HistoryRecord, '$typeName' | 'version'>,
  old: HistoryRecord | undefined,
  nowMs: number,
): HistoryRecord {
  return create(HistoryRecordSchema, { ...fields, version: Math.max(nowMs, (old?.version ?? 0) + 1) });
}

/**
 * Decodes the protobuf messages in the records. Unreadable values are skipped instead of throwing: SQLite does not
 * notice damage inside a value, so they can occur.
 */
export function decodeValues<S extends DescMessage>(schema: S, records: readonly HistoryRecord[]): MessageShape<S>[] {
  return records.flatMap(({ value }) => {
    try {
      return [fromBinary(schema, value)];
    } catch {
      return [];
    }
  });
}

/**
 * The finding about this manager's history file, if it cannot be written or was damaged.
 * @param manager the manager's node id, and its name as `subject`.
 */
export function fileFindings(
  manager: { readonly nodeId: string; readonly subject: string },
  damage: FileDamage | undefined,
  failure: FileFailure | undefined,
): readonly Finding[] {
  const common = { id: `history:${manager.nodeId}`, severity: 'warning', ...manager } as const;
  if (failure !== undefined) {
    const what = `manager ${manager.subject} cannot keep its history`;
    const fix = remedy('free its disk, or remove that file and restart swarmd');
    return [{ ...common, code: 'history-unwritten', what, ...failure, ...fix }];
  }
  if (damage === undefined) return [];
  return [
    {
      ...common,
      code: 'history-damaged',
      what: `the history of manager ${manager.subject} was damaged`,
      why: `${damage.reason}; it has begun a new file, and copies what other managers have`,
      ...remedy(`check its disk, and delete ${damage.asidePath}`),
      sinceMs: damage.atMs,
      event: String(damage.atMs),
    },
  ];
}

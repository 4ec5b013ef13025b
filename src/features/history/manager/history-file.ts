import type { DescMessage, MessageShape } from '@bufbuild/protobuf';

import { create, fromBinary, HistoryRecordSchema, type Finding, type HistoryRecord } from '../../../api/index.js';
import { remedy } from '../../../base/index.js';

/** The number of records that are read or written at once. The file is synchronous, and blocks the manager meanwhile. */
export const PAGE_SIZE = 200;

/** Times in keys are padded to this length, so that they sort as text. */
const TIME_DIGITS = 14;

/**
 * A manager's history on its disk. It holds records, each with a key that is unique in its series, and a few named
 * notes. Every call may throw a SwarmError, as on a full disk.
 */
export interface HistoryFile {
  /** Set if a damaged file was replaced by an empty one. */
  readonly damage: { readonly asidePath: string; readonly reason: string; readonly atMs: number } | undefined;
  /** Inserts or replaces records. It skips those of which it has the same or a higher version. */
  put(records: readonly HistoryRecord[]): void;
  /** The records whose keys begin with the prefix, the highest key first. */
  withPrefix(series: string, prefix: string, limit: number): readonly HistoryRecord[];
  /** The records that follow `last` in the order of their end times and keys. */
  after(series: string, last: Pick<HistoryRecord, 'endMs' | 'key'>, limit: number): readonly HistoryRecord[];
  /**
   * The records of all series that were put after a position, and the position to continue from. A position beyond the
   * file's last one belongs to a file that was replaced, and counts as 0.
   */
  changes(position: number, limit: number): { records: HistoryRecord[]; position: number };
  /** Removes records that ended before the time. */
  expire(series: string, beforeMs: number, limit: number): void;
  /** Removes old records of the subject that has the most. Returns whether the series still has too many. */
  evict(series: string, recordsMax: number): boolean;
  /** A note is a text that only this manager needs. Unlike records, notes are not copied to other managers. */
  note(name: string): string | undefined;
  setNote(name: string, value: string): void;
  close(): void;
}

/** Why a manager cannot use its file, and since when. */
export interface FileFailure {
  readonly why: string;
  readonly sinceMs: number;
}

/** The key of a record. The keys of one topic sort by their times. */
export function recordKey(topic: string, atMs: number): string {
  return keyPrefix(topic) + String(Math.floor(atMs)).padStart(TIME_DIGITS, '0');
}

/** What all keys of one topic begin with. */
export function keyPrefix(topic: string): string {
  return `${topic}\n`;
}

/** A record with a higher version than `old`, even if the clock was set back. It thus replaces `old` on every manager. */
export function newerRecord(
  fields: Omit<HistoryRecord, '$typeName' | 'version'>,
  old: HistoryRecord | undefined,
  nowMs: number,
): HistoryRecord {
  return create(HistoryRecordSchema, { ...fields, version: Math.max(nowMs, (old?.version ?? 0) + 1) });
}

/** The messages in the records. Unreadable ones are left out, because SQLite does not notice damage within a value. */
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
 * What is wrong with this manager's file.
 * @param manager its `subject` is its name.
 */
export function fileFindings(
  manager: { readonly nodeId: string; readonly subject: string },
  damage: HistoryFile['damage'],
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

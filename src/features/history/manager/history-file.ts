import type { DescMessage, MessageShape } from '@bufbuild/protobuf';

import { create, fromBinary, HistoryRecordSchema, type HistoryRecord } from '../../../api/index.js';

/** Records that are read or written in one turn of the event loop. */
export const PAGE = 200;

/** A manager's history on its disk. Every call may throw a SwarmError, as on a full disk. */
export interface HistoryFile {
  /** Set if a damaged file was replaced by an empty one. */
  readonly damage: { readonly asidePath: string; readonly reason: string; readonly atMs: number } | undefined;
  /** Ignores records of which it has the same or a higher version. */
  put(records: readonly HistoryRecord[]): void;
  /** The highest key first. */
  withPrefix(series: string, prefix: string, limit: number): readonly HistoryRecord[];
  /** In the order of their ends and keys. */
  after(series: string, last: Pick<HistoryRecord, 'endMs' | 'key'>, limit: number): readonly HistoryRecord[];
  /** In the order in which they were put. It starts over if the position is beyond its last one. */
  changes(position: number, limit: number): { records: HistoryRecord[]; position: number };
  expire(series: string, beforeMs: number, limit: number): void;
  /** Removes old records of the subject that has the most. Returns whether the series still has too many. */
  evict(series: string, recordsMax: number): boolean;
  /** Notes are not copied to other managers. */
  note(name: string): string | undefined;
  setNote(name: string, value: string): void;
  close(): void;
}

/** Keys of one topic sort by their times. Without a time, the prefix of all of them. */
export function keyOf(topic: string, atMs?: number): string {
  return `${topic}\n${atMs === undefined ? '' : String(Math.floor(atMs)).padStart(14, '0')}`;
}

/** A record that replaces `old` on every manager, even if a clock was set back. */
export function nextRecord(
  fields: Omit<HistoryRecord, '$typeName' | 'version'>,
  old: HistoryRecord | undefined,
  nowMs: number,
): HistoryRecord {
  return create(HistoryRecordSchema, { ...fields, version: Math.max(nowMs, (old?.version ?? 0) + 1) });
}

/** Leaves out values that cannot be read: SQLite does not notice damage within one. */
export function valuesIn<S extends DescMessage>(schema: S, records: readonly HistoryRecord[]): MessageShape<S>[] {
  return records.flatMap(({ value }) => {
    try {
      return [fromBinary(schema, value)];
    } catch {
      return [];
    }
  });
}

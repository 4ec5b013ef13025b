import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';

import { BLOCK_BYTES, BLOCK_SPAN_MS, filtered, type LineFilter } from '../../features/logs/model/block.js';
import type { Cursor } from '../../features/logs/model/cursor.js';
import {
  DEFAULT_LIMITS,
  isInScope,
  type Block,
  type Contents,
  type Extent,
  type Gap,
  type Limits,
  type LogScope,
  type Replica,
  type Scan,
  type Scanned,
  type TaskOrigin,
} from '../../features/logs/model/log-store.js';
import { inTransaction, type SqliteFormat } from '../storage/sqlite-file.js';

/** What a block takes besides its data, in its row and in the indexes. */
const ROW_BYTES = 80;

export const LOG_FORMAT: SqliteFormat = {
  version: 1,
  schema: `
    CREATE TABLE limits (keep_ms REAL, bytes_max REAL);
    INSERT INTO limits VALUES (${DEFAULT_LIMITS.keepMs}, ${DEFAULT_LIMITS.bytesMax});
    CREATE TABLE replicas (key INTEGER PRIMARY KEY AUTOINCREMENT, stack TEXT, service TEXT, slot INTEGER,
      bytes INTEGER DEFAULT 0, UNIQUE (service, stack, slot));
    CREATE TABLE tasks (key INTEGER PRIMARY KEY, id TEXT UNIQUE, name TEXT, cursor TEXT);
    CREATE TABLE blocks (id INTEGER PRIMARY KEY AUTOINCREMENT, replica INTEGER, task INTEGER,
      first_ms REAL, last_ms REAL, data BLOB);
    CREATE INDEX blocks_by_replica ON blocks (replica, first_ms);
    CREATE INDEX blocks_by_task ON blocks (task, first_ms);
    CREATE TABLE gaps (replica INTEGER, reason TEXT, from_ms REAL, to_ms REAL,
      PRIMARY KEY (replica, reason, from_ms)) WITHOUT ROWID;
    CREATE TRIGGER added AFTER INSERT ON blocks BEGIN
      UPDATE replicas SET bytes = bytes + length(new.data) + ${ROW_BYTES} WHERE key = new.replica;
    END;
    CREATE TRIGGER deleted AFTER DELETE ON blocks BEGIN
      UPDATE replicas SET bytes = bytes - length(old.data) - ${ROW_BYTES} WHERE key = old.replica;
      DELETE FROM tasks WHERE key = old.task AND NOT EXISTS (SELECT 1 FROM blocks WHERE task = old.task);
    END`,
};

/** It is no part of the format, so that the files of earlier releases keep their version. */
const LAST_TRIM = 'CREATE TABLE IF NOT EXISTS last_trim (key INTEGER PRIMARY KEY, at_ms REAL)';

/** Blocks in one scan, during which new lines wait, and in one transaction that deletes, which needs free space. */
const BATCH_BLOCKS = 128;

/** The gaps of this key concern all replicas. */
const ALL_REPLICAS = 0;

const EVICTED = 'the stored logs reached their size limit, which swarmctl cluster update --keep-logs-size raises';
const DAMAGED = 'the file with the stored logs was damaged';

const PACKING = { params: { [constants.ZSTD_c_checksumFlag]: 1 } };
/** Most blocks then fit into one buffer, and need no copy. */
const UNPACKING = { chunkSize: BLOCK_BYTES + 4096 };

interface BlockRow extends Block {
  readonly id: number;
  readonly taskId: string;
  readonly name: string;
}

/** The statements behind a `LogStore`. */
export class LogTables {
  readonly #statements = new Map<string, StatementSync>();

  constructor(readonly database: DatabaseSync) {}

  get limits(): Limits {
    return this.#rows<Limits>('SELECT keep_ms AS keepMs, bytes_max AS bytesMax FROM limits')[0] ?? DEFAULT_LIMITS;
  }

  append(task: TaskOrigin, { firstMs, lastMs, data }: Block, cursor: Cursor): void {
    inTransaction(this.database, () => {
      const key = this.#number(
        'INSERT INTO tasks VALUES (NULL, ?, ?, ?) ON CONFLICT DO UPDATE SET cursor = excluded.cursor RETURNING key',
        [task.id, task.name, JSON.stringify(cursor)],
      );
      const row = [this.#keyOf(task), key, firstMs, lastMs, zstdCompressSync(data, PACKING)];
      this.#rows('INSERT INTO blocks VALUES (NULL, ?, ?, ?, ?, ?)', row);
      this.#evict();
    });
  }

  addGap(replica: Replica, gap: Gap): void {
    this.#putGap(this.#keyOf(replica), gap);
  }

  noteDamage(nowMs: number): void {
    this.#putGap(ALL_REPLICAS, { fromMs: 0, toMs: nowMs, reason: DAMAGED });
  }

  extent(taskId: string): Extent | undefined {
    const [row] = this.#rows<{ firstMs: number; cursor: string }>(
      'SELECT cursor, (SELECT min(first_ms) FROM blocks WHERE task = key) AS firstMs FROM tasks WHERE id = ?',
      [taskId],
    );
    return row && { firstMs: row.firstMs, cursor: JSON.parse(row.cursor) as Cursor };
  }

  contents(scope: LogScope, taskIds: readonly string[]): Contents {
    return {
      replicas: this.#replicas().filter((replica) => isInScope(scope, replica)),
      extents: new Map(taskIds.map((id) => [id, this.extent(id)])),
      lastBlock: this.#number('SELECT max(id) FROM blocks'),
    };
  }

  scan(scan: Scan): Scanned {
    const blocks: Scanned['blocks'][number][] = [];
    let count = 0;
    let bytes = 0;
    for (const row of this.#blocksOf(scan)) {
      const { id, firstMs, taskId, name } = row;
      if (count++ === BATCH_BLOCKS || bytes >= BLOCK_BYTES) return { blocks, next: { id, firstMs } };
      const data = filtered(this.#unpacked(scan.replica, row), scan);
      if (data === undefined) continue;
      blocks.push({ taskId, name, data });
      bytes += data.length;
    }
    return { blocks, next: undefined };
  }

  gaps(replica: number, { sinceMs, untilMs }: LineFilter): Gap[] {
    return this.#rows(
      `SELECT reason, min(from_ms) AS fromMs, max(to_ms) AS toMs FROM gaps
       WHERE replica IN (?, ${ALL_REPLICAS}) AND to_ms > ? AND from_ms <= ? GROUP BY reason`,
      [replica, sinceMs, untilMs],
    );
  }

  removeStack(stack: string): void {
    for (const replica of this.#replicas()) if (replica.stack === stack) this.#deleteBefore(replica.key, Infinity);
    this.database.exec('PRAGMA wal_checkpoint(TRUNCATE)');
  }

  trim(nowMs: number, { keepMs, bytesMax } = this.limits): void {
    this.#rows('UPDATE limits SET keep_ms = ?, bytes_max = ?', [keepMs, bytesMax]);
    this.database.exec(LAST_TRIM);
    this.#rows('REPLACE INTO last_trim VALUES (0, ?)', [nowMs]);
    for (const { key } of [{ key: ALL_REPLICAS }, ...this.#replicas()]) this.#deleteBefore(key, nowMs - keepMs);
    while (!inTransaction(this.database, () => this.#evict()));
  }

  trimmedMs(): number | undefined {
    const exists = this.#rows("SELECT 1 FROM sqlite_schema WHERE name = 'last_trim'").length > 0;
    return exists ? this.#rows<{ atMs: number }>('SELECT at_ms AS atMs FROM last_trim')[0]?.atMs : undefined;
  }

  #blocksOf({ replica, lastBlock, sinceMs, untilMs, from, isBackward = false }: Scan): Iterable<BlockRow> {
    const earliestMs = sinceMs - BLOCK_SPAN_MS;
    const fromMs = from?.firstMs;
    const range = isBackward ? [earliestMs, fromMs ?? untilMs] : [fromMs ?? earliestMs, untilMs];
    const [order, isPassed] = isBackward ? ['DESC', '>'] : ['ASC', '<'];
    const rows: Iterable<unknown> = this.#prepared(
      `SELECT b.id, first_ms AS firstMs, last_ms AS lastMs, data, t.id AS taskId, name
       FROM blocks b INDEXED BY blocks_by_replica JOIN tasks t ON t.key = task
       WHERE replica = ? AND first_ms BETWEEN ? AND ? AND last_ms >= ? AND b.id <= ?
         AND NOT (first_ms = ? AND b.id ${isPassed} ?)
       ORDER BY first_ms ${order}, b.id ${order}`,
    ).iterate(replica, ...range, sinceMs, lastBlock, fromMs ?? -1, from?.id ?? 0);
    return rows as Iterable<BlockRow>;
  }

  /** SQLite does not notice damage within a value, but zstd has a checksum. */
  #unpacked(replica: number, { firstMs, lastMs, data }: Block): Uint8Array {
    try {
      return zstdDecompressSync(data, data.length > 2_000 ? UNPACKING : {});
    } catch {
      this.#putGap(replica, { fromMs: firstMs, toMs: lastMs, reason: DAMAGED });
      return new Uint8Array();
    }
  }

  /** The largest service loses its oldest blocks. Returns false if more must go. */
  #evict(): boolean {
    const pagesMax = this.limits.bytesMax / this.#number('PRAGMA page_size');
    for (let count = 0; count < BATCH_BLOCKS; count++) {
      if (this.#number('PRAGMA page_count') - this.#number('PRAGMA freelist_count') <= pagesMax) return true;
      const [oldest] = this.#rows<{ replica: number; toMs: number }>(
        `DELETE FROM blocks WHERE id = (
           SELECT id FROM blocks WHERE id IN (
             SELECT (SELECT id FROM blocks WHERE replica = key ORDER BY first_ms LIMIT 1) FROM replicas
             WHERE service = (SELECT service FROM replicas GROUP BY service ORDER BY sum(bytes) DESC LIMIT 1)
           ) ORDER BY first_ms LIMIT 1
         ) RETURNING replica, last_ms AS toMs`,
      );
      if (oldest === undefined) return true;
      this.#rows('DELETE FROM gaps WHERE replica = ? AND to_ms < ?', [oldest.replica, oldest.toMs]);
      this.#putGap(oldest.replica, { fromMs: 0, toMs: oldest.toMs, reason: EVICTED });
    }
    return false;
  }

  #deleteBefore(replica: number, endMs: number): void {
    const some = `SELECT id FROM blocks WHERE replica = ? AND first_ms < ? AND last_ms < ? LIMIT ${BATCH_BLOCKS}`;
    while (this.#rows(`DELETE FROM blocks WHERE id IN (${some}) RETURNING id`, [replica, endMs, endMs]).length > 0);
    this.#rows('DELETE FROM gaps WHERE replica = ? AND to_ms < ?', [replica, endMs]);
    const isEmpty = 'bytes = 0 AND NOT EXISTS (SELECT 1 FROM gaps WHERE replica = key)';
    this.#rows(`DELETE FROM replicas WHERE key = ? AND ${isEmpty}`, [replica]);
  }

  #putGap(replica: number, { reason, fromMs, toMs }: Gap): void {
    const sql = 'INSERT INTO gaps VALUES (?, ?, ?, ?) ON CONFLICT DO UPDATE SET to_ms = max(to_ms, excluded.to_ms)';
    this.#rows(sql, [replica, reason, fromMs, toMs]);
  }

  #replicas(): Contents['replicas'] {
    return this.#rows('SELECT key, stack, service, slot FROM replicas');
  }

  #keyOf({ stack, service, slot }: Replica): number {
    return this.#number(
      'INSERT INTO replicas (stack, service, slot) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET bytes = bytes RETURNING key',
      [stack, service, slot],
    );
  }

  #number(sql: string, values?: readonly SQLInputValue[]): number {
    return Number(Object.values(this.#rows<object>(sql, values)[0] ?? {})[0]);
  }

  #rows<Row>(sql: string, values: readonly SQLInputValue[] = []): Row[] {
    return this.#prepared(sql).all(...values) as Row[];
  }

  #prepared(sql: string): StatementSync {
    const statement = this.#statements.get(sql) ?? this.database.prepare(sql);
    this.#statements.set(sql, statement);
    return statement;
  }
}

import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite';

import type { HistoryRecord } from '../../api/index.js';
import { Code, errorText, SwarmError, type Clock } from '../../base/index.js';
import type { FileDamage, HistoryFile } from '../../features/history/manager/index.js';
import { inTransaction, isDamage, openSqliteFile, setAside } from './sqlite-file.js';

const FORMAT = {
  version: 1,
  schema: `
    CREATE TABLE records (
      position INTEGER PRIMARY KEY, series TEXT NOT NULL, key TEXT NOT NULL, subject TEXT NOT NULL,
      end_ms REAL NOT NULL, version REAL NOT NULL, value BLOB NOT NULL, UNIQUE (series, key)
    ) STRICT;
    CREATE INDEX by_end ON records (series, end_ms, key);
    CREATE TABLE notes (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT, WITHOUT ROWID`,
};

const SELECT = 'SELECT position, series, key, subject, end_ms AS endMs, version, value FROM records';
const PUT = `INSERT INTO records VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT (series, key) DO UPDATE
  SET position = excluded.position, end_ms = excluded.end_ms, version = excluded.version, value = excluded.value
  WHERE excluded.version > version`;
const DELETE = 'DELETE FROM records WHERE position IN (SELECT position FROM records WHERE series = ? AND';

/** If no subject has more of a full series, the oldest records of all subjects go. */
const FLOOD_SHARE = 0.002;

type Row = Omit<HistoryRecord, '$typeName'> & { readonly position: number };

/** Is opened at its first use, and again after it was closed or could not be opened. Each call blocks its thread. */
export class SqliteHistoryFile implements HistoryFile {
  #damage: FileDamage | undefined;
  #database: DatabaseSync | undefined;
  readonly #statements = new Map<string, StatementSync>();

  constructor(
    private readonly path: string,
    private readonly clock: Pick<Clock, 'nowMs'>,
  ) {}

  async damage(): Promise<FileDamage | undefined> {
    return this.#damage;
  }

  async put(records: readonly HistoryRecord[]): Promise<void> {
    this.#use((database) =>
      inTransaction(database, () => {
        // With the time in them, positions are not used again after a power cut has lost the last ones.
        let position = Math.max(this.#lastPosition(), Math.floor(this.clock.nowMs()) * 1_000);
        for (const { series, key, subject, endMs, version, value } of records)
          this.#run(PUT, ++position, series, key, subject, endMs, version, value);
      }),
    );
  }

  async withPrefixes(series: string, prefixes: readonly string[], limit: number): Promise<HistoryRecord[][]> {
    const sql = `${SELECT} WHERE series = ? AND key BETWEEN ? AND ? ORDER BY key DESC LIMIT ?`;
    return this.#use(() =>
      prefixes.map((prefix) => this.#run<Row>(sql, series, prefix, `${prefix}\u{10ffff}`, limit).map(recordOf)),
    );
  }

  async after(
    series: string,
    { endMs, key }: Pick<HistoryRecord, 'endMs' | 'key'>,
    limit: number,
  ): Promise<readonly HistoryRecord[]> {
    const sql = `${SELECT} WHERE series = ? AND (end_ms, key) > (?, ?) ORDER BY end_ms, key LIMIT ?`;
    return this.#use(() => this.#run<Row>(sql, series, endMs, key, limit)).map(recordOf);
  }

  async changes(known: number, limit: number): ReturnType<HistoryFile['changes']> {
    return this.#use(() => {
      const start = known <= this.#lastPosition() ? known : 0;
      const rows = this.#run<Row>(`${SELECT} WHERE position > ? ORDER BY position LIMIT ?`, start, limit);
      return { records: rows.map(recordOf), position: rows.at(-1)?.position ?? start };
    });
  }

  async expire(series: string, beforeMs: number, limit: number): Promise<void> {
    this.#use(() => this.#run(`${DELETE} end_ms < ? LIMIT ?)`, series, beforeMs, limit));
  }

  async evict(series: string, recordsMax: number): Promise<boolean> {
    return this.#use(() => {
      const counted = 'count(*) AS count FROM records WHERE series = ?';
      const excess = (this.#run<{ count: number }>(`SELECT ${counted}`, series)[0]?.count ?? 0) - recordsMax;
      if (excess <= 0) return false;
      const largest = `SELECT subject, ${counted} GROUP BY subject ORDER BY count DESC, min(end_ms) LIMIT 1`;
      const { subject = '', count = 0 } = this.#run<{ subject: string; count: number }>(largest, series)[0] ?? {};
      const isFlood = count > FLOOD_SHARE * recordsMax;
      const limit = isFlood ? Math.min(excess, Math.ceil(count / 2)) : excess;
      this.#run(
        `${DELETE} subject = coalesce(?, subject) ORDER BY end_ms LIMIT ?)`,
        series,
        isFlood ? subject : null,
        limit,
      );
      return limit < excess;
    });
  }

  async note(name: string): Promise<string | undefined> {
    return this.#use(() => this.#run<{ value: string }>('SELECT value FROM notes WHERE name = ?', name))[0]?.value;
  }

  async setNote(name: string, value: string): Promise<void> {
    this.#use(() => this.#run('REPLACE INTO notes VALUES (?, ?)', name, value));
  }

  async close(): Promise<void> {
    this.#close();
  }

  #close(): void {
    this.#statements.clear();
    this.#database?.close();
    this.#database = undefined;
  }

  #lastPosition(): number {
    return this.#run<{ last: number | null }>('SELECT max(position) AS last FROM records')[0]?.last ?? 0;
  }

  #run<T>(sql: string, ...values: SQLInputValue[]): T[] {
    const statement = this.#statements.get(sql) ?? this.#open().prepare(sql);
    this.#statements.set(sql, statement);
    return statement.all(...values) as T[];
  }

  #use<T>(work: (database: DatabaseSync) => T): T {
    try {
      return this.#replacingDamage(work);
    } catch (error) {
      throw new SwarmError(Code.FAILED_PRECONDITION, `cannot use ${this.path}: ${errorText(error)}`, { cause: error });
    }
  }

  #replacingDamage<T>(work: (database: DatabaseSync) => T): T {
    try {
      return work(this.#open());
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.#close();
      this.#noteDamage(setAside(this.path), errorText(error));
      return work(this.#open());
    }
  }

  #open(): DatabaseSync {
    this.#database ??= openSqliteFile(this.path, FORMAT, (asidePath, reason) => this.#noteDamage(asidePath, reason));
    return this.#database;
  }

  #noteDamage(asidePath: string, reason: string): void {
    this.#damage = { asidePath, reason, atMs: this.clock.nowMs() };
  }
}

/** Without `create`, for which the file's thread would load the descriptors of all messages. */
function recordOf({ series, key, subject, endMs, version, value }: Row): HistoryRecord {
  return { $typeName: 'swarmkit.v1.HistoryRecord', series, key, subject, endMs, version, value };
}

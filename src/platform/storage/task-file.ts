import { closeSync, existsSync, openSync } from 'node:fs';
import { DatabaseSync, type StatementSync } from 'node:sqlite';

import { Code, SwarmError, errorText } from '../../base/index.js';
import { inTransaction, isDamage, isFullDisk } from './sqlite-file.js';

/** Version of the tables. Newer versions are refused, because their contents may have another meaning. */
const FORMAT_VERSION = 1;

const SCHEMA = `CREATE TABLE IF NOT EXISTS tasks
  (id TEXT PRIMARY KEY, data BLOB NOT NULL, status BLOB, assigned INTEGER NOT NULL) WITHOUT ROWID`;

const STATEMENTS: Readonly<Record<RowWrite['kind'], string>> = {
  task: `INSERT INTO tasks (id, data, assigned) VALUES (:id, :data, 1)
    ON CONFLICT (id) DO UPDATE SET data = excluded.data, assigned = 1`,
  status: 'UPDATE tasks SET status = :data WHERE id = :id',
  unassign: 'UPDATE tasks SET assigned = 0 WHERE id = :id',
  delete: 'DELETE FROM tasks WHERE id = :id',
};

/** A task and its status, both encoded. */
export interface TaskRow {
  readonly id: string;
  readonly data: Uint8Array;
  readonly status: Uint8Array | null;
  readonly assigned: number;
}

/** A change of one row. `data` is the encoded task or status. */
export type RowWrite =
  | { readonly kind: 'task' | 'status'; readonly id: string; readonly data: Uint8Array }
  | { readonly kind: 'unassign' | 'delete'; readonly id: string };

/** The rows of the agent's database. */
export interface TaskFile {
  /** Creates the file if there is none. Throws FailedPrecondition for a newer format, and DataLoss for a damaged file. */
  check(): Promise<void>;
  /** Sorted by id. */
  rows(): Promise<readonly TaskRow[]>;
  /** Writes all changes or none. */
  write(writes: readonly RowWrite[]): Promise<void>;
  close(): Promise<void>;
}

/**
 * One SQLite file (mode 0600), which is opened at its first use, and again after it was closed. Each call blocks its
 * thread. A write is one transaction in the write-ahead log. A killed process loses nothing. A power failure may lose
 * the last moments, but it ends the tasks too; the file stays intact in any case.
 */
export class SqliteTaskFile implements TaskFile {
  #database: DatabaseSync | undefined;
  readonly #statements = new Map<RowWrite['kind'], StatementSync>();

  constructor(private readonly path: string) {}

  async check(): Promise<void> {
    try {
      const result = this.#open().prepare('PRAGMA quick_check(1)').get()?.['quick_check'];
      if (result !== 'ok') throw damaged(this.path, String(result));
    } catch (error) {
      throw openError(this.path, error);
    }
  }

  async rows(): Promise<readonly TaskRow[]> {
    try {
      const rows: unknown = this.#open().prepare('SELECT id, data, status, assigned FROM tasks ORDER BY id').all();
      return rows as readonly TaskRow[];
    } catch (error) {
      throw openError(this.path, error);
    }
  }

  async write(writes: readonly RowWrite[]): Promise<void> {
    try {
      inTransaction(this.#open(), () => {
        for (const { kind, ...values } of writes) this.#statement(kind).run(values);
      });
    } catch (error) {
      const code = isFullDisk(error) ? Code.RESOURCE_EXHAUSTED : Code.INTERNAL;
      throw new SwarmError(code, `cannot write the task database ${this.path}: ${errorText(error)}`, { cause: error });
    }
  }

  async close(): Promise<void> {
    this.#statements.clear();
    this.#database?.close();
    this.#database = undefined;
  }

  #statement(kind: RowWrite['kind']): StatementSync {
    const statement = this.#statements.get(kind) ?? this.#open().prepare(STATEMENTS[kind]);
    this.#statements.set(kind, statement);
    return statement;
  }

  #open(): DatabaseSync {
    if (this.#database !== undefined) return this.#database;
    // SQLite copies the mode of this file to its other files.
    if (!existsSync(this.path)) closeSync(openSync(this.path, 'a', 0o600));
    const database = new DatabaseSync(this.path);
    try {
      this.#prepare(database);
    } catch (error) {
      database.close();
      throw error;
    }
    this.#database = database;
    return database;
  }

  #prepare(database: DatabaseSync): void {
    const version = Number(database.prepare('PRAGMA user_version').get()?.['user_version'] ?? 0);
    if (version > FORMAT_VERSION) {
      throw new SwarmError(
        Code.FAILED_PRECONDITION,
        `the task database ${this.path} has format ${version}, this program knows up to ${FORMAT_VERSION}: ` +
          'start it with the newer program that wrote it',
      );
    }
    database.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; ${SCHEMA}`);
    if (version !== FORMAT_VERSION) database.exec(`PRAGMA user_version = ${FORMAT_VERSION}`);
  }
}

/** The error for a database that cannot be opened. Only a damaged file may be moved away. */
export function openError(path: string, error: unknown): SwarmError {
  if (error instanceof SwarmError) return error;
  if (isDamage(error)) return damaged(path, errorText(error), error);
  return isFullDisk(error)
    ? new SwarmError(
        Code.RESOURCE_EXHAUSTED,
        `cannot open the task database ${path}: the disk is full; free some space there`,
        { cause: error },
      )
    : new SwarmError(Code.INTERNAL, `cannot open the task database ${path}: ${errorText(error)}`, { cause: error });
}

export function damaged(path: string, what: string, cause?: unknown): SwarmError {
  return new SwarmError(
    Code.DATA_LOSS,
    `the task database ${path} is damaged (${what}): move it away, the managers assign the tasks of this node again`,
    { cause },
  );
}

import { closeSync, openSync } from 'node:fs';
import { DatabaseSync, type StatementSync } from 'node:sqlite';

import { storedForm, type AgentDatabase, type DatabaseWrite, type StoredTask } from '../../agent/index.js';
import { fromBinary, toBinary, TaskSchema, TaskStatusSchema } from '../../api/index.js';
import { Code, SwarmError, errorText, NEVER, Pace, type Clock } from '../../base/index.js';
import { SystemClock } from '../clock.js';
import { inTransaction, isDamage, isFullDisk } from './sqlite-file.js';

/** Version of the tables. Newer versions are refused, because their contents may have another meaning. */
const FORMAT_VERSION = 1;

/**
 * The agent's database in one SQLite file (mode 0600). A commit is one transaction in the write-ahead log. A killed
 * process loses nothing. A power failure may lose the last moments, but it ends the tasks too; the file stays intact in
 * any case.
 */
export class SqliteAgentDatabase implements AgentDatabase {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #database: DatabaseSync;
  readonly #statements: Readonly<Record<DatabaseWrite['kind'], StatementSync>>;

  /** Opens or creates the file. Throws FailedPrecondition for a newer format, DataLoss for a damaged file. */
  constructor(path: string, clock: Clock = new SystemClock()) {
    this.#path = path;
    this.#clock = clock;
    this.#database = this.#open();
    this.#statements = {
      task: this.#database.prepare(
        'INSERT INTO tasks (id, data, assigned) VALUES (?, ?, 1) ' +
          'ON CONFLICT (id) DO UPDATE SET data = excluded.data, assigned = 1',
      ),
      status: this.#database.prepare('UPDATE tasks SET status = ? WHERE id = ?'),
      unassign: this.#database.prepare('UPDATE tasks SET assigned = 0 WHERE id = ?'),
      delete: this.#database.prepare('DELETE FROM tasks WHERE id = ?'),
    };
  }

  async load(): Promise<readonly StoredTask[]> {
    const rows = this.#database.prepare('SELECT id, data, status, assigned FROM tasks ORDER BY id').all();
    const tasks: StoredTask[] = [];
    const pace = new Pace(this.#clock, NEVER);
    for (const row of rows) {
      if (pace.isDue()) await pace.rest();
      tasks.push(this.#decode(row));
    }
    return tasks;
  }

  async commit(writes: readonly DatabaseWrite[]): Promise<void> {
    try {
      inTransaction(this.#database, () => {
        for (const write of writes) this.#apply(write);
      });
    } catch (error) {
      const code = isFullDisk(error) ? Code.RESOURCE_EXHAUSTED : Code.INTERNAL;
      throw new SwarmError(code, `cannot write the task database ${this.#path}: ${errorText(error)}`, { cause: error });
    }
  }

  async close(): Promise<void> {
    if (this.#database.isOpen) this.#database.close();
  }

  #open(): DatabaseSync {
    let database: DatabaseSync | undefined;
    try {
      // SQLite copies the mode of this file to its other files.
      closeSync(openSync(this.#path, 'a', 0o600));
      database = new DatabaseSync(this.#path);
      this.#prepare(database);
      return database;
    } catch (error) {
      database?.close();
      throw openError(this.#path, error);
    }
  }

  #prepare(database: DatabaseSync): void {
    const version = Number(database.prepare('PRAGMA user_version').get()?.['user_version'] ?? 0);
    if (version > FORMAT_VERSION) {
      throw new SwarmError(
        Code.FAILED_PRECONDITION,
        `the task database ${this.#path} has format ${version}, this program knows up to ${FORMAT_VERSION}: ` +
          'start it with the newer program that wrote it',
      );
    }
    database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL');
    database.exec(
      'CREATE TABLE IF NOT EXISTS tasks ' +
        '(id TEXT PRIMARY KEY, data BLOB NOT NULL, status BLOB, assigned INTEGER NOT NULL) WITHOUT ROWID; ' +
        `PRAGMA user_version = ${FORMAT_VERSION}`,
    );
    const check = database.prepare('PRAGMA quick_check(1)').get()?.['quick_check'];
    if (check !== 'ok') throw damaged(this.#path, String(check));
  }

  #decode(row: Record<string, unknown>): StoredTask {
    const { id, data, status, assigned } = row;
    try {
      return {
        task: fromBinary(TaskSchema, data as Uint8Array),
        status: status === null ? undefined : fromBinary(TaskStatusSchema, status as Uint8Array),
        assigned: assigned !== 0,
      };
    } catch (error) {
      throw damaged(this.#path, `task ${String(id)}: ${errorText(error)}`, error);
    }
  }

  #apply(write: DatabaseWrite): void {
    const statement = this.#statements[write.kind];
    switch (write.kind) {
      case 'task':
        statement.run(write.task.id, toBinary(TaskSchema, storedForm(write.task)));
        return;
      case 'status':
        statement.run(toBinary(TaskStatusSchema, write.status), write.taskId);
        return;
      case 'unassign':
      case 'delete':
        statement.run(write.taskId);
    }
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

function damaged(path: string, what: string, cause?: unknown): SwarmError {
  return new SwarmError(
    Code.DATA_LOSS,
    `the task database ${path} is damaged (${what}): move it away, the managers assign the tasks of this node again`,
    { cause },
  );
}

import { closeSync, existsSync, openSync, renameSync, rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';

import { Code, SwarmError, errorText } from '../../base/index.js';

/** SQLite's codes for a full disk. The second is for the file with the index of the write-ahead log. */
const FULL: readonly unknown[] = [13, 4874];
/** SQLite's codes for a damaged file, a damaged index, and a file that is no database. */
const DAMAGED: readonly unknown[] = [11, 779, 26];

export interface SqliteFormat {
  readonly version: number;
  /** Creates the tables and indexes of a new file. */
  readonly schema: string;
}

/**
 * Opens or creates a file (mode 0600) that a node can do without. A damaged one is set aside, and an empty one takes its
 * place. A killed process loses no commit; a power failure may lose the last ones. Deleting rows shrinks the file.
 *
 * Opening does not read the whole file, so a later statement can find damage too: see `isDamage` and `setAside`. Throws
 * FailedPrecondition for a newer format, which stays as it is, and passes on other errors, such as that of a full disk.
 */
export function openSqliteFile(
  path: string,
  format: SqliteFormat,
  onDamage: (asidePath: string, reason: string) => void,
): DatabaseSync {
  try {
    return open(path, format);
  } catch (error) {
    // With an exclusive lock, SQLite needs no file for the index of its write-ahead log, and so can still read.
    if (isFullDisk(error)) return open(path, format, 'EXCLUSIVE');
    if (!isDamage(error)) throw error;
    onDamage(setAside(path), errorText(error));
    return open(path, format);
  }
}

/** Renames a closed file to `PATH.damaged`, which it returns. An earlier file of that name is replaced. */
export function setAside(path: string): string {
  const asidePath = `${path}.damaged`;
  for (const suffix of ['-wal', '-shm']) rmSync(path + suffix, { force: true });
  renameSync(path, asidePath);
  return asidePath;
}

export function isDamage(error: unknown): boolean {
  return DAMAGED.includes(sqliteCode(error));
}

export function isFullDisk(error: unknown): boolean {
  return FULL.includes(sqliteCode(error));
}

export function inTransaction<T>(database: DatabaseSync, work: () => T): T {
  database.exec('BEGIN');
  try {
    const result = work();
    database.exec('COMMIT');
    return result;
  } catch (error) {
    if (database.isTransaction) database.exec('ROLLBACK');
    throw error;
  }
}

function open(path: string, { version, schema }: SqliteFormat, lockingMode = 'NORMAL'): DatabaseSync {
  // SQLite copies the mode of this file to its other files.
  if (!existsSync(path)) closeSync(openSync(path, 'a', 0o600));
  const database = new DatabaseSync(path);
  try {
    database.exec(`PRAGMA locking_mode = ${lockingMode}`);
    const found = Number(database.prepare('PRAGMA user_version').get()?.['user_version']);
    if (found > version) {
      throw new SwarmError(
        Code.FAILED_PRECONDITION,
        `${path} has format ${found}, and this program knows up to ${version}: upgrade this node, or delete the file`,
      );
    }
    if (found === 0) database.exec('PRAGMA auto_vacuum = FULL');
    database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL');
    if (found === 0) inTransaction(database, () => database.exec(`${schema}; PRAGMA user_version = ${version}`));
    return database;
  } catch (error) {
    database.close();
    throw error;
  }
}

function sqliteCode(error: unknown): unknown {
  return (error as { readonly errcode?: unknown }).errcode;
}

import { readFileSync, writeFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { Code, SwarmError, type DiskLock } from '../../base/index.js';

const LOCK_FILE = 'lock';
const HOLDER_FILE = 'lock.holder';

/** Source: sqlite3.h. */
const SQLITE_BUSY = 5;

/**
 * Locks a directory for this process, through an exclusive lock on an empty SQLite file in it.
 *
 * Node has no flock, and this is a kernel lock (fcntl on the file). It ends with the process in every case, so there
 * are no stale locks and no process ids to check. It also works between containers that share the directory, unlike a
 * pid file or an abstract socket. SQLite keeps the lock even if the same process opens the file twice. The file stays
 * empty; the holder's process id is stored beside it.
 */
export function lockDirectory(path: string): DiskLock {
  const database = new DatabaseSync(`${path}/${LOCK_FILE}`);
  try {
    // A journal on the disk would need free space, which a manager makes only once it has the lock.
    database.exec('PRAGMA busy_timeout = 0; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE');
  } catch (error) {
    database.close();
    if ((error as { errcode?: number }).errcode !== SQLITE_BUSY) throw error;
    throw new SwarmError(
      Code.FAILED_PRECONDITION,
      `${path} is in use by another process${holderText(path)}: stop it first, or choose another directory`,
      { details: { path } },
    );
  }
  try {
    writeFileSync(`${path}/${HOLDER_FILE}`, `${process.pid}\n`, { mode: 0o600 });
  } catch {
    // The disk is full. The lock holds without the name of its holder.
  }
  return {
    release: () => {
      if (database.isOpen) database.close();
      return Promise.resolve();
    },
  };
}

/**
 * Whether another process holds a lock on the file. Works for any file, because SQLite locks before it reads. Writes
 * nothing.
 */
export function isFileLocked(path: string): boolean {
  const database = new DatabaseSync(path, { readOnly: true });
  try {
    database.exec('PRAGMA busy_timeout = 0; PRAGMA schema_version');
    return false;
  } catch (error) {
    return (error as { errcode?: number }).errcode === SQLITE_BUSY;
  } finally {
    database.close();
  }
}

/** The id of the process that has locked the directory last. */
export function lockHolder(path: string): number | undefined {
  try {
    const text = readFileSync(`${path}/${HOLDER_FILE}`, 'utf8').trim();
    return /^[1-9]\d*$/.test(text) ? Number(text) : undefined;
  } catch {
    return undefined;
  }
}

function holderText(path: string): string {
  const pid = lockHolder(path);
  return pid === undefined ? '' : ` (process ${pid})`;
}

import type { OpenFolder } from './open-folder.js';

const SUFFIXES = ['-wal', '-journal'];

/** Whether SQLite has changed the database with this name without changing its file. */
export async function hasPendingJournal(parent: OpenFolder, name: string): Promise<boolean> {
  for (const suffix of SUFFIXES) {
    // The name with the suffix may be too long.
    const journal = await parent.stat(name + suffix).catch(() => undefined);
    if (journal?.isFile() === true && journal.size > 0) return true;
  }
  return false;
}

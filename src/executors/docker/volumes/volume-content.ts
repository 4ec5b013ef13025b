import { constants, type Dirent } from 'node:fs';
import { lstat, open, opendir, stat } from 'node:fs/promises';

import { VolumeContent } from '../../../api/index.js';

/** The most entries that are examined. The search is breadth-first, because databases are usually near the top. */
const ENTRIES_MAX = { volume: 10_000, directory: 1_000 };

/** A database begins with this text, and consists of whole pages. */
const SQLITE = { header: 'SQLite format 3\0', pageBytesMin: 512 };

const UPLOADS = /(^|[-_.])(uploads|attachments)$/i;

/** Directories of installed packages, whose sample databases need no backup. */
const SKIPPED = new Set(['node_modules', 'site-packages', 'vendor', '.git', '.cache']);

/**
 * Searches a volume that is in use for files that need a backup. It follows no links, and skips what it cannot read.
 * @param stateDir that of swarmd. It is skipped too, because closing a database there would release swarmd's locks.
 */
export async function classifyFiles(
  { name, root }: { readonly name: string; readonly root: string },
  stateDir: string,
  signal: AbortSignal,
): Promise<VolumeContent> {
  const state = await identityOf(stateDir);
  const directories = [{ path: root, holdsUploads: UPLOADS.test(name) }];
  let content = VolumeContent.OTHER;
  let count = 0;
  for (const { path, holdsUploads } of directories) {
    if ((await identityOf(path)) === state) continue;
    for (const entry of await firstEntries(path).catch(() => [])) {
      signal.throwIfAborted();
      if (++count > ENTRIES_MAX.volume) return content;
      const inner = `${path}/${entry.name}`;
      if (entry.isDirectory() && !SKIPPED.has(entry.name)) {
        directories.push({ path: inner, holdsUploads: holdsUploads || UPLOADS.test(entry.name) });
      }
      if (!entry.isFile()) continue;
      if (await isSqlite(inner).catch(() => false)) return VolumeContent.SQLITE;
      if (holdsUploads && !entry.name.startsWith('.')) content = VolumeContent.UPLOADS;
    }
  }
  return content;
}

function identityOf(path: string): Promise<string> {
  return stat(path).then(
    ({ dev, ino }) => `${dev} ${ino}`,
    () => '',
  );
}

async function firstEntries(path: string): Promise<readonly Dirent[]> {
  const entries: Dirent[] = [];
  for await (const entry of await opendir(path)) if (entries.push(entry) === ENTRIES_MAX.directory) break;
  return entries;
}

async function isSqlite(path: string): Promise<boolean> {
  const { size } = await lstat(path);
  if (size === 0 || size % SQLITE.pageBytesMin !== 0) return false;
  await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  const { buffer } = await file.read(Buffer.alloc(SQLITE.header.length), 0, SQLITE.header.length, 0);
  return buffer.toString('latin1') === SQLITE.header;
}

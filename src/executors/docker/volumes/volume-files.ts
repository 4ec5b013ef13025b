import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { lstat, opendir } from 'node:fs/promises';
import { getSystemErrorMessage } from 'node:util';

import type { Measurement } from '../../../agent/exec/index.js';
import { Code, errorText, isSwarmError, SwarmError } from '../../../base/index.js';
import { dataBytesOf, isOnReliableFileSystem, SECTOR_BYTES } from '../../../platform/changed-files/holes.js';
import { shownPath } from '../../../platform/changed-files/paths.js';
import { OpenFolder, unlessMissing } from '../../../platform/project-folders/open-folder.js';
import { sentPathsIn } from '../../../platform/project-folders/sent-paths.js';

/** Files that are looked at together. More would keep other users of the thread pool waiting. */
const BATCH_FILES = 32;

/** Names of a directory that are sorted at once. A larger directory is read once more for each such part. */
const NAMES_MAX = 100_000;

/** The unit in which the usual file systems give out space. */
const BLOCK_BYTES = 4_096;

/** Names need not be UTF-8, so paths in this file have one character for each byte. Those also sort as bytes do. */
const RAW = 'latin1';

export interface VolumeFile {
  /** From the root of the volume, such as `/base/table`. */
  readonly path: string;
  readonly stats: Stats;
}

export interface WalkOptions {
  /** Whether containers may change the files meanwhile. If so, those that vanish are no error, and any order will do. */
  readonly isInUse: boolean;
  readonly namesMax?: number;
}

/**
 * Everything below a directory but sockets, in the order of an engine's archive. Follows no links. Throws DataLoss,
 * with the path, for what it cannot read.
 */
export function walkFiles(root: string, options: WalkOptions, signal: AbortSignal): AsyncGenerator<VolumeFile, void> {
  const { isInUse, namesMax = NAMES_MAX } = options;
  const onDisk = (path: string): Buffer => Buffer.concat([Buffer.from(root), Buffer.from(path, RAW)]);
  const fail = (path: string, cause: unknown): undefined => {
    signal.throwIfAborted();
    if (isSwarmError(cause)) throw cause;
    const { code, errno } = cause as NodeJS.ErrnoException;
    if (isInUse && (code === 'ENOENT' || code === 'ENOTDIR')) return undefined;
    const reason = errno === undefined ? errorText(cause) : getSystemErrorMessage(errno);
    throw new SwarmError(Code.DATA_LOSS, `cannot read ${shownPath(decoded(path))}: ${reason}`, { cause });
  };
  const statOf = async (path: string) => ({
    path,
    stats: await lstat(onDisk(path)).catch((error) => fail(path, error)),
  });
  async function* below(directory: string): AsyncGenerator<VolumeFile, void> {
    const list = () => namesIn(onDisk(directory), signal);
    try {
      for await (const names of batches(isInUse ? list() : sorted(list, namesMax))) {
        for (const { path, stats } of await Promise.all(names.map((name) => statOf(`${directory}/${name}`)))) {
          if (stats === undefined || stats.isSocket()) continue;
          yield { path: decoded(path), stats };
          if (stats.isDirectory()) yield* below(path);
        }
      }
    } catch (error) {
      fail(directory, error);
    }
  }
  return below('');
}

export async function measureFiles(
  root: string,
  signal: AbortSignal,
): Promise<Pick<Measurement, 'sizes' | 'unreadable'>> {
  let size = 0;
  let used = 0;
  let copy = 0;
  let holes = 0;
  let inodes = 0;
  try {
    for await (const { stats } of walkFiles(root, { isInUse: true }, signal)) {
      // Each hard link counts for a share of its file, so that no list of inodes has to be kept.
      const share = stats.isDirectory() ? 1 : 1 / Math.max(1, stats.nlink);
      const usedBytes = stats.blocks * SECTOR_BYTES;
      if (stats.isFile()) size += share * stats.size;
      if (stats.isFile()) holes += share * (stats.size - dataBytesOf(stats));
      used += share * usedBytes;
      copy += share * (stats.isFile() ? Math.ceil(stats.size / BLOCK_BYTES) * BLOCK_BYTES : usedBytes);
      inodes += share;
    }
  } catch (error) {
    if (!isSwarmError(error, Code.DATA_LOSS)) throw error;
    return { unreadable: error.message };
  }
  // Sparse files can claim more bytes than the numbers of a report hold.
  const whole = (sum: number): number => Math.min(Math.round(sum), Number.MAX_SAFE_INTEGER);
  // On other file systems, a file may take less than its size because it is compressed.
  const holeBytes = holes > 0 && isOnReliableFileSystem(root) ? whole(holes) : 0;
  return {
    sizes: { sizeBytes: whole(size), usedBytes: whole(used), copyBytes: whole(copy), holeBytes, inodes: whole(inodes) },
  };
}

/**
 * A digest of the names, sizes and times of all files; undefined if one cannot be listed. Times are only compared for
 * equality, so a clock that is set back hides no write.
 */
export async function fingerprintFiles(root: string, signal: AbortSignal): Promise<string | undefined> {
  const hash = createHash('sha256');
  try {
    for await (const { path, stats } of walkFiles(root, { isInUse: false }, signal))
      hash.update(JSON.stringify([path, stats.size, stats.mtimeMs, stats.ctimeMs]));
  } catch (error) {
    if (isSwarmError(error, Code.DATA_LOSS)) return undefined;
    throw error;
  }
  return hash.digest('hex');
}

/**
 * Whether a service has written or added a file after that time; undefined if one cannot be listed. A new owner does
 * not count, because many images run `chown -R` at every start. Nor does a lock file that has come and gone.
 */
export async function hasNewerFile(root: string, sinceMs: number, signal: AbortSignal): Promise<boolean | undefined> {
  await using folder = await OpenFolder.at(root).catch(unlessMissing);
  if (folder === undefined) return undefined;
  const isSent = await sentPathsIn(folder);
  try {
    for await (const { path, stats } of walkFiles(root, { isInUse: true }, signal)) {
      // Programs can set `mtime` to any time, but not the other two.
      const isNewer = stats.ctimeMs > sinceMs && Math.max(stats.mtimeMs, stats.birthtimeMs) > sinceMs;
      if (stats.isFile() && isNewer && !(await isSent(path.slice(1)))) return true;
    }
  } catch (error) {
    if (isSwarmError(error, Code.DATA_LOSS)) return undefined;
    throw error;
  }
  return false;
}

function decoded(path: string): string {
  return Buffer.from(path, RAW).toString();
}

async function* namesIn(directory: Buffer, signal: AbortSignal): AsyncGenerator<string, void> {
  // As bytes, because Node.js looks a name up if the file system does not tell its type.
  const options = { encoding: 'buffer' as BufferEncoding, bufferSize: 256 };
  for await (const { name } of await opendir(directory, options)) {
    signal.throwIfAborted();
    yield Buffer.from(name).toString(RAW);
  }
}

/** Holds at most twice `namesMax` names. */
async function* sorted(list: () => AsyncIterable<string>, namesMax: number): AsyncGenerator<string, void> {
  for (let after = ''; ; ) {
    let names: string[] = [];
    let last: string | undefined;
    for await (const name of list()) {
      if (name <= after || (last !== undefined && name > last) || names.push(name) < 2 * namesMax) continue;
      names = names.sort().slice(0, namesMax);
      last = names.at(-1);
    }
    yield* names.sort();
    if (last === undefined) return;
    after = last;
  }
}

async function* batches(names: AsyncIterable<string>): AsyncGenerator<readonly string[], void> {
  let batch: string[] = [];
  for await (const name of names) {
    if (batch.push(name) < BATCH_FILES) continue;
    yield batch;
    batch = [];
  }
  yield batch;
}

import { Code } from './code.js';
import { isSwarmError } from './swarm-error.js';

export interface DiskEntry {
  readonly name: string;
  readonly kind: 'file' | 'directory' | 'other';
}

/**
 * An open file. Writes are ordered; they survive a crash only once {@link sync} has resolved. After a failed write or
 * sync the state of the unsynced part is unknown: the owner must stop using the file.
 */
export interface DiskFile {
  /** Present length in bytes. */
  size(): Promise<number>;
  /** Up to `length` bytes from `position`; shorter only at the end of the file. */
  read(position: number, length: number): Promise<Uint8Array>;
  /** Writes all chunks one after the other from `position`, and then this many zeros as room for later writes. */
  write(position: number, chunks: readonly Uint8Array[], zeroBytes?: number): Promise<void>;
  truncate(length: number): Promise<void>;
  /** Makes what was written durable (fdatasync). */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** A lock on a directory; released when the process dies. */
export interface DiskLock {
  release(): Promise<void>;
}

/** Files are always opened for both reading and writing. */
export interface OpenOptions {
  /** Creates a missing file with `mode`. */
  readonly create: boolean;
  readonly mode: number;
  /** Each write is durable when it resolves, without {@link DiskFile.sync}: one disk operation instead of two. */
  readonly writeThrough?: boolean;
}

/**
 * The only access to files. Paths are absolute, separated by `/`. Missing files fail with NotFound, a full disk with
 * ResourceExhausted, missing rights with PermissionDenied, the rest with Internal.
 */
export interface Disk {
  readFile(path: string): Promise<Uint8Array>;
  /** Replaces the whole file durably. After a crash it has either the old or the new content. */
  writeFileAtomic(path: string, data: Uint8Array, mode: number): Promise<void>;
  open(path: string, options: OpenOptions): Promise<DiskFile>;
  exists(path: string): Promise<boolean>;
  /** Entries sorted by name. */
  list(path: string): Promise<readonly DiskEntry[]>;
  /** Creates the directory and its parents; no error if it exists. Not durable: see {@link makeDurableDirectory}. */
  makeDirectory(path: string, mode: number): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Removes a file, or a directory with its content; no error if it does not exist. */
  remove(path: string): Promise<void>;
  /** Makes created, renamed and removed names in this directory durable. */
  syncDirectory(path: string): Promise<void>;
  /** Locks the directory for this process, or fails with FailedPrecondition naming the holder. */
  lock(path: string): Promise<DiskLock>;
  /** Free bytes for this user on the file system of `path`. */
  freeBytes(path: string): Promise<bigint>;
  /** Frees the space of a range in a file, which then reads as zeros. Not every system can do that. */
  punchHole(path: string, position: number, length: number): Promise<void>;
}

/** Creates the directory and its parents so that they survive a crash. */
export async function makeDurableDirectory(disk: Disk, path: string, mode: number): Promise<void> {
  const parent = path.slice(0, path.lastIndexOf('/')) || '/';
  const isThere = await disk.exists(path);
  if (!isThere) {
    if (parent !== '/') await makeDurableDirectory(disk, parent, mode);
    await disk.makeDirectory(path, mode);
  }
  try {
    // Also for an existing directory: its creator may have been killed before it was durable.
    await disk.syncDirectory(parent);
  } catch (error) {
    // A parent that belongs to another user may refuse access.
    if (!isThere || !isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
  }
}

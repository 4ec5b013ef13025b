import { execFile } from 'node:child_process';
import { constants, writev } from 'node:fs';
import { access, type FileHandle, open, readdir, readFile, rename, rm, statfs } from 'node:fs/promises';
import { getSystemErrorMessage, promisify } from 'node:util';
import {
  Code,
  TransientSet,
  type Disk,
  type DiskEntry,
  type DiskFile,
  type DiskLock,
  type OpenOptions,
  SwarmError,
} from '../../base/index.js';
import { lockDirectory } from './disk-lock.js';
import { makeDirectories } from './make-directory.js';

/** Suffix of the temporary file that an atomic write renames at the end. */
const REPLACEMENT_SUFFIX = '.tmp';

/**
 * Zeros are written in pieces of this size. Linux caches a file in pieces as large as its writes, and charges each later
 * write with the whole piece. After one write of a mebibyte, a log would seem to write thirty times what it does.
 */
const ZEROS = new Uint8Array(8_192);

const CODES: Readonly<Record<string, Code>> = {
  ENOENT: Code.NOT_FOUND,
  ENOSPC: Code.RESOURCE_EXHAUSTED,
  EDQUOT: Code.RESOURCE_EXHAUSTED,
  EACCES: Code.PERMISSION_DENIED,
  EPERM: Code.PERMISSION_DENIED,
  EROFS: Code.PERMISSION_DENIED,
};

export class NodeDisk implements Disk {
  async readFile(path: string): Promise<Uint8Array> {
    const { buffer, byteOffset, length } = await attempt('read', path, () => readFile(path));
    return new Uint8Array(buffer, byteOffset, length);
  }

  async writeFileAtomic(path: string, data: Uint8Array, mode: number): Promise<void> {
    const replacement = `${path}${REPLACEMENT_SUFFIX}`;
    await attempt('write', path, async () => {
      await rm(replacement, { force: true });
      const handle = await open(replacement, 'wx', mode);
      try {
        await handle.writeFile(data);
        await handle.sync();
      } finally {
        await handle.close();
      }
      await rename(replacement, path);
    });
    await this.syncDirectory(parentOf(path));
  }

  async open(path: string, options: OpenOptions): Promise<DiskFile> {
    const { create, writeThrough = false } = options;
    const flags = constants.O_RDWR | (create ? constants.O_CREAT : 0) | (writeThrough ? constants.O_DSYNC : 0);
    const handle = await attempt('open', path, () => open(path, flags, options.mode));
    try {
      return new NodeFile(path, handle, writeThrough ? await attempt('open', path, () => open(path, 'r+')) : handle);
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  async exists(path: string): Promise<boolean> {
    try {
      await attempt('look for', path, () => access(path));
      return true;
    } catch (error) {
      if (error instanceof SwarmError && error.code === Code.NOT_FOUND) return false;
      throw error;
    }
  }

  async list(path: string): Promise<readonly DiskEntry[]> {
    const entries = await attempt('list', path, () => readdir(path, { withFileTypes: true }));
    return entries
      .map((entry): DiskEntry => {
        if (entry.isFile()) return { name: entry.name, kind: 'file' };
        return { name: entry.name, kind: entry.isDirectory() ? 'directory' : 'other' };
      })
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async makeDirectory(path: string, mode: number): Promise<void> {
    await attempt('make directory', path, () => makeDirectories(path, mode));
  }

  async rename(from: string, to: string): Promise<void> {
    await attempt('rename', from, () => rename(from, to));
  }

  async remove(path: string): Promise<void> {
    await attempt('remove', path, () => rm(path, { recursive: true, force: true }));
  }

  async syncDirectory(path: string): Promise<void> {
    await attempt('sync directory', path, async () => {
      const handle = await open(path, constants.O_RDONLY | constants.O_DIRECTORY);
      try {
        await handle.sync();
      } finally {
        await handle.close();
      }
    });
  }

  async lock(path: string): Promise<DiskLock> {
    return attempt('lock', path, async () => {
      await access(path, constants.W_OK);
      return lockDirectory(path);
    });
  }

  async freeBytes(path: string): Promise<bigint> {
    const { bavail, bsize } = await attempt('get the status of', path, () => statfs(path, { bigint: true }));
    return bavail * bsize;
  }

  /** Node.js lacks the system call, so this runs the program of util-linux. */
  async punchHole(path: string, position: number, length: number): Promise<void> {
    const words = ['--punch-hole', '--offset', String(position), '--length', String(length), path];
    await attempt('run fallocate on', path, () => promisify(execFile)('fallocate', words));
  }
}

class NodeFile implements DiskFile {
  /** Writes in progress. The handle does not know them, and must not be closed before they end. */
  readonly #writes = new TransientSet<Promise<void>>();

  constructor(
    readonly path: string,
    readonly handle: FileHandle,
    /** The same file without write-through, for many writes that need only one sync. */
    private readonly buffered: FileHandle,
  ) {}

  async size(): Promise<number> {
    return attempt('get the status of', this.path, async () => (await this.handle.stat()).size);
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    return attempt('read', this.path, async () => {
      const buffer = new Uint8Array(length);
      let filled = 0;
      while (filled < length) {
        const { bytesRead } = await this.handle.read(buffer, filled, length - filled, position + filled);
        if (bytesRead === 0) break;
        filled += bytesRead;
      }
      return buffer.subarray(0, filled);
    });
  }

  /** With callbacks: the handle's own method costs several times as much, and every change of the swarm waits here. */
  write(position: number, chunks: readonly Uint8Array[], zeroBytes = 0): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#writes.add(promise);
    const end = (error: unknown): void => {
      this.#writes.delete(promise);
      if (error === null) resolve();
      else reject(failure('write', this.path, error));
    };
    if (zeroBytes === 0) writeAll(this.handle, position, chunks, end);
    else this.#writeWithZeros(position, chunks, zeroBytes).then(() => end(null), end);
    return promise;
  }

  async #writeWithZeros(position: number, chunks: readonly Uint8Array[], zeroBytes: number): Promise<void> {
    const write = (at: number, parts: readonly Uint8Array[]): Promise<unknown> =>
      new Promise((resolve) => writeAll(this.buffered, at, parts, resolve));
    // The chunks go first and alone, so that a disk that stalls does not take all threads of Node's pool.
    const error = await write(position, chunks);
    if (error !== null) throw error;
    const start = chunks.reduce((at, chunk) => at + chunk.length, position);
    const writes: Promise<unknown>[] = [];
    for (let at = start; at < start + zeroBytes; at += ZEROS.length - (at % ZEROS.length)) {
      const length = Math.min(ZEROS.length - (at % ZEROS.length), start + zeroBytes - at);
      writes.push(write(at, [ZEROS.subarray(0, length)]));
    }
    const errors = (await Promise.all(writes)).filter((one) => one !== null);
    if (errors.length > 0) throw errors[0];
    if (this.buffered !== this.handle) await this.buffered.datasync();
  }

  async truncate(length: number): Promise<void> {
    await attempt('truncate', this.path, () => this.handle.truncate(length));
  }

  async sync(): Promise<void> {
    await attempt('sync', this.path, () => this.handle.datasync());
  }

  async close(): Promise<void> {
    while (this.#writes.size > 0) await Promise.allSettled(this.#writes);
    await attempt('close', this.path, () => Promise.all([this.handle.close(), this.buffered.close()]));
  }
}

/** Calls `end` with null, or with the error. */
function writeAll(handle: FileHandle, at: number, chunks: readonly Uint8Array[], end: (error: unknown) => void): void {
  const length = chunks.reduce((total, chunk) => total + chunk.length, 0);
  if (length === 0) return end(null);
  try {
    writev(handle.fd, chunks, at, (error, written) => {
      if (error !== null || written === length) end(error);
      else writeAll(handle, at + written, withoutFirstBytes(chunks, written), end);
    });
  } catch (error) {
    end(error);
  }
}

/** The rest after a partial write. */
function withoutFirstBytes(chunks: readonly Uint8Array[], count: number): Uint8Array[] {
  const rest: Uint8Array[] = [];
  let skip = count;
  for (const chunk of chunks) {
    if (skip >= chunk.length) skip -= chunk.length;
    else {
      rest.push(skip === 0 ? chunk : chunk.subarray(skip));
      skip = 0;
    }
  }
  return rest;
}

async function attempt<T>(verb: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw failure(verb, path, error);
  }
}

function failure(verb: string, path: string, error: unknown): SwarmError {
  if (error instanceof SwarmError) return error;
  const { code: reason = '', errno, message } = error as NodeJS.ErrnoException;
  const text = `could not ${verb} ${path}: ${errno === undefined ? message : getSystemErrorMessage(errno)}`;
  return new SwarmError(CODES[reason] ?? Code.INTERNAL, text, { details: { path, reason }, cause: error });
}

function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/')));
}

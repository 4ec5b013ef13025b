import { setImmediate as pause } from 'node:timers/promises';

import { Code, SwarmError, type Disk, type DiskFile } from '../../src/base/index.js';

/** Number of bytes kept of each file. A member reads them at its start. */
const KEPT_BYTES = 64 * 1024;

interface Held {
  size: number;
  readonly head: Uint8Array;
}

/**
 * A disk that completes all writes at once. It counts the bytes but stores almost nothing, so that the log is measured
 * without a real disk.
 */
export class DiscardingDisk implements Disk {
  /** Bytes written to the log, including preallocated zeros. */
  logBytes = 0;
  /** Bytes written to snapshots. */
  snapshotBytes = 0;
  readonly #files = new Map<string, Held>();

  readFile(path: string): Promise<Uint8Array> {
    return Promise.reject(notKept(path));
  }

  async writeFileAtomic(path: string, data: Uint8Array): Promise<void> {
    this.#files.delete(path);
    this.#write(path, 0, [data]);
  }

  async open(path: string): Promise<DiskFile> {
    this.#file(path);
    return {
      size: async () => this.#file(path).size,
      read: async (position, length) => {
        const { size, head } = this.#file(path);
        const end = Math.min(position + length, size);
        if (end > KEPT_BYTES && position < size) throw notKept(path);
        return head.slice(position, Math.max(position, end));
      },
      write: async (position, chunks, zeroBytes = 0) => {
        this.#write(path, position, zeroBytes === 0 ? chunks : [...chunks, new Uint8Array(zeroBytes)]);
        // Like a real disk, let the event loop run in between.
        await pause();
      },
      truncate: async (length) => {
        this.#file(path).size = length;
      },
      sync: async () => undefined,
      close: async () => undefined,
    };
  }

  async exists(path: string): Promise<boolean> {
    return this.#files.has(path);
  }

  async list(path: string): Promise<readonly { readonly name: string; readonly kind: 'file' }[]> {
    const below = [...this.#files.keys()].filter((each) => each.startsWith(`${path}/`));
    const names = below.map((each) => each.slice(path.length + 1)).filter((name) => !name.includes('/'));
    return names.sort().map((name) => ({ name, kind: 'file' }));
  }

  async makeDirectory(): Promise<void> {
    // Directories need no data.
  }

  async rename(from: string, to: string): Promise<void> {
    this.#files.set(to, this.#file(from));
    this.#files.delete(from);
  }

  async remove(path: string): Promise<void> {
    this.#files.delete(path);
  }

  async syncDirectory(): Promise<void> {
    // Nothing to do, as nothing is stored.
  }

  async lock(): Promise<{ release(): Promise<void> }> {
    return { release: async () => undefined };
  }

  async punchHole(): Promise<void> {}

  async freeBytes(): Promise<bigint> {
    return 2n ** 40n;
  }

  #file(path: string): Held {
    let file = this.#files.get(path);
    if (file === undefined) {
      file = { size: 0, head: new Uint8Array(KEPT_BYTES) };
      this.#files.set(path, file);
    }
    return file;
  }

  #write(path: string, position: number, chunks: readonly Uint8Array[]): void {
    const file = this.#file(path);
    let at = position;
    for (const chunk of chunks) {
      if (at < KEPT_BYTES) file.head.set(chunk.subarray(0, KEPT_BYTES - at), at);
      at += chunk.length;
    }
    file.size = Math.max(file.size, at);
    if (path.includes('/snap/')) this.snapshotBytes += at - position;
    else this.logBytes += at - position;
  }
}

function notKept(path: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, `${path} is not kept`);
}

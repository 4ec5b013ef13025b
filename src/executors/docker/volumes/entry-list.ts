import { mkdir, open, unlink, type FileHandle } from 'node:fs/promises';
import { dirname } from 'node:path';

import type { ArchiveEntry } from './archive-entries.js';

/** Entries that are in memory at once. Each takes some 200 bytes on the disk. */
const BLOCK_ENTRIES = 4_096;

/** The entries of an archive, to be read again in their order. A long list is kept in an unlinked file. */
export class EntryList {
  #block: ArchiveEntry[] = [];
  readonly #blockBytes: number[] = [];
  #file: Promise<FileHandle> | undefined;

  constructor(private readonly path: string) {}

  async add(entry: ArchiveEntry): Promise<void> {
    if (this.#block.push(entry) < BLOCK_ENTRIES) return;
    const block = Buffer.from(JSON.stringify(this.#block));
    this.#block = [];
    this.#blockBytes.push(block.length);
    await (await (this.#file ??= this.#create())).appendFile(block);
  }

  async *read(): AsyncGenerator<ArchiveEntry, void> {
    let position = 0;
    for (const length of this.#blockBytes) {
      const block = Buffer.alloc(length);
      await (await this.#file)?.read(block, 0, length, position);
      position += length;
      yield* JSON.parse(block.toString()) as readonly ArchiveEntry[];
    }
    yield* this.#block;
  }

  /** Never throws. */
  async close(): Promise<void> {
    await this.#file?.then((file) => file.close()).catch(() => undefined);
  }

  async #create(): Promise<FileHandle> {
    await mkdir(dirname(this.path), { recursive: true, mode: 0o700 });
    const file = await open(this.path, 'w+', 0o600);
    // The open file is unlinked at once, so that a crash leaves nothing behind.
    await unlink(this.path);
    return file;
  }
}

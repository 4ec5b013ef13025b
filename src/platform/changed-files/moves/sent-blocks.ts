import { createSecretKey, randomBytes } from 'node:crypto';
import type { Stats } from 'node:fs';

import { RAW, readFully, type Descriptor } from '../descriptors.js';
import { checksumOf, DATA_BYTES_MAX } from './changes.js';

/** With smaller blocks, starting a checksum would cost more than computing it. */
const BLOCK_BYTES = 32 * 1024;
const CHECKSUM_BYTES = 8;
const SECTOR_BYTES = 512;

const ZEROS = Buffer.alloc(BLOCK_BYTES);

/** What the receiver has of a file. */
export interface SentBlocks {
  readonly size: number;
  /** Each string has those of the blocks in `DATA_BYTES_MAX`. Strings take the least memory. */
  readonly checksums: readonly string[];
}

export const NO_BLOCKS: SentBlocks = { size: 0, checksums: [] };

interface BlockOutput {
  write(position: number, data: Buffer): void;
  onRead(bytes: number): void;
}

/** Finds the blocks of a file that differ from those that were sent. */
export class BlockComparer {
  readonly #key = createSecretKey(randomBytes(16));
  readonly #buffer = Buffer.alloc(DATA_BYTES_MAX);
  readonly #checksums = Buffer.alloc((DATA_BYTES_MAX / BLOCK_BYTES) * CHECKSUM_BYTES);

  /** Returns what the receiver has after these writes, once it has set the size. */
  sendChanged({ fd }: Descriptor, stats: Stats, sent: SentBlocks, output: BlockOutput): SentBlocks {
    const checksums: string[] = [];
    // Zeros that a database has allocated on purpose must not become holes.
    const holesFrom = stats.blocks * SECTOR_BYTES < stats.size ? sent.size : Infinity;
    let size = 0;
    for (let length = DATA_BYTES_MAX; length === DATA_BYTES_MAX && size < stats.size; size += length) {
      length = readFully(fd, this.#buffer.subarray(0, Math.min(DATA_BYTES_MAX, stats.size - size)), size);
      const known = sent.checksums[checksums.length] ?? '';
      checksums.push(this.#sendPart(this.#buffer.subarray(0, length), size, { known, holesFrom }, output));
      output.onRead(length);
    }
    // An array that has grown keeps spare capacity.
    return { size, checksums: checksums.slice() };
  }

  #sendPart(
    data: Buffer,
    position: number,
    { known, holesFrom }: { readonly known: string; readonly holesFrom: number },
    output: BlockOutput,
  ): string {
    let [unsent, at] = [0, 0];
    const sendUpTo = (end: number): void => {
      if (end > unsent) output.write(position + unsent, data.subarray(unsent, end));
    };
    for (let start = 0; start < data.length; start += BLOCK_BYTES, at += CHECKSUM_BYTES) {
      const block = data.subarray(start, start + BLOCK_BYTES);
      const checksum = checksumOf(block, this.#key).toString(RAW, 0, CHECKSUM_BYTES);
      this.#checksums.write(checksum, at, RAW);
      const isHole = position + start >= holesFrom && block.compare(ZEROS, 0, block.length) === 0;
      if (!isHole && !known.startsWith(checksum, at)) continue;
      sendUpTo(start);
      unsent = start + block.length;
    }
    sendUpTo(data.length);
    return this.#checksums.toString(RAW, 0, at);
  }
}

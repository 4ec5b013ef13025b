import { createSecretKey, type KeyObject } from 'node:crypto';
import type { Stats } from 'node:fs';

import { RAW, readFully, type Descriptor } from '../descriptors.js';
import { dataBytesOf, dataRanges, mergeRanges, splitRanges, type Range } from '../holes.js';
import type { SystemCalls } from '../system-calls.js';
import { checksumOf, DATA_BYTES_MAX } from './changes.js';

/** With smaller blocks, starting a checksum would cost more than computing it. */
const BLOCK_BYTES = 32 * 1024;
const CHECKSUM_BYTES = 8;

/** In place of the checksum of a block in which the receiver has only zeros. */
const HOLE = '\0'.repeat(CHECKSUM_BYTES);

const ZEROS = Buffer.alloc(BLOCK_BYTES);

/** What the receiver has of a file. */
export interface SentBlocks {
  readonly size: number;
  /** Each string has those of the blocks in `DATA_BYTES_MAX`, and holes have none. Strings take the least memory. */
  readonly checksums: readonly string[];
}

export const NO_BLOCKS: SentBlocks = { size: 0, checksums: [] };

interface BlockOutput {
  write(position: number, data: Buffer): void;
  onRead(bytes: number): void;
}

/** Finds the blocks of a file that differ from those that were sent. */
export class BlockComparer {
  readonly #key: KeyObject;
  readonly #buffer = Buffer.alloc(DATA_BYTES_MAX);
  readonly #checksums = Buffer.alloc((DATA_BYTES_MAX / BLOCK_BYTES) * CHECKSUM_BYTES);

  constructor(
    private readonly system: SystemCalls,
    key: Buffer,
  ) {
    this.#key = createSecretKey(key);
  }

  /** Returns what the receiver has after these writes, once it has set the size. */
  sendChanged(file: Descriptor, stats: Stats, sent: SentBlocks, output: BlockOutput): SentBlocks {
    const { size } = stats;
    const checksums: string[] = [];
    // Zeros that a database has allocated on purpose must not become holes.
    const isSparse = dataBytesOf(stats) < size;
    const parts = groupRanges(dataRanges(this.system, file, stats), DATA_BYTES_MAX);
    // What was sent may have become a hole since.
    for (const index of new Set([...parts.keys(), ...Object.keys(sent.checksums).map(Number)])) {
      const position = index * DATA_BYTES_MAX;
      if (position >= size) continue;
      const ranges = (parts.get(index) ?? []).map(([start, end]): Range => [start - position, end - position]);
      const data = this.#buffer.subarray(0, Math.min(DATA_BYTES_MAX, size - position)).fill(0);
      let readBytes = 0;
      for (const [start, end] of ranges) readBytes += readFully(file.fd, data.subarray(start, end), position + start);
      const { current, changed } = this.#compare(data, ranges, sent.checksums[index] ?? '', isSparse);
      for (const [start, end] of changed) output.write(position + start, data.subarray(start, end));
      checksums[index] = current;
      output.onRead(readBytes);
    }
    // An array that has grown keeps spare capacity.
    return { size, checksums: isSparse ? checksums : checksums.slice() };
  }

  /** @param ranges where `data` has no holes. */
  #compare(data: Buffer, ranges: readonly Range[], known: string, isSparse: boolean) {
    const blocks = groupRanges(ranges, BLOCK_BYTES);
    const changed = new Array<Range>();
    let at = 0;
    for (let start = 0; start < data.length; start += BLOCK_BYTES, at += CHECKSUM_BYTES) {
      const block = data.subarray(start, start + BLOCK_BYTES);
      const filled = blocks.get(start / BLOCK_BYTES) ?? [];
      const isHole = filled.length === 0 || (isSparse && block.compare(ZEROS, 0, block.length) === 0);
      const checksum = isHole ? HOLE : checksumOf(block, this.#key).toString(RAW, 0, CHECKSUM_BYTES);
      const before = known.slice(at, at + CHECKSUM_BYTES) || HOLE;
      this.#checksums.write(checksum, at, RAW);
      if (checksum === before) continue;
      if (before === HOLE) changed.push(...filled);
      else changed.push([start, start + block.length]);
    }
    return { current: this.#checksums.toString(RAW, 0, at), changed: mergeRanges(changed) };
  }
}

/** By the number of the section of `bytes` in which they lie. */
function groupRanges(ranges: readonly Range[], bytes: number): ReadonlyMap<number, readonly Range[]> {
  return Map.groupBy(splitRanges(ranges, bytes), ([start]) => Math.floor(start / bytes));
}

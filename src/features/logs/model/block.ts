// A block is a sequence of one task's lines, and the unit in which they are compressed, stored and deleted.
// docs/internals/formats.md describes its bytes.

/** Offsets in the header of a line, which starts with the seconds of its time. */
const NANOS_OFFSET = 4;
const STREAM_OFFSET = 8;
const LENGTH_OFFSET = 9;
const HEADER_BYTES = 13;

const STDOUT = 1;
const STDERR = 2;

/** The longest line that is stored. Longer lines are cut. */
const LINE_BYTES_MAX = 64 * 1024;

/**
 * The size at which a block is full. Larger blocks are hardly faster to search, and each busy task holds one in memory.
 */
export const BLOCK_BYTES = 128 * 1024;

/**
 * The longest time that a block covers. So a search need not read blocks that begin more than this before `--since`.
 */
export const BLOCK_SPAN_MS = 3_600_000;

export interface BlockLine {
  readonly seconds: number;
  readonly nanos: number;
  /** Whether the line was written to standard error. */
  readonly isError: boolean;
  readonly data: Uint8Array;
}

/** Selects the lines between two times, both included, that contain a literal text. */
export interface LineFilter {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly text: string;
}

/** The line's time, in milliseconds since the epoch. */
export function timeOf({ seconds, nanos }: BlockLine): number {
  return seconds * 1000 + nanos / 1e6;
}

/** Whether a line with this time and text passes the filter. */
export function matches({ sinceMs, untilMs, text }: LineFilter, atMs: number, data: Uint8Array): boolean {
  return atMs >= sinceMs && atMs <= untilMs && (text === '' || bufferOf(data).includes(text));
}

/** Collects lines into a block. */
export class BlockWriter {
  /** The earliest and the latest time of its lines. */
  firstMs = Infinity;
  lastMs = -Infinity;
  bytes = 0;
  #buffer = Buffer.alloc(0);

  /**
   * The encoded block. It is a copy, because sending a view to the store's worker thread would copy the whole buffer.
   */
  get data(): Uint8Array {
    return new Uint8Array(this.#buffer.subarray(0, this.bytes));
  }

  /** Whether a line with this time still fits into the block, by both the block's size and its time span. */
  hasRoom(atMs: number): boolean {
    const spanMs = Math.max(this.lastMs, atMs) - Math.min(this.firstMs, atMs);
    return this.bytes < BLOCK_BYTES && spanMs <= BLOCK_SPAN_MS;
  }

  add(line: BlockLine): void {
    const data = line.data.length > LINE_BYTES_MAX ? line.data.subarray(0, LINE_BYTES_MAX) : line.data;
    const offset = this.bytes;
    this.bytes += HEADER_BYTES + data.length;
    if (this.bytes > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer], 2 * this.bytes);
    this.#buffer.writeUInt32BE(line.seconds >>> 0, offset);
    this.#buffer.writeUInt32BE(line.nanos, offset + NANOS_OFFSET);
    this.#buffer.writeUInt8(line.isError ? STDERR : STDOUT, offset + STREAM_OFFSET);
    this.#buffer.writeUInt32BE(data.length, offset + LENGTH_OFFSET);
    this.#buffer.set(data, offset + HEADER_BYTES);
    this.firstMs = Math.min(this.firstMs, timeOf(line));
    this.lastMs = Math.max(this.lastMs, timeOf(line));
  }
}

/** Decodes the lines of a block. */
export function linesIn(block: Uint8Array): BlockLine[] {
  const buffer = bufferOf(block);
  const lines: BlockLine[] = [];
  for (let offset = 0; offset < buffer.length; ) {
    const end = offset + HEADER_BYTES + buffer.readUInt32BE(offset + LENGTH_OFFSET);
    lines.push({
      seconds: buffer.readUInt32BE(offset),
      nanos: buffer.readUInt32BE(offset + NANOS_OFFSET),
      isError: buffer.readUInt8(offset + STREAM_OFFSET) === STDERR,
      data: buffer.subarray(offset + HEADER_BYTES, end),
    });
    offset = end;
  }
  return lines;
}

/** A block of the matching lines; undefined if there are none. */
export function filtered(block: Uint8Array, filter: LineFilter): Uint8Array | undefined {
  if (!bufferOf(block).includes(filter.text)) return undefined;
  const writer = new BlockWriter();
  for (const line of linesIn(block)) if (matches(filter, timeOf(line), line.data)) writer.add(line);
  return writer.bytes === 0 ? undefined : writer.data;
}

function bufferOf(data: Uint8Array): Buffer {
  return Buffer.isBuffer(data) ? data : Buffer.from(data.buffer, data.byteOffset, data.length);
}

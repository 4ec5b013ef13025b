// The lines of a block, as docs/internals/formats.md describes them.
const HEADER_BYTES = 13;
const [STDOUT, STDERR] = [1, 2];
const LINE_BYTES_MAX = 64 * 1024;

/** Larger blocks are hardly faster to search, and each busy task holds one in memory. */
export const BLOCK_BYTES = 128 * 1024;

/** No block covers more time, so a search knows how early the first one can begin. */
export const BLOCK_SPAN_MS = 3_600_000;

export interface BlockLine {
  readonly seconds: number;
  readonly nanos: number;
  readonly isError: boolean;
  readonly data: Uint8Array;
}

export interface LineFilter {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly text: string;
}

export function timeOf({ seconds, nanos }: BlockLine): number {
  return seconds * 1000 + nanos / 1e6;
}

export function matches({ sinceMs, untilMs, text }: LineFilter, atMs: number, data: Uint8Array): boolean {
  return atMs >= sinceMs && atMs <= untilMs && (text === '' || bufferOf(data).includes(text));
}

export class BlockWriter {
  firstMs = Infinity;
  lastMs = -Infinity;
  bytes = 0;
  #buffer = Buffer.alloc(0);

  /** A copy, because a view would take the whole buffer along to another thread. */
  get data(): Uint8Array {
    return new Uint8Array(this.#buffer.subarray(0, this.bytes));
  }

  hasRoom(atMs: number): boolean {
    return this.bytes < BLOCK_BYTES && Math.max(this.lastMs, atMs) - Math.min(this.firstMs, atMs) <= BLOCK_SPAN_MS;
  }

  add(line: BlockLine): void {
    const data = line.data.length > LINE_BYTES_MAX ? line.data.subarray(0, LINE_BYTES_MAX) : line.data;
    const at = this.bytes;
    this.bytes += HEADER_BYTES + data.length;
    if (this.bytes > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer], 2 * this.bytes);
    this.#buffer.writeUInt32BE(line.seconds >>> 0, at);
    this.#buffer.writeUInt32BE(line.nanos, at + 4);
    this.#buffer.writeUInt8(line.isError ? STDERR : STDOUT, at + 8);
    this.#buffer.writeUInt32BE(data.length, at + 9);
    this.#buffer.set(data, at + HEADER_BYTES);
    this.firstMs = Math.min(this.firstMs, timeOf(line));
    this.lastMs = Math.max(this.lastMs, timeOf(line));
  }
}

export function linesIn(block: Uint8Array): BlockLine[] {
  const buffer = bufferOf(block);
  const lines: BlockLine[] = [];
  for (let at = 0; at < buffer.length; ) {
    const end = at + HEADER_BYTES + buffer.readUInt32BE(at + 9);
    lines.push({
      seconds: buffer.readUInt32BE(at),
      nanos: buffer.readUInt32BE(at + 4),
      isError: buffer.readUInt8(at + 8) === STDERR,
      data: buffer.subarray(at + HEADER_BYTES, end),
    });
    at = end;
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

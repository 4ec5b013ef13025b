import { isUtf8 } from 'node:buffer';
import { appendFile, open, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';

import { LogStream } from '../../api/index.js';
import { isMissing } from './files.js';

/**
 * Size at which a log file is rotated, in bytes; two files are kept. Just after a rotation only one of them is full. It
 * must hold 20 MB of output, in which line ends and quotes take two characters each.
 */
const FILE_BYTES_MAX = 28 * 1024 * 1024;
/**
 * Maximum output in one stored record, in bytes. Short lines that arrive together share one record to save overhead.
 */
const RECORD_BYTES_MAX = 32 * 1024;
/** Bytes per read. */
const CHUNK_BYTES = 64 * 1024;
/** Reads that followers share: the newest lines, the end behind them, and the same of two stragglers. */
const SHARED_READS_MAX = 4;
const NEWLINE = 0x0a;

/** A line of a task's output. */
export interface LogRecord {
  readonly timeMs: number;
  readonly stream: LogStream;
  /** End of the line in the raw output. 0 without data: the raw output was emptied. */
  readonly rawEnd: number;
  readonly data: Uint8Array;
}

/** A position in a log. Generations count the files since this object was created; -1 is the file before. */
export interface LogCursor {
  readonly generation: number;
  readonly offset: number;
}

/** The next records after a position, and the position after them. No records at the end. */
interface LogPart {
  readonly records: readonly LogRecord[];
  readonly next: LogCursor;
}

/** One line, or several lines of one stream that were read together. */
interface StoredRecord {
  readonly t: number;
  readonly s: LogStream;
  readonly e: number;
  readonly l?: string;
  readonly b?: string;
}

/** The stored output of one task: JSON lines in at most two files. Allows one writer and any number of readers. */
export class TaskLog {
  #generation = 0;
  #size: number | undefined;
  readonly #listeners = new Set<() => void>();
  /** Reads since the last change, by position: a thousand followers cost the disk as much as one. */
  readonly #shared = new Map<string, Promise<LogPart>>();
  /** The last rotation. Until it has ended, a reader cannot tell the generation of the file that it has opened. */
  #rotation: Promise<void> | undefined;
  readonly #current: string;
  readonly #previous: string;

  constructor(
    dir: string,
    readonly fileBytesMax = FILE_BYTES_MAX,
  ) {
    this.#current = join(dir, 'log');
    this.#previous = join(dir, 'log.1');
  }

  /** The oldest stored position. */
  get start(): LogCursor {
    return { generation: this.#generation - 1, offset: 0 };
  }

  /** Calls the listener after every change, until disposed. */
  onChange(listener: () => void): Disposable {
    this.#listeners.add(listener);
    return {
      [Symbol.dispose]: () => {
        this.#listeners.delete(listener);
        if (this.#listeners.size === 0) this.#shared.clear();
      },
    };
  }

  /** Makes readers check for changes. */
  notify(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Adds records. Only one call may run at a time. */
  async append(records: readonly LogRecord[]): Promise<void> {
    if (records.length === 0) return;
    const text = joined(records).map(encodeRecord).join('');
    const length = Buffer.byteLength(text);
    this.#size ??= await sizeOf(this.#current);
    if (this.#size > 0 && this.#size + length > this.fileBytesMax) {
      const rotation = this.#rotate();
      this.#rotation = rotation.catch(() => undefined);
      await rotation;
    }
    await appendFile(this.#current, text, { mode: 0o600 });
    this.#size += length;
    this.#shared.clear();
    this.notify();
  }

  async #rotate(): Promise<void> {
    await rename(this.#current, this.#previous);
    this.#generation++;
    this.#size = 0;
  }

  /** The position after the newest record. */
  async end(): Promise<LogCursor> {
    return { generation: this.#generation, offset: this.#size ?? (await sizeOf(this.#current)) };
  }

  /**
   * The position this many bytes before the end, or the oldest one. It may be within a record, which {@link read} then
   * skips.
   */
  async beforeEnd(bytes: number): Promise<LogCursor> {
    const { generation, offset } = await this.end();
    if (offset >= bytes) return { generation, offset: offset - bytes };
    const older = (await sizeOf(this.#previous)) + offset - bytes;
    return older > 0 ? { generation: generation - 1, offset: older } : this.start;
  }

  /** Reads on from a position. Followers at the same position get the same records, so do not change them. */
  read(from: LogCursor): Promise<LogPart> {
    if (this.#listeners.size < 2) return this.#read(from);
    const key = `${from.generation}:${from.offset}`;
    const shared = this.#shared.get(key);
    if (shared !== undefined) return shared;
    const reading = this.#read(from);
    const [oldest] = this.#shared.keys();
    if (oldest !== undefined && this.#shared.size >= SHARED_READS_MAX) this.#shared.delete(oldest);
    this.#shared.set(key, reading);
    reading.catch(() => this.#shared.delete(key));
    return reading;
  }

  async #read(from: LogCursor): Promise<LogPart> {
    let cursor = from.generation < this.#generation - 1 ? this.start : from;
    for (;;) {
      const { generation } = cursor;
      const path = generation === this.#generation ? this.#current : this.#previous;
      const before = this.#generation;
      const chunk = await readChunk(path, cursor.offset);
      await this.#rotation;
      if (this.#generation !== before) {
        if (generation < this.#generation - 1) cursor = this.start;
        continue;
      }
      if (chunk.length > 0) {
        return { records: decodeRecords(chunk), next: { generation, offset: cursor.offset + chunk.length } };
      }
      if (generation >= this.#generation) return { records: [], next: cursor };
      cursor = { generation: generation + 1, offset: 0 };
    }
  }

  /** The end of each stream's last stored line in the raw output. */
  async rawPositions(): Promise<ReadonlyMap<LogStream, number>> {
    const positions = new Map<LogStream, number>();
    for (let cursor = this.start; ; ) {
      const { records, next } = await this.read(cursor);
      if (records.length === 0) return positions;
      for (const { stream, rawEnd } of records) positions.set(stream, rawEnd);
      cursor = next;
    }
  }

  async remove(): Promise<void> {
    await Promise.all([rm(this.#current, { force: true }), rm(this.#previous, { force: true })]);
    this.#size = undefined;
    this.#shared.clear();
  }
}

/** Joins lines into as few records as possible. */
function joined(records: readonly LogRecord[]): readonly LogRecord[] {
  const groups: { readonly lines: Uint8Array[]; last: LogRecord; bytes: number }[] = [];
  for (const record of records) {
    const group = groups.at(-1);
    const bytes = (group?.bytes ?? 0) + record.data.length;
    if (group !== undefined && bytes <= RECORD_BYTES_MAX && continues(group.last, record)) {
      group.lines.push(record.data);
      group.last = record;
      group.bytes = bytes;
    } else groups.push({ lines: [record.data], last: record, bytes: record.data.length });
  }
  return groups.map(({ lines, last }) => (lines.length === 1 ? last : { ...last, data: Buffer.concat(lines) }));
}

function continues(before: LogRecord, next: LogRecord): boolean {
  return (
    before.stream === next.stream &&
    before.timeMs === next.timeMs &&
    before.data.at(-1) === NEWLINE &&
    next.data.length > 0 &&
    before.rawEnd + next.data.length === next.rawEnd
  );
}

function encodeRecord({ timeMs, stream, rawEnd, data }: LogRecord): string {
  const buffer = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const text = isUtf8(buffer) ? { l: buffer.toString('utf8') } : { b: buffer.toString('base64') };
  return `${JSON.stringify({ t: timeMs, s: stream, e: rawEnd, ...text } satisfies StoredRecord)}\n`;
}

/** Skips invalid lines, which a power failure may leave. */
function decodeRecords(chunk: Buffer): readonly LogRecord[] {
  return chunk
    .toString('utf8')
    .split('\n')
    .flatMap((line) => {
      const stored = parse(line);
      if (stored === undefined) return [];
      return linesOf(stored);
    });
}

function linesOf({ t: timeMs, s, e, l = '', b }: StoredRecord): readonly LogRecord[] {
  const whole = b === undefined ? Buffer.from(l, 'utf8') : Buffer.from(b, 'base64');
  const stream = s === LogStream.STDERR ? LogStream.STDERR : LogStream.STDOUT;
  const begin = e - whole.length;
  const records: LogRecord[] = [];
  let at = 0;
  do {
    const newline = whole.indexOf(NEWLINE, at);
    const end = newline === -1 ? whole.length : newline + 1;
    records.push({ timeMs, stream, rawEnd: begin + end, data: whole.subarray(at, end) });
    at = end;
  } while (at < whole.length);
  return records;
}

function parse(line: string): StoredRecord | undefined {
  if (line === '') return undefined;
  try {
    return JSON.parse(line) as StoredRecord;
  } catch {
    return undefined;
  }
}

/** Reads whole lines from an offset, at least one if there is one. */
async function readChunk(path: string, offset: number): Promise<Buffer> {
  try {
    await using file = await open(path, 'r');
    for (let size = CHUNK_BYTES; ; size *= 2) {
      const { bytesRead, buffer } = await file.read(Buffer.allocUnsafe(size), 0, size, offset);
      const end = buffer.subarray(0, bytesRead).lastIndexOf(NEWLINE) + 1;
      if (end > 0 || bytesRead < size) return buffer.subarray(0, end);
    }
  } catch (error) {
    if (isMissing(error)) return Buffer.alloc(0);
    throw error;
  }
}

async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (isMissing(error)) return 0;
    throw error;
  }
}

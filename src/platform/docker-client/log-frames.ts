import { Code, SwarmError } from '../../base/index.js';

/** Header of each frame: stream, three zeros, length (big endian). Source: Docker Engine API, attach. */
const HEADER_BYTES = 8;
/** Maximum size of a frame. A log line has at most 16 KiB plus attributes, so a much longer frame is not a log. */
const FRAME_BYTES_MAX = 16 * 1024 * 1024;

/** A frame of multiplexed output. */
export interface Frame {
  readonly stream: 'stdout' | 'stderr';
  readonly data: Buffer;
}

/** The frames of a multiplexed stream. Throws when the engine sends an error in it. */
export async function* logFrames(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame, void, undefined> {
  let buffer: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    buffer = buffer.length === 0 ? chunk : Buffer.concat([buffer, chunk]);
    while (buffer.length >= HEADER_BYTES) {
      const length = buffer.readUInt32BE(4);
      if (length > FRAME_BYTES_MAX) throw new SwarmError(Code.DATA_LOSS, 'the log stream of the engine is malformed');
      if (buffer.length < HEADER_BYTES + length) break;
      const data = buffer.subarray(HEADER_BYTES, HEADER_BYTES + length);
      if (buffer[0] === 3) throw new SwarmError(Code.UNKNOWN, data.toString('utf8').trim());
      yield { stream: buffer[0] === 2 ? 'stderr' : 'stdout', data };
      buffer = buffer.subarray(HEADER_BYTES + length);
    }
  }
}

/**
 * Lines of a raw stream with their line ends, for containers with a terminal. The engine stores long lines in pieces,
 * and they are returned like that.
 */
export async function* rawLines(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame, void, undefined> {
  let buffer: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    buffer = Buffer.concat([buffer, chunk]);
    for (let end = entryEnd(buffer); end !== undefined; end = entryEnd(buffer)) {
      yield { stream: 'stdout', data: buffer.subarray(0, end) };
      buffer = buffer.subarray(end);
    }
  }
  if (buffer.length > 0) yield { stream: 'stdout', data: buffer };
}

/**
 * The engine splits longer lines into pieces of this size, each with a timestamp in front but no line end. Source:
 * Docker.
 */
const PIECE_BYTES = 16 * 1024;

/** Maximum length of a timestamp. */
const TIME_BYTES_MAX = 40;

/** The driver `json-file` stores each byte that is not valid UTF-8 as U+FFFD, which has three. */
const STORED_PIECE_BYTES_MAX = 3 * PIECE_BYTES;

/** The end of the first entry in the buffer; undefined until it is known. */
function entryEnd(buffer: Buffer): number | undefined {
  const lineEnd = buffer.indexOf(0x0a);
  const start = textStart(buffer);
  if ((lineEnd === -1 ? buffer.length : lineEnd) > start + PIECE_BYTES) {
    if (timeEnd(buffer, start + PIECE_BYTES) !== undefined) return start + PIECE_BYTES;
    // A piece that has grown ends where its timestamp and attributes are repeated.
    const nextPiece = buffer.indexOf(buffer.subarray(0, start), start + PIECE_BYTES);
    const isInLine = nextPiece !== -1 && (lineEnd === -1 || nextPiece < lineEnd);
    if (isInLine && nextPiece <= start + STORED_PIECE_BYTES_MAX) return nextPiece;
  }
  return lineEnd === -1 ? undefined : lineEnd + 1;
}

/** The start of the text after timestamp and attributes; infinite without a timestamp. */
function textStart(buffer: Buffer): number {
  const afterTime = timeEnd(buffer, 0);
  const afterAttributes = afterTime === undefined ? -1 : buffer.indexOf(SPACE, afterTime + 1);
  return afterAttributes === -1 ? Infinity : afterAttributes + 1;
}

function timeEnd(buffer: Buffer, start: number): number | undefined {
  const length = buffer.subarray(start, start + TIME_BYTES_MAX).indexOf(SPACE);
  const isTime = length !== -1 && parseTime(buffer.toString('latin1', start, start + length)) !== undefined;
  return isTime ? start + length : undefined;
}

/** A parsed log line: `time attributes text`, as requested by `timestamps` and `details`. */
export interface LogLine {
  /** Seconds since the epoch, then nanoseconds. */
  readonly seconds: bigint;
  readonly nanos: number;
  readonly attributes: readonly (readonly [string, string])[];
  readonly data: Buffer;
}

const SPACE = 0x20;

/** Parses a line. A line without a timestamp is returned whole, with time zero. */
export function parseLogLine(line: Buffer): LogLine {
  const afterTime = line.indexOf(SPACE);
  const time = parseTime(line.subarray(0, Math.max(0, afterTime)).toString('latin1'));
  if (time === undefined) return { seconds: 0n, nanos: 0, attributes: [], data: line };
  const afterAttributes = line.indexOf(SPACE, afterTime + 1);
  if (afterAttributes === -1) return { ...time, attributes: [], data: line.subarray(afterTime + 1) };
  const text = line.subarray(afterTime + 1, afterAttributes).toString('utf8');
  return { ...time, attributes: parseAttributes(text), data: line.subarray(afterAttributes + 1) };
}

function parseTime(text: string): Pick<LogLine, 'seconds' | 'nanos'> | undefined {
  const match = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text);
  if (match === null) return undefined;
  const [, time, fraction = '', zone] = match;
  return { seconds: BigInt(Date.parse(`${time}${zone}`)) / 1000n, nanos: Number(fraction.padEnd(9, '0')) };
}

function parseAttributes(text: string): readonly (readonly [string, string])[] {
  if (text === '') return [];
  return text.split(',').map((pair) => {
    const [key = '', value = ''] = pair.split('=', 2).map(decoded);
    return [key, value] as const;
  });
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '));
  } catch {
    return text;
  }
}

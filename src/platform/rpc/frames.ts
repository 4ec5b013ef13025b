import { Code, SwarmError } from '../../base/index.js';
import { messageTooLarge } from '../../rpc/index.js';

/** One byte for flags, then the length of the message. Source: the gRPC specification. */
const HEADER_BYTES = 5;

/** Smaller messages are sent together with their header. */
const COPIED_BYTES_MAX = 64 * 1024;

/**
 * Messages that fill less than this share of their network buffer are copied out of it. A message may live as long as a
 * stored object, and would keep the whole buffer in memory.
 */
const SLAB_SHARE_MIN = 0.5;

/** A message with its gRPC header. */
export function encodeFrame(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, HEADER_BYTES);
  return frame;
}

/** The same in parts, to be written in order. Avoids a copy of large messages. */
export function frameParts(message: Uint8Array): readonly Uint8Array[] {
  if (message.length < COPIED_BYTES_MAX) return [encodeFrame(message)];
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32BE(message.length, 1);
  return [header, message];
}

/** Splits a stream of bytes into messages. */
export class FrameDecoder {
  #chunks: Uint8Array[] = [];
  #buffered = 0;
  /** Length of the current message; undefined until its header has arrived. */
  #length: number | undefined;

  /** @param encoding the sender's `grpc-encoding`, for error texts. */
  constructor(
    readonly messageBytesMax: number,
    readonly encoding: string,
  ) {}

  /** Whether the input so far ends within a message. */
  get isInsideMessage(): boolean {
    return this.#buffered > 0 || this.#length !== undefined;
  }

  /** Adds bytes. Returns the messages that are now complete. */
  push(chunk: Uint8Array): Uint8Array[] {
    if (this.#isOneMessage(chunk)) return [detach(chunk.subarray(HEADER_BYTES))];
    this.#chunks.push(chunk);
    this.#buffered += chunk.length;
    const messages: Uint8Array[] = [];
    for (;;) {
      if (this.#length === undefined) {
        if (this.#buffered < HEADER_BYTES) return messages;
        this.#length = this.#readHeader(this.#take(HEADER_BYTES));
      }
      if (this.#buffered < this.#length) return messages;
      messages.push(detach(this.#take(this.#length)));
      this.#length = undefined;
    }
  }

  /** Whether the chunk is exactly one valid message, as nearly all small ones are. */
  #isOneMessage(chunk: Uint8Array): boolean {
    if (this.isInsideMessage || chunk.length < HEADER_BYTES || chunk[0] !== 0) return false;
    const length = lengthIn(chunk);
    return length === chunk.length - HEADER_BYTES && length <= this.messageBytesMax;
  }

  #readHeader(header: Uint8Array): number {
    const length = lengthIn(header);
    if (header[0] !== 0) throw this.#compressed();
    if (length > this.messageBytesMax) throw messageTooLarge(length, this.messageBytesMax);
    return length;
  }

  #compressed(): SwarmError {
    return this.encoding === '' || this.encoding === 'identity'
      ? new SwarmError(Code.INTERNAL, 'grpc: compressed flag set with identity or empty encoding')
      : unknownEncoding(this.encoding);
  }

  #take(length: number): Uint8Array {
    const first = this.#chunks[0];
    if (first === undefined || length === 0) return new Uint8Array(0);
    this.#buffered -= length;
    if (first.length > length) {
      this.#chunks[0] = first.subarray(length);
      return first.subarray(0, length);
    }
    if (first.length === length) {
      this.#chunks.shift();
      return first;
    }
    return this.#join(length);
  }

  #join(length: number): Uint8Array {
    const joined = new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
    let filled = 0;
    let used = 0;
    for (let chunk = this.#chunks[used]; chunk !== undefined && filled < length; chunk = this.#chunks[used]) {
      const part = chunk.subarray(0, length - filled);
      joined.set(part, filled);
      filled += part.length;
      if (part.length < chunk.length) this.#chunks[used] = chunk.subarray(part.length);
      else used++;
    }
    this.#chunks.splice(0, used);
    return joined;
  }
}

/** The error for compressed messages. SwarmKit does not use compression. */
export function unknownEncoding(encoding: string): SwarmError {
  return new SwarmError(
    Code.UNIMPLEMENTED,
    `grpc: Decompressor is not installed for grpc-encoding ${JSON.stringify(encoding)}`,
  );
}

/** The length of the message, from its header. */
function lengthIn(header: Uint8Array): number {
  let length = 0;
  for (let at = 1; at < HEADER_BYTES; at++) length = length * 256 + (header[at] ?? 0);
  return length;
}

function detach(message: Uint8Array): Uint8Array {
  const { buffer, byteOffset, length } = message;
  const view = new Uint8Array(buffer, byteOffset, length);
  return length < buffer.byteLength * SLAB_SHARE_MIN ? view.slice() : view;
}

import { Code, SwarmError } from '../../../../base/index.js';

/** Writes values in ZooKeeper's format: big-endian numbers, and texts and bytes with their length in front. */
export class RecordWriter {
  readonly #parts: Buffer[] = [];

  int(value: number): this {
    const part = Buffer.alloc(4);
    part.writeInt32BE(value);
    this.#parts.push(part);
    return this;
  }

  long(value: bigint): this {
    const part = Buffer.alloc(8);
    part.writeBigInt64BE(value);
    this.#parts.push(part);
    return this;
  }

  bool(value: boolean): this {
    this.#parts.push(Buffer.of(value ? 1 : 0));
    return this;
  }

  bytes(value: Uint8Array): this {
    this.int(value.length).#parts.push(Buffer.from(value));
    return this;
  }

  text(value: string): this {
    return this.bytes(Buffer.from(value));
  }

  /** Everything written so far, without a length in front. */
  finish(): Buffer {
    return Buffer.concat(this.#parts);
  }
}

/** Reads what {@link RecordWriter} writes. @throws SwarmError Unavailable if the record is too short. */
export class RecordReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  int(): number {
    return this.#bytes.readInt32BE(this.#take(4));
  }

  long(): bigint {
    return this.#bytes.readBigInt64BE(this.#take(8));
  }

  bool(): boolean {
    return this.#bytes[this.#take(1)] !== 0;
  }

  bytes(): Buffer {
    const length = this.int();
    // A length of -1 stands for no bytes.
    if (length < 0) return Buffer.alloc(0);
    const from = this.#take(length);
    return this.#bytes.subarray(from, from + length);
  }

  text(): string {
    return this.bytes().toString();
  }

  texts(): readonly string[] {
    const texts: string[] = [];
    for (let left = this.int(); left > 0; left--) texts.push(this.text());
    return texts;
  }

  #take(count: number): number {
    const from = this.#at;
    this.#at += count;
    if (this.#at > this.#bytes.length) throw new SwarmError(Code.UNAVAILABLE, 'zookeeper: an answer is cut short');
    return from;
  }
}

/** Maximum size of a frame; ZooKeeper itself allows one megabyte. */
const FRAME_BYTES_MAX = 16 * 2 ** 20;

/** Puts the length in front of a record. */
export function frame(record: Uint8Array): Buffer {
  return Buffer.concat([new RecordWriter().int(record.length).finish(), record]);
}

/** Splits a stream of bytes into records. @throws SwarmError Unavailable for an implausible length. */
export async function* frames(received: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void, undefined> {
  let chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of received) {
    chunks.push(chunk);
    length += chunk.length;
    while (length >= 4) {
      const start = chunks[0] as Uint8Array;
      const head = start.length >= 4 ? Buffer.from(start.subarray(0, 4)) : Buffer.concat(chunks).subarray(0, 4);
      const size = head.readInt32BE();
      if (size < 0 || size > FRAME_BYTES_MAX)
        throw new SwarmError(Code.UNAVAILABLE, 'the server does not speak the ZooKeeper protocol');
      if (length < 4 + size) break;
      const all = Buffer.concat(chunks);
      yield all.subarray(4, 4 + size);
      length -= 4 + size;
      chunks = [all.subarray(4 + size)];
    }
  }
}

// The stream of a round. Each frame has whole changes of one volume, compressed. A journal has the same form.
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';

import { CHANGE_BYTES_MAX, DATA_BYTES_MAX, encodeChange, type Change } from '../changes/changes.js';

/** The index of the volume, and the length of the rest. */
const HEAD_BYTES = 6;

/** In place of an index: the last frame. It says that the changes make one instant, and has the digest of each volume. */
export const COMMIT = 0xffff;

/** In place of an index: the target is to put the changes so far on its disk, and to say so. */
export const FLUSH = 0xfffe;

const FASTEST = { params: { [constants.ZSTD_c_compressionLevel]: 1 } };

/** Compression can make data slightly larger. */
const FRAME_BYTES_MAX = 2 * (DATA_BYTES_MAX + CHANGE_BYTES_MAX);

export interface Frame {
  readonly index: number;
  readonly body: Uint8Array;
}

export function encodeFrame({ index, body }: Frame): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt16BE(index, 0);
  head.writeUInt32BE(body.length, 2);
  return Buffer.concat([head, body]);
}

/** @param fill fills the whole buffer, and returns false at the end of the input. */
export function* decodeFrames(fill: (buffer: Buffer) => boolean): Generator<Frame, void> {
  for (const head = Buffer.alloc(HEAD_BYTES); fill(head); ) {
    if (head.readUInt32BE(2) > FRAME_BYTES_MAX) throw new Error('the source sent too large a frame');
    const body = Buffer.allocUnsafe(head.readUInt32BE(2));
    if (!fill(body)) return;
    yield { index: head.readUInt16BE(0), body };
  }
}

/** The encoded changes in a frame. */
export function unpack({ body }: Frame): Buffer {
  return zstdDecompressSync(body, { maxOutputLength: FRAME_BYTES_MAX });
}

/** Collects changes into frames. While it holds them, it neither compresses nor writes. */
export class FrameWriter {
  isHolding = false;
  readonly #waiting: { readonly index: number; readonly parts: Uint8Array[]; bytes: number }[] = [];
  #bytes = 0;

  constructor(private readonly write: (data: Uint8Array) => void) {}

  get waitingBytes(): number {
    return this.#bytes;
  }

  add(index: number, change: Change, data?: Uint8Array): void {
    const encoded = Buffer.concat(encodeChange(change, data));
    const last = this.#waiting.at(-1);
    if (last?.index === index && last.bytes < DATA_BYTES_MAX) {
      last.parts.push(encoded);
      last.bytes += encoded.length;
    } else this.#waiting.push({ index, parts: [encoded], bytes: encoded.length });
    this.#bytes += encoded.length;
    if (!this.isHolding && this.#bytes >= DATA_BYTES_MAX) this.flush();
  }

  flush(): void {
    this.#bytes = 0;
    for (const { index, parts } of this.#waiting.splice(0))
      this.write(encodeFrame({ index, body: zstdCompressSync(Buffer.concat(parts), FASTEST) }));
  }

  askToFlush(): void {
    this.flush();
    this.write(encodeFrame({ index: FLUSH, body: new Uint8Array() }));
  }

  commit(digests: readonly string[]): void {
    this.flush();
    this.write(encodeFrame({ index: COMMIT, body: Buffer.from(JSON.stringify(digests)) }));
  }
}

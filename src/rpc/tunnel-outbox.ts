import type { MessageInitShape } from '@bufbuild/protobuf';

import type { TunnelMessageSchema } from '../api/index.js';
import { Handoff, UsedBuffers } from '../base/index.js';
import { joinedData } from './tunnel-bytes.js';

/** Limits of one message. Large ones cost far less for each byte, but servers limit their size. */
const DATA_BYTES_MAX = 512 * 1024;
const CHUNKS_MAX = 1_024;

/** The start of a stream goes out piece by piece: joining only pays for long ones. */
const UNJOINED_BYTES = 64 * 1024;

/** What is sent through a tunnel. Data may arrive in other pieces. */
export type SentPart = NonNullable<MessageInitShape<typeof TunnelMessageSchema>['part']>;

interface Batch {
  readonly chunks: Uint8Array[];
  bytes: number;
}

/** What one end sends into a tunnel. Data that come while the connection is busy share a message. */
export class TunnelOutbox implements AsyncIterable<{ readonly part: SentPart }> {
  readonly #waiting = new Handoff<SentPart | Batch>();
  readonly #used = new UsedBuffers();
  /** The batch at the end of the line, which may still grow. */
  #open: Batch | undefined;
  #lastTaken = Promise.resolve(true);
  #isClosed = false;
  #gathers = false;
  #bytes = 0;

  /** From now on, holds data back until their message is full, or another part follows. */
  gather(): void {
    if (!this.#gathers) this.#endBatch();
    this.#gathers = true;
  }

  /** Waits while a full message is unsent. Resolves with false after the end. */
  async put(part: SentPart): Promise<boolean> {
    if (part.case === 'data') this.#bytes += part.value.length;
    if (part.case !== 'data' || this.#bytes <= UNJOINED_BYTES) {
      this.#endBatch();
      return (this.#lastTaken = this.#waiting.put(part));
    }
    const before = this.#lastTaken;
    for (let at = 0; at < part.value.length; at += DATA_BYTES_MAX)
      this.#add(part.value.subarray(at, at + DATA_BYTES_MAX));
    if (this.#lastTaken !== before) await before;
    return !this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    this.#waiting.close();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<{ readonly part: SentPart }, void, undefined> {
    try {
      for await (const item of this.#waiting) yield { part: 'chunks' in item ? this.#seal(item) : item };
    } finally {
      this.close();
    }
  }

  #add(chunk: Uint8Array): void {
    let batch = this.#open;
    if (batch === undefined || batch.bytes + chunk.length > DATA_BYTES_MAX || batch.chunks.length >= CHUNKS_MAX) {
      this.#endBatch();
      batch = this.#open = { chunks: [], bytes: 0 };
      if (!this.#gathers) this.#lastTaken = this.#waiting.put(batch);
    }
    batch.chunks.push(chunk);
    batch.bytes += chunk.length;
  }

  #endBatch(): void {
    if (this.#gathers && this.#open !== undefined) this.#lastTaken = this.#waiting.put(this.#open);
    this.#open = undefined;
  }

  #seal(batch: Batch): SentPart {
    if (this.#open === batch) this.#open = undefined;
    this.#used.add(batch.bytes);
    return { case: 'data', value: joinedData(batch.chunks, batch.bytes) };
  }
}

import { randomFillSync } from 'node:crypto';
import type { Random } from '../base/index.js';

/** Number of values that a float represents exactly: 53 bits. */
const FLOAT_STEPS = 2 ** 53;

/** Bytes per call to the generator, because one call costs as much as a hundred ids. */
const POOL_BYTES = 4096;

/** Random values from the operating system, fetched in advance. Every byte is used only once. */
export class CryptoRandom implements Random {
  readonly #pool = new Uint8Array(POOL_BYTES);
  readonly #words = new DataView(this.#pool.buffer);
  #used = POOL_BYTES;

  bytes(count: number): Uint8Array {
    if (count > POOL_BYTES) return randomFillSync(new Uint8Array(count));
    const start = this.#take(count);
    const bytes = this.#pool.slice(start, start + count);
    // Clear the bytes in the pool, because they may become a key.
    this.#pool.fill(0, start, start + count);
    return bytes;
  }

  float(): number {
    const start = this.#take(8);
    return (this.#words.getUint32(start) * 2 ** 21 + (this.#words.getUint32(start + 4) >>> 11)) / FLOAT_STEPS;
  }

  /** Reserves unused bytes in the pool. Returns their offset. */
  #take(count: number): number {
    if (this.#used + count > POOL_BYTES) {
      randomFillSync(this.#pool);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used += count;
    return start;
  }
}

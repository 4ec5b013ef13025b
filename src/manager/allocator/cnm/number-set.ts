/** Numbers per bitmap, as a power of two. Skipping a full range of 2^24 numbers takes 16,384 steps. */
const CHUNK_BITS = 10n;
const CHUNK_SIZE = 1 << Number(CHUNK_BITS);
const CHUNK_MASK = BigInt(CHUNK_SIZE - 1);
const WORD_BITS = 32;
const FULL_WORD = 0xffffffff;

interface Chunk {
  taken: number;
  readonly words: Uint32Array;
}

/**
 * A sparse set of numbers of any size. It gives out free numbers serially, beginning after the last one, so that
 * freed numbers are not reused at once.
 */
export class NumberSet {
  readonly #chunks = new Map<bigint, Chunk>();
  /** Number of holders beyond the first: stored state may hold a number twice. */
  readonly #sharers = new Map<bigint, number>();
  #next = 0n;

  has(number: bigint): boolean {
    const chunk = this.#chunks.get(number >> CHUNK_BITS);
    const bit = Number(number & CHUNK_MASK);
    return chunk !== undefined && ((chunk.words[bit >>> 5] as number) & (1 << (bit % WORD_BITS))) !== 0;
  }

  /** Returns false when the number is already there. */
  add(number: bigint): boolean {
    if (this.has(number)) return false;
    const key = number >> CHUNK_BITS;
    const chunk = this.#chunks.get(key) ?? { taken: 0, words: new Uint32Array(CHUNK_SIZE / WORD_BITS) };
    this.#chunks.set(key, chunk);
    const bit = Number(number & CHUNK_MASK);
    chunk.words[bit >>> 5] = (chunk.words[bit >>> 5] as number) | (1 << (bit % WORD_BITS));
    chunk.taken++;
    return true;
  }

  /** Adds a holder of the number, which is free again only after each holder has released it. */
  hold(number: bigint): void {
    if (!this.add(number)) this.#sharers.set(number, (this.#sharers.get(number) ?? 0) + 1);
  }

  /** Returns whether this release made the number free. */
  release(number: bigint): boolean {
    const sharers = this.#sharers.get(number) ?? 0;
    if (sharers === 0) return this.#delete(number);
    if (sharers === 1) this.#sharers.delete(number);
    else this.#sharers.set(number, sharers - 1);
    return false;
  }

  #delete(number: bigint): boolean {
    if (!this.has(number)) return false;
    const key = number >> CHUNK_BITS;
    const chunk = this.#chunks.get(key) as Chunk;
    const bit = Number(number & CHUNK_MASK);
    chunk.words[bit >>> 5] = (chunk.words[bit >>> 5] as number) & ~(1 << (bit % WORD_BITS));
    chunk.taken--;
    if (chunk.taken === 0) this.#chunks.delete(key);
    return true;
  }

  /** Adds the next free number from `first` to `last`, both included; undefined when none is free. */
  takeNext(first: bigint, last: bigint): bigint | undefined {
    const start = this.#next > first && this.#next <= last ? this.#next : first;
    const found = this.#firstFree(start, last) ?? (start > first ? this.#firstFree(first, start - 1n) : undefined);
    if (found === undefined) return undefined;
    this.add(found);
    this.#next = found + 1n;
    return found;
  }

  /** Whether a number from `first` to `last`, both included, is free. */
  hasFree(first: bigint, last: bigint): boolean {
    return this.#firstFree(first, last) !== undefined;
  }

  /** Counts the members from `first` to `last`, both included. */
  count(first: bigint, last: bigint): bigint {
    let count = 0;
    for (const [key, { taken }] of this.#chunks) {
      const start = key << CHUNK_BITS;
      const end = (key << CHUNK_BITS) + CHUNK_MASK;
      if (first <= start && end <= last) count += taken;
      else
        for (let number = start; number <= end; number++)
          if (first <= number && number <= last && this.has(number)) count++;
    }
    return BigInt(count);
  }

  #firstFree(first: bigint, last: bigint): bigint | undefined {
    for (let key = first >> CHUNK_BITS; key <= last >> CHUNK_BITS; key++) {
      const base = key << CHUNK_BITS;
      const from = base > first ? base : first;
      const chunk = this.#chunks.get(key);
      if (chunk === undefined) return from;
      if (chunk.taken === CHUNK_SIZE) continue;
      const bit = firstClear(chunk.words, Number(from - base));
      if (bit !== undefined) return base + BigInt(bit) <= last ? base + BigInt(bit) : undefined;
    }
    return undefined;
  }
}

function firstClear(words: Uint32Array, from: number): number | undefined {
  for (let at = from >>> 5; at < words.length; at++) {
    const below = at === from >>> 5 ? (1 << (from % WORD_BITS)) - 1 : 0;
    const word = ((words[at] as number) | below) >>> 0;
    if (word !== FULL_WORD) return at * WORD_BITS + (31 - Math.clz32(~word & -~word));
  }
  return undefined;
}

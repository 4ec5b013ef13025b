import { Code, SwarmError, type Clock, type Timer } from '../../../base/index.js';

export interface FanOutOptions {
  /** How far the fastest reader may be ahead of the slowest, in bytes; no more than that is kept. */
  readonly aheadBytesMax: number;
  /** A reader that takes nothing for this long while others wait for it is cut off. */
  readonly stalledMs: number;
}

interface Reader {
  /** Number of the next chunk to take. */
  next: number;
  isOpen: boolean;
  /** When it last took something, on the clock's monotonic scale. */
  sinceMs: number;
  failure: SwarmError | undefined;
}

/**
 * Copies one stream to several readers with a limited buffer: the source is read at the pace of the slowest reader. A
 * reader that leaves, fails or stalls does not hold up the others.
 */
export class FanOut {
  readonly #source: AsyncIterator<Uint8Array>;
  readonly #options: FanOutOptions;
  readonly #clock: Clock;
  readonly #readers = new Set<Reader>();
  #chunks: Uint8Array[] = [];
  /** Number of the first buffered chunk. */
  #first = 0;
  #bytes = 0;
  #end: { readonly error: unknown } | undefined;
  #isReading = false;
  #waiting: (() => void)[] = [];
  #timer: Timer | undefined;

  constructor(source: AsyncIterable<Uint8Array>, options: FanOutOptions, clock: Clock) {
    this.#source = source[Symbol.asyncIterator]();
    this.#options = options;
    this.#clock = clock;
  }

  /** Creates a reader of the whole stream. All readers must be created before the first one reads. */
  reader(): AsyncIterable<Uint8Array> & Disposable {
    const reader: Reader = { next: 0, isOpen: true, sinceMs: this.#clock.monotonicMs(), failure: undefined };
    this.#readers.add(reader);
    const leave = (): void => this.#leave(reader);
    return {
      [Symbol.dispose]: leave,
      [Symbol.asyncIterator]: () => ({
        next: () => this.#next(reader),
        return: () => {
          leave();
          return Promise.resolve({ done: true, value: undefined });
        },
      }),
    };
  }

  async #next(reader: Reader): Promise<IteratorResult<Uint8Array, undefined>> {
    for (;;) {
      if (reader.failure !== undefined) throw reader.failure;
      if (!reader.isOpen) return { done: true, value: undefined };
      const chunk = this.#chunks[reader.next - this.#first];
      if (chunk !== undefined) {
        reader.next++;
        reader.sinceMs = this.#clock.monotonicMs();
        this.#drop();
        return { done: false, value: chunk };
      }
      if (this.#end !== undefined) {
        this.#leave(reader);
        if (this.#end.error !== undefined) throw this.#end.error;
        return { done: true, value: undefined };
      }
      // Waiting for the source or for other readers does not count as stalling.
      reader.sinceMs = Number.POSITIVE_INFINITY;
      const changed = new Promise<void>((resolve) => this.#waiting.push(resolve));
      this.#read();
      await changed;
    }
  }

  /** Continues to read the source while there is capacity. */
  #read(): void {
    if (this.#isReading || this.#end !== undefined) return;
    if (this.#bytes >= this.#options.aheadBytesMax) {
      this.#watchStalled();
      return;
    }
    this.#isReading = true;
    this.#source.next().then(
      (item) => {
        this.#isReading = false;
        if (item.done === true) this.#end = { error: undefined };
        else {
          this.#chunks.push(item.value);
          this.#bytes += item.value.length;
        }
        this.#wake();
      },
      (error: unknown) => {
        this.#isReading = false;
        this.#end = { error };
        this.#wake();
      },
    );
  }

  /** Drops the chunks that every reader has taken. */
  #drop(): void {
    const slowest = Math.min(...[...this.#readers].map(({ next }) => next));
    const taken = Math.min(slowest - this.#first, this.#chunks.length);
    if (taken <= 0) return;
    for (const chunk of this.#chunks.splice(0, taken)) this.#bytes -= chunk.length;
    this.#first += taken;
    this.#wake();
  }

  #leave(reader: Reader): void {
    if (!this.#readers.delete(reader)) return;
    reader.isOpen = false;
    if (this.#readers.size > 0) this.#drop();
    else {
      this.#timer?.cancel();
      this.#chunks = [];
      if (this.#end === undefined) this.#source.return?.().catch(() => undefined);
    }
    this.#wake();
  }

  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }

  /** The others wait for the slowest readers, so those that take nothing in time are cut off. */
  #watchStalled(): void {
    if (this.#timer !== undefined) return;
    const { stalledMs } = this.#options;
    const behind = (): readonly Reader[] => [...this.#readers].filter(({ next }) => next === this.#first);
    this.#timer = this.#clock.setTimer(stalledMs, () => {
      this.#timer = undefined;
      const limitMs = this.#clock.monotonicMs() - stalledMs;
      for (const reader of behind()) {
        if (reader.sinceMs > limitMs) continue;
        reader.failure = new SwarmError(
          Code.DEADLINE_EXCEEDED,
          `stopped reading the archive for ${stalledMs / 1000} s`,
        );
        this.#leave(reader);
      }
      this.#wake();
    });
  }
}

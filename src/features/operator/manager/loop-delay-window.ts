import type { Clock } from '../../../base/index.js';

/** How long a reading counts. */
const WINDOW_MS = 60_000;

const READINGS_MAX = 64;

/** Longest recent delay, from a source that resets after each reading. */
export class LoopDelayWindow {
  readonly #deps: { readonly clock: Clock; readonly source: { read(): { readonly maxMs: number } } };
  #readings: readonly { readonly atMs: number; readonly maxMs: number }[] = [];

  constructor(deps: { readonly clock: Clock; readonly source: { read(): { readonly maxMs: number } } }) {
    this.#deps = deps;
  }

  /** Reads the source. Returns the maximum of all readings within a minute. */
  maxMs(): number {
    const atMs = this.#deps.clock.monotonicMs();
    const { maxMs } = this.#deps.source.read();
    const recent = this.#readings.filter((reading) => atMs - reading.atMs < WINDOW_MS);
    this.#readings = [...recent, { atMs, maxMs }].slice(-READINGS_MAX);
    return Math.max(...this.#readings.map((reading) => reading.maxMs));
  }
}

import { SECOND_MS, sleep } from '../../base/index.js';
import type { Clock } from '../../base/index.js';

/** Bytes per second that one reader gets of one task's output. Source: Docker Engine. */
const BYTES_PER_SECOND_MAX = 10_000_000;

/** Limits a log reader to a fixed rate, second by second. */
export class LogThrottle {
  #secondStartMs: number;
  #bytes = 0;

  constructor(
    readonly clock: Clock,
    readonly bytesPerSecondMax = BYTES_PER_SECOND_MAX,
  ) {
    this.#secondStartMs = clock.monotonicMs();
  }

  /** Counts forwarded bytes. Waits for the next second once this one's limit is reached. */
  async passed(bytes: number, signal: AbortSignal): Promise<void> {
    this.#bytes += bytes;
    if (this.#bytes < this.bytesPerSecondMax) return;
    const leftMs = this.#secondStartMs + SECOND_MS - this.clock.monotonicMs();
    if (leftMs > 0) await sleep(this.clock, leftMs, signal);
    this.#secondStartMs = this.clock.monotonicMs();
    this.#bytes = 0;
  }
}

import { sleep, type Clock } from '../clock.js';

/** Longest time that a component may block the event loop at once. Several do so in one round, which may take 20 ms. */
const STRETCH_MS = 2;

/** Number of steps between two readings of the clock. A reading costs more than a step. */
const STEPS_PER_CHECK = 16;

/** Step count for a long step, such as one that processes many kilobytes. It makes `isDue` read the clock. */
export const LONG_STEP = STEPS_PER_CHECK;

/** Yields to the event loop now and then in a long loop: `if (pace.isDue()) await pace.rest()`. */
export class Pace {
  #steps = 0;
  #sinceMs: number;

  constructor(
    private readonly clock: Clock,
    private readonly signal: AbortSignal,
  ) {
    this.#sinceMs = clock.monotonicMs();
  }

  /** Counts a step, or several. Returns whether it is time to yield. */
  isDue(steps = 1): boolean {
    this.#steps += steps;
    if (this.#steps < STEPS_PER_CHECK) return false;
    this.#steps = 0;
    return this.clock.monotonicMs() - this.#sinceMs >= STRETCH_MS;
  }

  /** Lets other work run. Rejects once the signal has aborted. */
  async rest(): Promise<void> {
    await sleep(this.clock, 0, this.signal);
    this.#sinceMs = this.clock.monotonicMs();
  }
}

import { sleep, type Clock } from '../clock.js';

/** Longest time that a component may block the event loop at once. Several do so in one round, which may take 20 ms. */
const STRETCH_MS = 2;

/** Number of steps between two readings of the clock. A reading costs more than a step. */
const STEPS_PER_CHECK = 16;

/** Step count for a long step, such as one that processes many kilobytes. It makes `isDue` read the clock. */
export const LONG_STEP = STEPS_PER_CHECK;

/** The length of a part in `inParts`. */
const PART_LENGTH = 1_000;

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

  /** Hands a list over in parts, and yields between them. For loops that need a transaction, or cannot await. */
  async inParts<T>(items: readonly T[], take: (part: readonly T[]) => void): Promise<void> {
    for (let at = 0; at < items.length; at += PART_LENGTH) {
      const part = items.slice(at, at + PART_LENGTH);
      take(part);
      if (this.isDue(part.length)) await this.rest();
    }
  }

  /** Lets other work run. Rejects once the signal has aborted. */
  async rest(): Promise<void> {
    await sleep(this.clock, 0, this.signal);
    this.#sinceMs = this.clock.monotonicMs();
  }
}

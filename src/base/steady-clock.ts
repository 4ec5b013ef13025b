import type { Clock } from './clock.js';

/** A smaller step is an ordinary correction, or the time that a restart takes. */
const STEP_MS_MAX = 5 * 60_000;

/** For how long the wall clock must stay ahead before it is believed. Somebody can correct it in this time. */
const PROBATION_MS = 24 * 3_600_000;

/**
 * The time by which things are deleted for their age. It is the wall clock's, except that it follows a jump ahead only
 * after a day. So a wrong clock may delay a deletion, but does not hasten one. Read it at least every few hours.
 */
export class SteadyClock {
  /** What is added to the monotonic time. */
  #offsetMs: number;
  /** Set while the wall clock disagrees: since when, and the smallest offset that it has had. */
  #doubt: { readonly sinceMs: number; readonly offsetMs: number } | undefined;

  /** @param lastMs the last reading of an earlier process. A clock that is wrong after a reboot then counts as a jump. */
  constructor(
    private readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>,
    lastMs = clock.nowMs(),
  ) {
    this.#offsetMs = lastMs - clock.monotonicMs();
  }

  nowMs(): number {
    const wallMs = this.clock.nowMs();
    const monotonicMs = this.clock.monotonicMs();
    this.#follow(wallMs - monotonicMs, monotonicMs);
    return Math.min(wallMs, monotonicMs + this.#offsetMs);
  }

  #follow(wallOffsetMs: number, monotonicMs: number): void {
    const agrees = Math.abs(wallOffsetMs - this.#offsetMs) <= STEP_MS_MAX;
    const sinceMs = this.#doubt?.sinceMs ?? monotonicMs;
    const offsetMs = agrees ? wallOffsetMs : Math.min(wallOffsetMs, this.#doubt?.offsetMs ?? Infinity);
    const isBelieved = agrees || monotonicMs - sinceMs >= PROBATION_MS;
    if (isBelieved) this.#offsetMs = offsetMs;
    this.#doubt = isBelieved ? undefined : { sinceMs, offsetMs };
  }
}

/** Maximum processor time of a seed. Most take a second or two. */
const BUSY_SECONDS_MAX = 300;

/** Maximum time in which a seed uses no processor. Its time is virtual, so it waits for what never comes. */
const IDLE_SECONDS_MAX = 120;

/** A process that only waits still uses a little, such as for its garbage collector. */
const IDLE_SHARE = 0.001;

/** Maximum time of a seed where its processor time is unknown. */
const UNMEASURED_SECONDS_MAX = 900;

/** Tells a seed of `npm run sim` that hangs from one that is slow, as on a loaded machine. */
export class SeedWatch {
  #startSeconds;
  #lastSeconds;
  #idleSeconds = 0;
  #looks = 0;

  /** @param usedSeconds the processor time of its process so far. Undefined if the system does not tell it. */
  constructor(usedSeconds) {
    this.#startSeconds = usedSeconds;
    this.#lastSeconds = usedSeconds;
  }

  /** Call it once in each period. Returns why the seed must be ended, or undefined. */
  look(usedSeconds, periodSeconds) {
    // The seed has begun somewhere within the first period.
    const seconds = this.#looks++ === 0 ? 0 : periodSeconds;
    const isBusy = usedSeconds - this.#lastSeconds > periodSeconds * IDLE_SHARE;
    this.#idleSeconds = isBusy ? 0 : this.#idleSeconds + seconds;
    this.#lastSeconds = usedSeconds;
    if (usedSeconds === undefined)
      return this.#idleSeconds < UNMEASURED_SECONDS_MAX ? undefined : `no end after ${UNMEASURED_SECONDS_MAX} s`;
    if (usedSeconds - this.#startSeconds >= BUSY_SECONDS_MAX)
      return `no end after ${BUSY_SECONDS_MAX} s of processor time`;
    if (this.#idleSeconds >= IDLE_SECONDS_MAX) return `it hangs, and has used no processor for ${IDLE_SECONDS_MAX} s`;
    return undefined;
  }
}

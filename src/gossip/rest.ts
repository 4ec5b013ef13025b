import { delayOnGrid, orAborted, WakeUp, type Clock } from '../base/index.js';

/** After an interruption, the ticks go on for this long, so that a burst of work shows whether the node is overloaded. */
const AWAKE_MS = 1_000;

/**
 * Whether the gossip rests. It does while nothing is queued, all members answer, and the kernel watches the neighbours.
 * Its loops then share the wake-ups of all periodic work, and there are no ticks.
 */
export class Rest {
  readonly #interrupted = new WakeUp();
  /** Resolves at the next wake-up, to whether the rest goes on. Undefined while awake. */
  #next: PromiseWithResolvers<boolean> | undefined;
  #interruptedMs: number;

  constructor(private readonly clock: Clock) {
    this.#interruptedMs = clock.monotonicMs();
  }

  get isResting(): boolean {
    return this.#next !== undefined;
  }

  /** Whether nothing has interrupted for a while. */
  get isQuiet(): boolean {
    return this.clock.monotonicMs() - this.#interruptedMs >= AWAKE_MS;
  }

  /** Ends the rest, or puts it off. */
  interrupt(): void {
    this.#interruptedMs = this.clock.monotonicMs();
    if (this.#next === undefined) return;
    this.#next.resolve(false);
    this.#next = undefined;
    this.#interrupted.notify();
  }

  /** Resolves to true at the next wake-up of a rest, and to false as soon as the gossip is awake. */
  async wait(signal: AbortSignal): Promise<boolean> {
    return this.#next !== undefined && orAborted(this.#next.promise, signal);
  }

  /**
   * Rests until an interruption, or until a wake-up comes more than `lagMsMax` late. Returns that lateness, or 0.
   * Less lateness means nothing here, because other periodic work may come first.
   */
  async take(lagMsMax: number, signal: AbortSignal): Promise<number> {
    const { clock } = this;
    this.#next = Promise.withResolvers();
    while (this.isResting) {
      const dueMs = clock.monotonicMs() + delayOnGrid(clock, 0);
      await this.#interrupted.waitUntil(clock, dueMs, signal);
      const lagMs = clock.monotonicMs() - dueMs;
      if (lagMs > lagMsMax) {
        this.interrupt();
        return lagMs;
      }
      if (lagMs >= 0) this.#wakeLoops();
    }
    return 0;
  }

  #wakeLoops(): void {
    if (this.#next === undefined) return;
    this.#next.resolve(true);
    this.#next = Promise.withResolvers();
  }
}

import { backOffMs, errorText, MINUTE_MS, type Clock } from '../../../base/index.js';

/** Pauses between the pulls with a login that the registry has refused. */
const PAUSE = { factorMs: 5_000, maxMs: 5 * MINUTE_MS };

/** How engines pass on a registry's status 401. They give it no code. */
const REFUSED = /unauthorized|authentication required|incorrect username or password|no basic auth credentials/i;

interface Refusal {
  readonly error: unknown;
  readonly count: number;
  readonly untilMs: number;
}

/** Spaces out the pulls whose login was refused, however fast their tasks restart. Registries block addresses for that. */
export class RefusedLogins {
  readonly #clock: Clock;
  readonly #refusals = new Map<string, Refusal>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Runs the pull, or throws the last refusal again during a pause.
   * @param key differs if the user has changed anything, so that a new login or deployment is tried at once.
   */
  async attempt(key: string, pull: () => Promise<void>): Promise<void> {
    const last = this.#refusals.get(key);
    if (last !== undefined && this.#clock.monotonicMs() < last.untilMs) throw last.error;
    try {
      await pull();
      this.#refusals.delete(key);
    } catch (error) {
      // Replicas that pull at the same time count once.
      if (REFUSED.test(errorText(error))) this.#record(key, error, (last?.count ?? 0) + 1);
      throw error;
    }
  }

  #record(key: string, error: unknown, count: number): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [other, { untilMs }] of this.#refusals) if (nowMs > untilMs + PAUSE.maxMs) this.#refusals.delete(other);
    this.#refusals.set(key, { error, count, untilMs: nowMs + backOffMs(count, PAUSE) });
  }
}

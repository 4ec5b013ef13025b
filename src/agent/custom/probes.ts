import { msFromDuration, type HealthConfig } from '../../api/index.js';
import { Code, errorText, sleep, SwarmError, within, type Clock } from '../../base/index.js';
import { HEALTH_DEFAULTS } from '../exec/index.js';

/** The default pause between probes before the first success. It is shorter than Docker's, as a probe is only a call. */
const START_INTERVAL_MS = 1_000;

type Probe = (signal: AbortSignal) => Promise<boolean> | boolean;

/** Probes one task, with the timing of its service's health check. */
export class Probes {
  readonly #intervalMs: number;
  readonly #timeoutMs: number;
  readonly #retries: number;

  constructor(
    private readonly config: HealthConfig | undefined,
    private readonly probe: Probe,
    private readonly clock: Clock,
  ) {
    this.#intervalMs = msFromDuration(config?.interval) || HEALTH_DEFAULTS.intervalMs;
    this.#timeoutMs = msFromDuration(config?.timeout) || HEALTH_DEFAULTS.timeoutMs;
    this.#retries = config?.retries || HEALTH_DEFAULTS.retries;
  }

  /** Resolves at the first success. Rejects if there is none for as long as a Docker Engine would wait. */
  async untilHealthy(signal: AbortSignal): Promise<'healthy'> {
    const { clock, config } = this;
    const lastMs = clock.monotonicMs() + (msFromDuration(config?.startPeriod) ?? 0) + this.#retries * this.#intervalMs;
    for (;;) {
      const failure = await this.#failure(signal);
      if (failure === undefined) return 'healthy';
      if (clock.monotonicMs() >= lastMs) throw unhealthy(failure);
      await sleep(clock, msFromDuration(config?.startInterval) || START_INTERVAL_MS, signal);
    }
  }

  /** Rejects after too many failures in a row. */
  async whileHealthy(signal: AbortSignal): Promise<never> {
    let failures = 0;
    for (;;) {
      await sleep(this.clock, this.#intervalMs, signal);
      const failure = await this.#failure(signal);
      failures = failure === undefined ? 0 : failures + 1;
      if (failure !== undefined && failures >= this.#retries) throw unhealthy(failure);
    }
  }

  /** Why one probe has failed; undefined if it has succeeded. */
  async #failure(signal: AbortSignal): Promise<string | undefined> {
    try {
      const isHealthy = await within(this.clock, this.#timeoutMs, signal, async (limited) => this.probe(limited));
      return isHealthy ? undefined : 'isHealthy returned false';
    } catch (error) {
      signal.throwIfAborted();
      return errorText(error);
    }
  }
}

function unhealthy(reason: string): SwarmError {
  return new SwarmError(Code.ABORTED, `the task is unhealthy: ${reason}`);
}

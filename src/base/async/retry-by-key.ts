import type { Clock } from '../clock.js';
import type { FeatureLog } from '../logger.js';
import { backOffMs } from './back-off.js';
import { reportBug } from './supervisor.js';
import { WakeUp } from './wake-up.js';

export interface RetryByKeyOptions {
  /** Delay after the first failure of a key, in milliseconds. Doubles with each further failure. */
  readonly firstDelayMs: number;
  /** The longest delay, in milliseconds. */
  readonly maxDelayMs: number;
  /** Keys of one lane that are processed at once. A lane that hangs does not block the others. */
  readonly perLaneMax: number;
}

export interface RetryByKeyDeps {
  readonly clock: Clock;
  /** Undefined outside features. */
  readonly log: FeatureLog | undefined;
  /** The lane of a key, looked up before each attempt. */
  readonly laneOf: (key: string) => string;
  /** Processes a key. A rejection schedules a retry. */
  readonly work: (key: string, signal: AbortSignal) => Promise<void>;
  readonly onFailure: (key: string, attempts: number, error: unknown) => void;
}

interface Entry {
  attempts: number;
  /** Earliest time of the next attempt, on the clock's monotonic scale. */
  dueMs: number;
  isWorking: boolean;
  /** Pushed again during an attempt. */
  isPushed: boolean;
}

/**
 * Processes keys and retries failed ones with exponential back-off. A key has at most one entry and one attempt at a
 * time; lanes run in parallel. Pushing a key again makes it due at once.
 */
export class RetryByKey {
  readonly #options: RetryByKeyOptions;
  readonly #deps: RetryByKeyDeps;
  readonly #entries = new Map<string, Entry>();
  readonly #working = new Map<string, number>();
  readonly #running = new Set<Promise<void>>();
  readonly #wakeUp = new WakeUp();

  constructor(options: RetryByKeyOptions, deps: RetryByKeyDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Number of keys that wait or are being processed. */
  get size(): number {
    return this.#entries.size;
  }

  /** Makes the key due at once. */
  push(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) {
      this.#entries.set(key, { attempts: 0, dueMs: 0, isWorking: false, isPushed: false });
    } else if (entry.isWorking) entry.isPushed = true;
    else {
      entry.attempts = 0;
      entry.dueMs = 0;
    }
    this.#wakeUp.notify();
  }

  /** Runs until the signal aborts, then waits for the attempts in progress. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) {
        const wakeAtMs = this.#begin(signal);
        await this.#wakeUp.waitUntil(this.#deps.clock, wakeAtMs, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await Promise.all(this.#running);
    }
  }

  /** Starts the keys that are due and have space in their lane. Returns when the next one is due. */
  #begin(signal: AbortSignal): number | undefined {
    const nowMs = this.#deps.clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [key, entry] of this.#entries) {
      if (entry.isWorking) continue;
      if (entry.dueMs > nowMs) {
        nextMs = Math.min(nextMs, entry.dueMs);
        continue;
      }
      const lane = this.#deps.laneOf(key);
      const inLane = this.#working.get(lane) ?? 0;
      if (inLane >= this.#options.perLaneMax) continue;
      this.#working.set(lane, inLane + 1);
      entry.isWorking = true;
      const attempt: Promise<void> = this.#attempt(key, entry, lane, signal).finally(() => {
        this.#running.delete(attempt);
        this.#wakeUp.notify();
      });
      this.#running.add(attempt);
    }
    return Number.isFinite(nextMs) ? nextMs : undefined;
  }

  async #attempt(key: string, entry: Entry, lane: string, signal: AbortSignal): Promise<void> {
    let failed = false;
    try {
      await this.#deps.work(key, signal);
    } catch (error) {
      failed = true;
      if (this.#deps.log !== undefined) reportBug(this.#deps.log, error);
      if (!signal.aborted && !entry.isPushed) this.#deps.onFailure(key, entry.attempts + 1, error);
    }
    const inLane = (this.#working.get(lane) ?? 1) - 1;
    if (inLane === 0) this.#working.delete(lane);
    else this.#working.set(lane, inLane);
    entry.isWorking = false;
    if (entry.isPushed) {
      entry.isPushed = false;
      entry.attempts = 0;
      entry.dueMs = 0;
    } else if (failed) {
      const { firstDelayMs, maxDelayMs } = this.#options;
      const waitMs = backOffMs(++entry.attempts, { factorMs: firstDelayMs, maxMs: maxDelayMs });
      entry.dueMs = this.#deps.clock.monotonicMs() + waitMs;
    } else this.#entries.delete(key);
  }
}

import { aborted, Code, isSwarmError, MINUTE_MS, within, type Clock } from '../../../base/index.js';

/** The timeout for a node to look at all files of a volume. */
export const MEASURE_TIMEOUT_MS = 15 * MINUTE_MS;
/**
 * After a measurement of a volume, the next one waits this many times the duration of that measurement. For example, a
 * result that took 3 seconds is reused for a minute. So frequent listings cannot keep a node's disk busy.
 */
export const MEASUREMENT_PAUSE_FACTOR = 20;

/**
 * Queues the requests that listings send to nodes. The requests in one queue run one after the other. A request
 * continues after the listing that has caused it has returned, so that the next listing can use a slow answer.
 */
export class SurveyQueues {
  /** The last piece of work in each queue. */
  readonly #last = new Map<string, Promise<void>>();
  /** Set while this manager leads. */
  #lifetime: AbortSignal | undefined;

  /** Takes work until the signal aborts, and then waits for what is queued. */
  async run(signal: AbortSignal): Promise<void> {
    this.#lifetime = signal;
    await aborted(signal);
    this.#lifetime = undefined;
    await Promise.all(this.#last.values());
  }

  /** Queues work, which must not throw. While this manager does not lead, it queues nothing and returns undefined. */
  add(queue: string, work: (lifetime: AbortSignal) => Promise<void>): Promise<void> | undefined {
    const lifetime = this.#lifetime;
    if (lifetime === undefined) return undefined;
    const done: Promise<void> = Promise.resolve(this.#last.get(queue)).then(async () => {
      await work(lifetime);
      if (this.#last.get(queue) === done) this.#last.delete(queue);
    });
    this.#last.set(queue, done);
    return done;
  }
}

/** Waits for the answers, but gives up without an error after `waitMs`. */
export async function waitForAnswers(
  answers: Promise<unknown>,
  clock: Clock,
  waitMs: number,
  signal: AbortSignal,
): Promise<void> {
  await within(clock, waitMs, signal, () => answers).catch((error: unknown) => {
    if (!isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
  });
}

import { aborted, Code, isSwarmError, MINUTE_MS, within, type Clock } from '../../../base/index.js';

/** Time for a node to look at all files of a volume. */
export const MEASURE_TIMEOUT_MS = 15 * MINUTE_MS;
/** A measurement is reused for this many times as long as it took, so that listings keep no disk busy. */
export const REST_FACTOR = 20;

/**
 * The questions that listings ask nodes. Those in one queue are asked one after the other. A question outlasts the call
 * that has caused it, so that a slow answer serves the next listing.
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

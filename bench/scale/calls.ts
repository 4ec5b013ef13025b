import { Session } from 'node:inspector/promises';

/**
 * Counts calls of functions. Unlike time, their number does not depend on the processor's caches. Counting slows the
 * program down.
 */
export class CallCounter {
  readonly #session = new Session();

  static async start(): Promise<CallCounter> {
    const counter = new CallCounter();
    counter.#session.connect();
    await counter.#session.post('Profiler.enable');
    // Without `detailed`, V8 would stop optimizing.
    await counter.#session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
    return counter;
  }

  /** Returns the number of calls since the last time. */
  async take(): Promise<number> {
    const { result } = await this.#session.post('Profiler.takePreciseCoverage');
    return result
      .flatMap(({ functions }) => functions)
      .reduce((total, { ranges }) => total + (ranges[0]?.count ?? 0), 0);
  }
}

import { orAborted } from './cancellation.js';

/** Runs pieces of work one after the other, in the order of the calls. One that fails does not stop the next. */
export class OneAtATime {
  #last: Promise<unknown> = Promise.resolve();

  /** After an abort the caller waits no longer. Work that has begun keeps its turn until it ends. */
  run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const result = this.#last.then(() => {
      signal?.throwIfAborted();
      return work();
    });
    this.#last = result.catch(() => undefined);
    return signal === undefined ? result : orAborted(result, signal);
  }
}

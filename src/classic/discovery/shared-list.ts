import { errorText, isSwarmError, Code, sleep, within, type Clock, type Logger } from '../../base/index.js';
import { changeWithin, STORE_TIMEOUT_MS } from './store-discovery.js';
import type { KeyStore } from './stores/types.js';

/** Delay before an unreachable store is asked again, and minimum time between two reads. */
const RETRY_MS = 1_000;
const PAUSE_MS = 100;
/** Maximum time between two reads. */
const PERIOD_MS = 60_000;

export interface SharedListDeps {
  readonly store: Pick<KeyStore, 'list' | 'keep' | 'drop'>;
  readonly clock: Clock;
  readonly log: Logger;
}

/** A list of texts in a store, shared by all managers that use it. */
export class SharedList {
  readonly #directory: string;
  readonly #deps: SharedListDeps;

  constructor(directory: string, deps: SharedListDeps) {
    this.#directory = directory;
    this.#deps = deps;
  }

  /** The current list. Waits for an unreachable store, because without it the engines are unknown, too. */
  async load(signal: AbortSignal): Promise<readonly string[]> {
    for (;;) {
      try {
        return await this.#timed(signal, (limited) => this.#read(limited));
      } catch (error) {
        signal.throwIfAborted();
        const isAway = isSwarmError(error, Code.UNAVAILABLE) || isSwarmError(error, Code.DEADLINE_EXCEEDED);
        if (!isAway) throw error;
        await sleep(this.#deps.clock, RETRY_MS, signal);
      }
    }
  }

  /** Replaces the list for all managers. */
  save(values: readonly string[]): Promise<void> {
    const { store } = this.#deps;
    return this.#timed(new AbortController().signal, async (signal) => {
      const before = await this.#read(signal);
      for (const value of values) if (!before.includes(value)) await store.keep(this.#directory, value, signal);
      for (const value of before) if (!values.includes(value)) await store.drop(this.#directory, value, signal);
    });
  }

  /** Yields whenever the list may have changed, until the signal aborts. */
  async *changes(signal: AbortSignal): AsyncGenerator<void, void, undefined> {
    const { store, clock, log } = this.#deps;
    let isAway = false;
    while (!signal.aborted) {
      try {
        const seen = await this.#timed(signal, (limited) => store.list(this.#directory, limited));
        isAway = false;
        yield;
        await sleep(clock, PAUSE_MS, signal);
        await changeWithin(clock, PERIOD_MS, signal, seen);
      } catch (error) {
        if (signal.aborted) return;
        if (!isAway) log.warn({ key: this.#directory, error: errorText(error) }, 'the store does not report changes');
        isAway = true;
        await sleep(clock, RETRY_MS, signal).catch(() => undefined);
      }
    }
  }

  async #read(signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#deps.store.list(this.#directory, signal)).value;
  }

  #timed<T>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return within(this.#deps.clock, STORE_TIMEOUT_MS, signal, work);
  }
}

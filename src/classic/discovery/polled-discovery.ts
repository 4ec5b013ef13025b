import { errorText, sleep, type Clock } from '../../base/index.js';
import type { Discovery } from './types.js';

/** A source that must be polled for changes. */
export interface AddressSource {
  read(signal: AbortSignal): Promise<readonly string[]>;
  register(addr: string, signal: AbortSignal): Promise<void>;
}

/** Polls a source periodically and reports changes. */
export class PolledDiscovery implements Discovery {
  readonly #source: AddressSource;
  readonly #periodMs: number;
  readonly #clock: Clock;

  constructor(source: AddressSource, options: { readonly periodMs: number }, deps: { readonly clock: Clock }) {
    this.#source = source;
    this.#periodMs = options.periodMs;
    this.#clock = deps.clock;
  }

  async *watch(signal: AbortSignal): AsyncGenerator<readonly string[] | Error, void, undefined> {
    let told: string | undefined;
    while (!signal.aborted) {
      const seen = await this.#poll(signal);
      if (signal.aborted) return;
      // The same failure is reported only once.
      const text = seen instanceof Error ? `! ${seen.message}` : seen.join('\n');
      if (text !== told) yield seen;
      told = text;
      await sleep(this.#clock, this.#periodMs, signal).catch(() => undefined);
    }
  }

  register(addr: string, signal: AbortSignal): Promise<void> {
    return this.#source.register(addr, signal);
  }

  async #poll(signal: AbortSignal): Promise<readonly string[] | Error> {
    try {
      return await this.#source.read(signal);
    } catch (error) {
      return error instanceof Error ? error : new Error(errorText(error));
    }
  }
}

import { Code, errorText, isSwarmError, sleep, backOffMs, type Clock, within } from '../../base/index.js';
import { checkedAddresses } from './address-list.js';
import { SteadyAddresses } from './steady-addresses.js';
import type { KeyStore, Seen } from './stores/types.js';
import type { Discovery } from './types.js';

/** A store that does not respond within this time counts as unreachable. */
export const STORE_TIMEOUT_MS = 10_000;

/** Minimum time between two reads, because some stores report changes where there are none. */
const PAUSE_MS = 100;

/** Back-off before an unreachable store is asked again. */
const BACK_OFF = { factorMs: 1_000, maxMs: 10_000 };

export interface StoreDiscoveryOptions {
  /** The key below which the addresses are stored. */
  readonly directory: string;
  /** Maximum time between two reads, and how long addresses that the store lost while unreachable remain valid. */
  readonly heartbeatMs: number;
  /** How long an address is valid without being renewed. */
  readonly ttlMs: number;
}

/** Discovery through addresses that engines write to a store. */
export class StoreDiscovery implements Discovery {
  readonly #options: StoreDiscoveryOptions;
  readonly #store: KeyStore;
  readonly #clock: Clock;

  constructor(options: StoreDiscoveryOptions, deps: { readonly store: KeyStore; readonly clock: Clock }) {
    this.#options = options;
    this.#store = deps.store;
    this.#clock = deps.clock;
  }

  async *watch(signal: AbortSignal): AsyncGenerator<readonly string[] | Error, void, undefined> {
    const { heartbeatMs } = this.#options;
    const steady = new SteadyAddresses(heartbeatMs);
    let told: string | undefined;
    let failures = 0;
    while (!signal.aborted) {
      const seen = await this.#poll(signal);
      if (signal.aborted) return;
      if (seen instanceof Error) {
        steady.away();
        const text = `! ${seen.message}`;
        if (text !== told) yield seen;
        told = text;
        await this.#rest(Math.min(heartbeatMs, backOffMs(++failures, BACK_OFF)), signal);
        continue;
      }
      failures = 0;
      const nowMs = this.#clock.monotonicMs();
      const { addresses, wakeAtMs = nowMs + heartbeatMs } = steady.seen(seen.value, nowMs);
      const text = addresses.join('\n');
      if (text !== told) yield addresses;
      told = text;
      await this.#rest(PAUSE_MS, signal);
      await changeWithin(this.#clock, Math.min(heartbeatMs, wakeAtMs - nowMs), signal, seen);
    }
  }

  async register(addr: string, signal: AbortSignal): Promise<void> {
    const { directory, ttlMs } = this.#options;
    await within(this.#clock, STORE_TIMEOUT_MS, signal, (limited) => {
      return this.#store.announce(directory, addr, ttlMs, limited);
    });
  }

  async #poll(signal: AbortSignal): Promise<Seen<readonly string[]> | Error> {
    const { directory } = this.#options;
    try {
      const list = (limited: AbortSignal) => this.#store.list(directory, limited);
      const seen = await within(this.#clock, STORE_TIMEOUT_MS, signal, list);
      return { ...seen, value: checkedAddresses(seen.value, directory) };
    } catch (error) {
      return error instanceof Error ? error : new Error(errorText(error));
    }
  }

  async #rest(ms: number, signal: AbortSignal): Promise<void> {
    await sleep(this.#clock, ms, signal).catch(() => undefined);
  }
}

/**
 * Waits until something may have changed, but no longer than this. If the store fails meanwhile, that counts as a
 * change.
 */
export async function changeWithin(
  clock: Clock,
  timeoutMs: number,
  signal: AbortSignal,
  seen: Seen<unknown>,
): Promise<void> {
  try {
    await within(clock, Math.max(0, timeoutMs), signal, (limited) => seen.changed(limited));
  } catch (error) {
    if (isSwarmError(error, Code.DEADLINE_EXCEEDED)) return;
    await sleep(clock, PAUSE_MS, signal).catch(() => undefined);
  }
}

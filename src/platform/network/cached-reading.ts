import { HOUR_MS } from '../../base/index.js';

/** A reading is repeated after this time in any case, in case the kernel has not reported a change. */
const AGE_MS_MAX = HOUR_MS;

/** The result of a reading that starts programs. It is used again while the kernel reports no change. */
export class CachedReading<T> {
  #last: { readonly version: string; readonly value: T; readonly readAtMs: number } | undefined;

  /** @param versions values that change with what `read` returns, taken before it runs. Undefined: not known. */
  async get(versions: readonly (string | number | undefined)[], read: () => Promise<T>): Promise<T> {
    const version = versions.join(' ');
    const nowMs = performance.now();
    const last = this.#last;
    const isCurrent = last?.version === version && nowMs - last.readAtMs < AGE_MS_MAX;
    if (isCurrent && !versions.includes(undefined)) return last.value;
    const value = await read();
    this.#last = { version, value, readAtMs: nowMs };
    return value;
  }
}

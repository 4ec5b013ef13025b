import { setTimeout as delay } from 'node:timers/promises';

import { TimeLimit } from '../runner/time-limits.js';

export interface WaitOptions {
  readonly timeoutMs?: number;
}

/** The time until the next probe. It grows with the time waited so far, because each probe needs processor time. */
export function periodAfter(waitedMs: number): number {
  return Math.min(Math.max(100, waitedMs / 5), 500);
}

/**
 * Calls the probe until it returns a value other than undefined or false. Errors of the probe count as "not yet". After
 * the timeout, it throws an error with the last result.
 */
export async function waitFor<T>(
  what: string,
  probe: () => Promise<T | undefined | false> | T | undefined | false,
  { timeoutMs }: WaitOptions = {},
): Promise<T> {
  const limit = new TimeLimit(timeoutMs);
  for (;;) {
    const askedMs = limit.spentMs;
    let [value, failure]: [T | undefined | false, unknown] = [undefined, undefined];
    try {
      value = await probe();
    } catch (error) {
      failure = error;
    }
    if (value !== undefined && value !== false) {
      limit.check(`the wait for ${what}`, askedMs);
      return value;
    }
    if (limit.spentMs >= limit.giveUpMs) {
      const last = failure instanceof Error ? failure.message : JSON.stringify(failure ?? value);
      throw new Error(`waited ${limit.giveUpMs} ms for ${what}; last: ${last}`, { cause: failure });
    }
    await delay(periodAfter(limit.spentMs));
  }
}

/** Waits for a promise. After the timeout, it throws an error that says what took too long. */
export async function within<T>(timeoutMs: number, what: string, promise: Promise<T>): Promise<T> {
  const late = new AbortController();
  try {
    return await Promise.race([
      promise,
      delay(timeoutMs, undefined, { signal: late.signal }).then(() => {
        throw new Error(`${what} took longer than ${timeoutMs} ms`);
      }),
    ]);
  } finally {
    late.abort();
  }
}

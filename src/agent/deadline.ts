import { within, type Clock } from '../base/index.js';
import type { CallOptions } from '../rpc/index.js';

/** Timeout for every unary call to a manager, in milliseconds. Source: SwarmKit. */
export const RPC_TIMEOUT_MS = 5000;

/**
 * Makes a call with a signal and a timeout. Throws DeadlineExceeded when it takes longer, even if the call ignores
 * both.
 */
export function callWithin<T>(
  clock: Clock,
  timeoutMs: number,
  signal: AbortSignal,
  call: (options: CallOptions & { readonly timeoutMs: number }) => Promise<T>,
): Promise<T> {
  return within(clock, timeoutMs, signal, (limited) => call({ signal: limited, timeoutMs }));
}

import { Code, isSwarmError, within, type Clock } from '../base/index.js';

/** Like `within`, where a timeout is no failure. Resolves to whether the work has ended in time. */
export async function atMost(
  clock: Clock,
  timeoutMs: number,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<void>,
): Promise<boolean> {
  try {
    await within(clock, timeoutMs, signal, work);
    return true;
  } catch (error) {
    if (signal.aborted || !isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
    return false;
  }
}

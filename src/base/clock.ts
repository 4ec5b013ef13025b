import { offAbort, onAbort } from './async/cancellation.js';

/** A pending callback of a {@link Clock}. */
export interface Timer {
  /** Cancels the callback. Harmless when it has already run. */
  cancel(): void;
}

/** The only source of time. Real in `platform`, virtual in `sim`. */
export interface Clock {
  /** Milliseconds since the Unix epoch; may jump by days, both ways. Only for timestamps that others see. */
  nowMs(): number;
  /** Milliseconds from an arbitrary start; never goes back. For durations, timers and deadlines. */
  monotonicMs(): number;
  /** Calls back once, no earlier than `delayMs` from now (0 = as soon as the loop is free). */
  setTimer(delayMs: number, callback: () => void): Timer;
}

/** One moment on both scales of a clock. */
export interface Instant {
  /** As `Clock.nowMs`: to store, and to compare with stored times. */
  readonly nowMs: number;
  /** As `Clock.monotonicMs`: for timers and deadlines. */
  readonly monotonicMs: number;
}

export function instantOf(clock: Clock): Instant {
  return { nowMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
}

/**
 * Converts a stored wall-clock time to the monotonic scale. A time in the future counts as now: the clock that wrote it
 * was ahead, and a wait that starts then must not take longer than it should.
 */
export function monotonicAt(writtenMs: number, { nowMs, monotonicMs }: Instant): number {
  return monotonicMs - Math.max(0, nowMs - writtenMs);
}

/** Resolves after `delayMs`; rejects with the signal's reason as soon as it aborts. */
export function sleep(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) {
      reject(signal.reason as Error);
      return;
    }
    const timer = clock.setTimer(delayMs, () => {
      offAbort(signal, giveUp);
      resolve();
    });
    const giveUp = (): void => {
      timer.cancel();
      reject(signal.reason as Error);
    };
    onAbort(signal, giveUp);
  });
}

export interface Polling {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly periodMs: number;
  /** Without it, only the signal ends the wait. */
  readonly timeoutMs?: number | undefined;
}

/** Looks again and again until `look` returns a value. The result is undefined if the time runs out first. */
export async function pollUntil<T>(
  look: () => Promise<T | undefined>,
  { clock, signal, periodMs, timeoutMs = Infinity }: Polling,
): Promise<T | undefined> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (;;) {
    const seen = await look();
    if (seen !== undefined || clock.monotonicMs() >= deadlineMs) return seen;
    await sleep(clock, periodMs, signal);
  }
}

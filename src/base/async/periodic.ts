import { sleep, type Clock } from '../clock.js';
import type { FeatureLog } from '../logger.js';
import { errorText } from '../swarm-error.js';
import { reportBug } from './supervisor.js';

/**
 * The distance between the times at which periodic work runs. Waking an idle process costs more than most of that work,
 * so all of it shares these wake-ups.
 */
export const GRID_MS = 5_000;

/**
 * The delay until periodic work runs again: on the grid, and at most `periodMs` from now. It may be almost 0, so it
 * suits neither a timeout nor a back-off. A period below {@link GRID_MS} counts as that.
 */
export function delayOnGrid(clock: Clock, periodMs: number): number {
  const nowMs = clock.monotonicMs();
  return nextOnGrid(nowMs, periodMs) - nowMs;
}

/** As {@link delayOnGrid}, but the time itself. Both times are on the scale of `Clock.monotonicMs`. */
export function nextOnGrid(fromMs: number, periodMs: number): number {
  const steps = Math.max(1, Math.floor(periodMs / GRID_MS));
  return (Math.floor(fromMs / GRID_MS) + steps) * GRID_MS;
}

export interface PeriodicWork {
  readonly periodMs: number;
  /** Whether the first run is at once, instead of after one period. */
  readonly startsAtOnce?: boolean;
  /** The log message for a failed run, such as "cannot update the findings, will retry". */
  readonly failure: string;
  readonly work: () => Promise<unknown>;
}

/**
 * Repeats work on the grid until the signal aborts, and then rejects with its reason. A failed run does not end the loop.
 * Only the first of several failures in a row is logged as a warning.
 */
export async function runPeriodically(
  { periodMs, startsAtOnce = false, failure, work }: PeriodicWork,
  { clock, log }: { readonly clock: Clock; readonly log: FeatureLog },
  signal: AbortSignal,
): Promise<never> {
  let isFailing = false;
  if (!startsAtOnce) await sleep(clock, delayOnGrid(clock, periodMs), signal);
  for (;;) {
    try {
      await work();
      isFailing = false;
    } catch (error) {
      signal.throwIfAborted();
      reportBug(log, error);
      log[isFailing ? 'debug' : 'warn']({ error: errorText(error) }, failure);
      isFailing = true;
    }
    await sleep(clock, delayOnGrid(clock, periodMs), signal);
  }
}

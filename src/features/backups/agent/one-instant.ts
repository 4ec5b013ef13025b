import type { CopiedChanges, WatchedVolume } from '../../../agent/exec/index.js';
import { refusal, sleep, type Clock } from '../../../base/index.js';

/**
 * The most rounds of copying before a pause. Each round has fewer changes to copy than the one before, and its duration
 * predicts the length of the pause.
 */
const PREPARATIONS_MAX = 3;

/** Once a round of copying is this fast, the pause begins without a further round. */
const SHORT_PAUSE_MS = 100;

const PAUSES_MAX = 2;

/** The delay after a failed pause, in which the application can catch up before the next pause. */
const BETWEEN_PAUSES_MS = 5_000;

/**
 * Copies a volume's changed files as they are at one instant. It copies as much as it can while the containers run, and
 * pauses them only for the rest. If the rest is expected to take longer than `limitMs`, it throws without a pause.
 */
export async function copyAtOneInstant(
  volume: Pick<WatchedVolume, 'copy' | 'copyPaused'>,
  limitMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<CopiedChanges> {
  for (let pauses = 1; ; pauses++) {
    let expectedMs = Infinity;
    for (let count = 0; count < PREPARATIONS_MAX && expectedMs > Math.min(SHORT_PAUSE_MS, limitMs); count++) {
      expectedMs = Math.min(expectedMs, (await volume.copy(signal)).durationMs);
    }
    if (expectedMs > limitMs) {
      throw refusal(
        `the changing files need a pause of about ${seconds(expectedMs)}, and the limit is ${limitMs / 1_000} s`,
      );
    }
    try {
      const neededMs = pauses === PAUSES_MAX ? limitMs : Math.min(limitMs, 2 * (expectedMs + SHORT_PAUSE_MS));
      return await volume.copyPaused(neededMs, signal);
    } catch (error) {
      if (pauses === PAUSES_MAX) throw error;
    }
    await sleep(clock, BETWEEN_PAUSES_MS, signal);
  }
}

/** Formats a duration for messages, such as `0.25 s`. */
export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(2)} s`;
}

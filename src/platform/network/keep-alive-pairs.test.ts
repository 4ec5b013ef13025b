import { expect, it } from 'vitest';

import { areTakingTurns, secondDelayMs } from './keep-alive-pairs.js';

/** The kernel sends a keep-alive one second after the last answer. A connection takes two round trips to open. */
it.each([0, 40, 160, 300, 600])(
  'two connections take turns at any moment, with a round trip of %i ms',
  (roundTripMs) => {
    const periodMs = 1_000 + roundTripMs;
    const openingMs = 2 * roundTripMs;
    const secondOpenMs = secondDelayMs(periodMs, openingMs) + openingMs;
    const timesAt = (sinceOpenMs: number) => ({ sinceAnswerMs: sinceOpenMs % periodMs, periodMs });
    for (let nowMs = secondOpenMs; nowMs < 10_000; nowMs += 70) {
      expect(areTakingTurns(timesAt(nowMs), timesAt(nowMs - secondOpenMs))).toBe(true);
      expect(areTakingTurns(timesAt(nowMs), timesAt(nowMs + 100))).toBe(false);
    }
  },
);

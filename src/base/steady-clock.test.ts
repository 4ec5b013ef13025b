import { expect, it } from 'vitest';

import { SteadyClock } from './steady-clock.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const START_MS = 1_000 * DAY_MS;

function begin({ lastMs = START_MS, errorMs = 0 } = {}) {
  const machine = { passedMs: 0, errorMs };
  const steady = new SteadyClock(
    { nowMs: () => START_MS + machine.passedMs + machine.errorMs, monotonicMs: () => machine.passedMs },
    lastMs,
  );
  /** Sets the wall clock off by so much, lets time pass, and returns how far the steady clock is from the true time. */
  const errorAfter = (wallErrorMs: number, durationMs: number): number => {
    machine.errorMs = wallErrorMs;
    steady.nowMs();
    machine.passedMs += durationMs;
    return steady.nowMs() - START_MS - machine.passedMs;
  };
  return errorAfter;
}

it('follows a small correction at once', () => {
  expect(begin()(MINUTE_MS, 0)).toBe(MINUTE_MS);
});

it('ignores jumps ahead that are corrected within a day, however often they come', () => {
  const errorAfter = begin();
  for (let round = 0; round < 3; round++) {
    expect(errorAfter(15 * DAY_MS, 23 * HOUR_MS)).toBe(0);
    expect(errorAfter(0, MINUTE_MS)).toBe(0);
  }
});

it('follows a jump ahead after a day, but not a further one at the end of that day', () => {
  const errorAfter = begin();
  expect(errorAfter(HOUR_MS, DAY_MS - MINUTE_MS)).toBe(0);
  expect(errorAfter(15 * DAY_MS, MINUTE_MS)).toBe(HOUR_MS);
});

it('is never ahead of the wall clock, and is right again as soon as that is', () => {
  const errorAfter = begin();
  expect(errorAfter(-5 * DAY_MS, HOUR_MS)).toBe(-5 * DAY_MS);
  expect(errorAfter(0, 0)).toBe(0);
});

it('continues from its last reading after a reboot with a wrong clock, and catches up within a day', () => {
  const errorAfter = begin({ lastMs: START_MS - HOUR_MS, errorMs: 15 * DAY_MS });
  expect(errorAfter(15 * DAY_MS, HOUR_MS)).toBe(-HOUR_MS);
  expect(errorAfter(0, DAY_MS)).toBe(0);
});

import { expect, it } from 'vitest';

import { StuckLeader } from './stuck-leader.js';

it.each([
  [29_000, false, false],
  [30_000, false, true],
  [2_900, true, false],
  [3_000, true, true],
])('after a write of %i ms (the others are ahead: %s), hands over: %s', (writingMs, isOvertaken, handsOver) => {
  const delays = { nowMs: 100_000, electionMs: 1_000, heldMs: 0, applyingMs: 0, writingMs, isOvertaken };
  expect(new StuckLeader().decide(delays) !== undefined).toBe(handsOver);
});

import { expect, it } from 'vitest';

import { needsAnotherPass } from './live-copy.js';

it.each([
  [[100], true],
  [[60_000, 5_000], true],
  [[60_000, 400], false],
  [[60_000, 5_000, 4_500], false],
  [Array.from({ length: 10 }, (_, at) => 2 ** (20 - at)), false],
])('repeats a pass only while that shortens the outage: %j', (durationsMs, isRepeated) => {
  expect(needsAnotherPass(durationsMs)).toBe(isRepeated);
});

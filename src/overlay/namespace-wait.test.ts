import { expect, it } from 'vitest';

import { NEVER } from '../base/index.js';
import { SimClock } from '../sim/clock.js';
import { untilNamespace } from './namespace-wait.js';

it.each([
  { appearsMs: 50, lateMsMax: 4, looksMax: 15 },
  { appearsMs: 20_000, lateMsMax: 400, looksMax: 300 },
])('finds a namespace that appears after $appearsMs ms, with few looks', async ({ appearsMs, lateMsMax, looksMax }) => {
  const clock = new SimClock();
  const sinceMs = clock.monotonicMs();
  const looksMs: number[] = [];
  const exists = (): boolean => {
    const waitedMs = clock.monotonicMs() - sinceMs;
    looksMs.push(waitedMs);
    return waitedMs >= appearsMs;
  };
  await Promise.all([untilNamespace(exists, clock, NEVER), clock.advance(2 * appearsMs)]);
  expect(looksMs.at(-1)).toBeGreaterThanOrEqual(appearsMs);
  expect(looksMs.at(-1)).toBeLessThanOrEqual(appearsMs + lateMsMax);
  expect(looksMs.length).toBeLessThanOrEqual(looksMax);
});

import { expect, it } from 'vitest';

import { SimClock } from '../../sim/index.js';
import type { GiveWay } from '../../store/index.js';
import { answersFirst } from './give-way.js';

/** Commits once after each pause, and returns how long the components then waited, in milliseconds. */
async function waits(origin: Parameters<GiveWay>[1], pausesMs: readonly number[]): Promise<readonly number[]> {
  const clock = new SimClock();
  const giveWay = answersFirst(clock);
  const waitedMs: number[] = [];
  for (const [at, pauseMs] of pausesMs.entries()) {
    await clock.advance(pauseMs);
    const startMs = clock.monotonicMs();
    giveWay(() => waitedMs.push(clock.monotonicMs() - startMs), origin);
    while (waitedMs.length === at) await clock.advance(1);
  }
  return waitedMs;
}

it('wakes the components a millisecond after a single write of a client', async () => {
  expect(await waits('transaction', [0, 100, 4])).toEqual([1, 1, 1]);
});

it('wakes them every five milliseconds while writes follow each other', async () => {
  expect(await waits('transaction', [0, 0, 2, 0, 100])).toEqual([1, 5, 3, 5, 1]);
});

it.each(['batch', 'log'] as const)('does not make them wait after a commit from a %s', async (origin) => {
  expect(await waits(origin, [0, 0])).toEqual([0, 0]);
});

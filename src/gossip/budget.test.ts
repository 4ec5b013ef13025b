import { describe, expect, it } from 'vitest';

import { SimClock } from '../sim/index.js';
import { Budget } from './budget.js';

function spendAll(budget: Budget, has: 'hasCapacity' | 'hasReserve'): number {
  let count = 0;
  for (; budget[has]; count++) budget.spendDatagram();
  return count;
}

describe('the budget', () => {
  it('keeps a reserve, and gives a late node fewer packets', async () => {
    const clock = new SimClock();
    const budget = new Budget(clock);
    expect([spendAll(budget, 'hasCapacity'), spendAll(budget, 'hasReserve')]).toEqual([1_800, 600]);
    await clock.advance(1_000);
    expect([budget.hasCapacity, spendAll(budget, 'hasReserve')]).toEqual([false, 250]);
    budget.onTick(1_000);
    await clock.advance(1_000);
    expect(spendAll(budget, 'hasReserve')).toBe(125);
  });

  it('slows down for several late members, but not for one', () => {
    const budget = new Budget(new SimClock());
    const slowdownAfter = (...late: readonly string[]): number => {
      for (const name of late) budget.onHeard(name, budget.tickMs);
      budget.onTick(0);
      return budget.slowdown;
    };
    expect([slowdownAfter('a'), slowdownAfter('a'), slowdownAfter('b'), slowdownAfter('a', 'b')]).toEqual([1, 1, 2, 4]);
  });

  it('is calm again within 6 s after any lateness', () => {
    const budget = new Budget(new SimClock());
    for (let tick = 0; tick < 100; tick++) budget.onTick(60_000);
    expect(budget.slowdown).toBe(8);
    let ms = 0;
    for (; !budget.isCalm; budget.onTick(0)) ms += budget.tickMs;
    expect(ms).toBeLessThan(6_000);
  });
});

import { expect, it, onTestFinished, vi } from 'vitest';

import { delayOnGrid, GRID_MS } from '../base/index.js';
import { SystemClock } from './clock.js';

const BUSY_MS = 12;

function spin(clock: SystemClock): void {
  const untilMs = clock.monotonicMs() + BUSY_MS;
  while (clock.monotonicMs() < untilMs);
}

it('long callbacks of timers without delay let other events run in between, and keep their order', async () => {
  const clock = new SystemClock();
  const order: string[] = [];
  await new Promise<void>((resolve) => {
    clock.setTimer(0, () => {
      order.push('first');
      setTimeout(() => order.push('something else'), 1);
      spin(clock);
    });
    clock.setTimer(0, () => order.push('second'));
    clock.setTimer(0, () => {
      order.push('third');
      resolve();
    });
  });
  expect(order).toEqual(['first', 'something else', 'second', 'third']);
});

it('a timer without delay can still be cancelled after it was postponed', async () => {
  const clock = new SystemClock();
  let called = false;
  await new Promise<void>((resolve) => {
    clock.setTimer(0, () => spin(clock));
    const late = clock.setTimer(0, () => {
      called = true;
    });
    setImmediate(() => {
      late.cancel();
      setTimeout(resolve, 5);
    });
  });
  expect(called).toBe(false);
});

it('timers without delay that start new ones forever do not starve the others', async () => {
  const clock = new SystemClock();
  let isOver = false;
  const goOn = (): void => {
    spin(clock);
    if (!isOver) clock.setTimer(0, goOn);
  };
  clock.setTimer(0, goOn);
  let made = 0;
  await new Promise<void>((resolve) => {
    for (let at = 0; at < 200; at++) {
      clock.setTimer(0, () => {
        made += 1;
        if (made === 200) resolve();
      });
    }
  });
  isOver = true;
  expect(made).toBe(200);
});

it('timers for one time on the grid share a timer of Node.js, and can be cancelled one by one', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const clock = new SystemClock();
  const called: string[] = [];
  const start = (name: string, periodMs: number) => {
    vi.advanceTimersByTime(70);
    return clock.setTimer(delayOnGrid(clock, periodMs), () => called.push(name));
  };
  start('first', GRID_MS);
  start('cancelled', GRID_MS).cancel();
  start('last', GRID_MS);
  start('cancelled and alone', 2 * GRID_MS).cancel();
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(delayOnGrid(clock, GRID_MS) - 1);
  expect(called).toEqual([]);
  vi.runAllTimers();
  expect(called).toEqual(['first', 'last']);
});

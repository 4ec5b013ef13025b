import { expect, it } from 'vitest';

import { SimClock } from '../../sim/index.js';
import { SILENT_LOGGER } from '../logger.js';
import { GRID_MS, runPeriodically, type PeriodicWork } from './periodic.js';

function start(clock: SimClock, work: Omit<PeriodicWork, 'failure'>, log = SILENT_LOGGER): AbortController {
  const stop = new AbortController();
  runPeriodically({ ...work, failure: 'cannot work' }, { clock, log }, stop.signal).catch(() => undefined);
  return stop;
}

it('wakes loops that started at different times together, and none later than its period', async () => {
  const clock = new SimClock();
  const short: number[] = [];
  const long: number[] = [];
  await clock.advance(1_300);
  start(clock, { periodMs: GRID_MS, work: async () => short.push(clock.monotonicMs()) });
  await clock.advance(2_100);
  start(clock, { periodMs: 2 * GRID_MS + 2_000, work: async () => long.push(clock.monotonicMs()) });
  await clock.advance(17_000);
  expect(short).toEqual([5_000, 10_000, 15_000, 20_000]);
  expect(long).toEqual([10_000, 20_000]);
});

it('goes on after failures, warns once for each series of them, and reports bugs', async () => {
  const clock = new SimClock();
  const events: string[] = [];
  const log = {
    ...SILENT_LOGGER,
    warn: () => events.push('warn'),
    debug: () => events.push('debug'),
    reportFailure: () => events.push('bug'),
  };
  const failures = [true, true, false, true];
  const work = async (): Promise<void> => {
    if (failures.shift() === true) throw new Error('broken');
  };
  const stop = start(clock, { periodMs: GRID_MS, startsAtOnce: true, work }, log);
  await clock.advance(3 * GRID_MS);
  expect(events).toEqual(['bug', 'warn', 'bug', 'debug', 'bug', 'warn']);
  stop.abort();
  expect(clock.pendingTimers).toBe(0);
});

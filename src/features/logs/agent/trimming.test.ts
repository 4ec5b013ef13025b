import { expect, it } from 'vitest';

import { canceled, SILENT_LOGGER } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import type { Limits, LogStore } from '../model/log-store.js';
import { LogKeeper } from './log-keeper.js';

it('does not trim by the default limits while no leader has announced any', async () => {
  const clock = new SimClock();
  const given: (Limits | undefined)[] = [];
  const store = {
    trimmedMs: async () => undefined,
    trim: async (_nowMs: number, limits?: Limits) => void given.push(limits),
  } as unknown as LogStore;
  const keeper = new LogKeeper({ store, tasks: () => [], isRestricted: () => false, clock, log: SILENT_LOGGER });
  const life = new AbortController();
  const running = keeper.run(life.signal).catch(() => undefined);
  await clock.advance(90_000);
  life.abort(canceled('the test'));
  await running;
  expect(given).toEqual([undefined]);
});

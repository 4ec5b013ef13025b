import { expect, it } from 'vitest';

import { MINUTE_MS, SECOND_MS } from '../../base/index.js';
import { SimClock } from '../../sim/clock.js';
import { watchForHang } from './hang-watch.js';

function watchedProcess() {
  const clock = new SimClock();
  const watched = { isHanging: false, pings: 0, hangs: 0 };
  const watch = watchForHang(clock, {
    ping: () => {
      watched.pings++;
      return watched.isHanging ? new Promise(() => undefined) : Promise.resolve();
    },
    onHang: () => void watched.hangs++,
  });
  return { clock, watched, watch };
}

it('pings a process that answers six times a minute, until it is canceled', async () => {
  const { clock, watched, watch } = watchedProcess();
  await clock.advance(MINUTE_MS);
  watch.cancel();
  await clock.advance(MINUTE_MS);
  expect(watched).toMatchObject({ pings: 6, hangs: 0 });
});

it.each([0, 5, 9])('notices after 15 to 25 s that a process hangs since second %i', async (second) => {
  const { clock, watched } = watchedProcess();
  await clock.advance(second * SECOND_MS);
  watched.isHanging = true;
  await clock.advance(15 * SECOND_MS);
  expect(watched.hangs).toBe(0);
  await clock.advance(10 * SECOND_MS);
  expect(watched.hangs).toBe(1);
});

import { expect, it } from 'vitest';

import { aborted, sleep } from '../base/index.js';
import { SimClock } from '../sim/index.js';
import { takeoverTimeMs } from './compose/client/takeover.js';
import { TimeLimit } from './time-limit.js';

it('aborts a step soon after the deadline, and names the innermost', async () => {
  const clock = new SimClock();
  using limit = new TimeLimit(clock, 60_000);
  const build = limit.waitingFor(
    'the build',
    aborted(limit.signal).then(() => limit.signal.throwIfAborted()),
  );
  const ended = limit.waitingFor('the deployment', build).catch(() => undefined);
  await clock.advance(69_000);
  expect([limit.leftMs, limit.signal.aborted, limit.failure]).toEqual([0, false, undefined]);
  await clock.advance(1_000);
  await ended;
  expect(limit.failure?.message).toMatch(/^gave up waiting for the build/);
});

it('does not count the time of a question', async () => {
  const clock = new SimClock();
  using limit = new TimeLimit(clock, 60_000);
  await clock.advance(20_000);
  const answer = limit.pausedFor(sleep(clock, 600_000, limit.signal));
  await clock.advance(600_000);
  await answer;
  expect([limit.leftMs, limit.signal.aborted]).toEqual([40_000, false]);
  await clock.advance(50_000);
  expect(limit.signal.aborted).toBe(true);
});

it('gives a takeover the time that is left, but a minute at least', () => {
  expect([200_000, 0].map((leftMs) => takeoverTimeMs(300_000, leftMs))).toEqual([200_000, 60_000]);
  expect([takeoverTimeMs(20_000, 0), takeoverTimeMs(undefined, Infinity)]).toEqual([20_000, undefined]);
});

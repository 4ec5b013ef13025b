import { expect, it } from 'vitest';

import { NEVER, sleep } from '../../base/index.js';
import { SimClock } from '../../sim/index.js';
import { firstToAnswer } from './first-to-answer.js';

/** @param timesMs how long each attempt takes. One with a negative time fails then. */
async function race(...timesMs: readonly number[]) {
  const clock = new SimClock();
  const [startMs, started] = [clock.monotonicMs(), [] as number[]];
  const attempts = timesMs.map((ms, at) => async (signal: AbortSignal) => {
    started.push(at);
    await sleep(clock, Math.abs(ms), signal);
    if (ms < 0) throw new Error(`no ${at}`);
    return at;
  });
  const ended = firstToAnswer(clock, attempts, () => undefined, NEVER).then(
    (winner) => ({ winner, afterMs: clock.monotonicMs() - startMs, started }),
    (error: AggregateError) => error.errors.map(String),
  );
  await clock.advance(60_000);
  return ended;
}

it('asks no other manager while the first answers in time', async () => {
  expect(await race(2_000, 1)).toEqual({ winner: 0, afterMs: 2_000, started: [0] });
});

it('takes the next at once after a refusal, and within 5 s after silence', async () => {
  expect(await race(-10, 400)).toMatchObject({ winner: 1, afterMs: 410 });
  expect(await race(25_000, 25_000, 400)).toMatchObject({ winner: 2, afterMs: 3_900 });
});

it('keeps waiting for a slow one, and tells why each has failed', async () => {
  expect(await race(9_000, -10)).toMatchObject({ winner: 0 });
  expect(await race(-9_000, -10)).toEqual(['Error: no 0', 'Error: no 1']);
});

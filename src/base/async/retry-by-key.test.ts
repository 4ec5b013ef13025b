import { describe, expect, it } from 'vitest';

import { SimClock } from '../../sim/index.js';
import { RetryByKey } from './retry-by-key.js';

/** A queue on virtual time. The first letter of a key is its lane. */
function world(work: (key: string, atMs: number) => Promise<void>) {
  const clock = new SimClock();
  const failures: string[] = [];
  const queue = new RetryByKey(
    { firstDelayMs: 100, maxDelayMs: 1000, perLaneMax: 2 },
    {
      clock,
      log: undefined,
      laneOf: (key) => key.slice(0, 1),
      work: (key) => work(key, clock.monotonicMs()),
      onFailure: (key, attempts) => failures.push(`${key} ${attempts}`),
    },
  );
  const stop = new AbortController();
  const running = queue.run(stop.signal);
  return {
    clock,
    queue,
    failures,
    stop: async () => {
      stop.abort(new Error('stop'));
      await running;
    },
  };
}

describe('work by key', () => {
  it('repeats what failed after waits that double up to a limit', async () => {
    const atMs: number[] = [];
    const { clock, queue, failures, stop } = world(async (_key, now) => {
      atMs.push(now);
      throw new Error('no');
    });
    queue.push('a');
    await clock.advance(4000);
    const waits = atMs.slice(1).map((time, index) => time - (atMs[index] ?? 0));
    expect(waits).toEqual([100, 200, 400, 800, 1000, 1000]);
    expect(failures.slice(0, 2)).toEqual(['a 1', 'a 2']);
    await stop();
  });

  it('forgets a key that succeeded, and starts with short waits when it is pushed again', async () => {
    const atMs: number[] = [];
    const { clock, queue, stop } = world(async (_key, now) => {
      atMs.push(now);
      if (atMs.length !== 4) throw new Error('no');
    });
    queue.push('a');
    await clock.advance(400);
    queue.push('a');
    await clock.settle();
    expect(atMs).toEqual([0, 100, 300, 400]);
    expect(queue.size).toBe(0);
    await stop();
  });

  it('works on a key once at a time, and once more when asked meanwhile', async () => {
    let done = Promise.withResolvers<void>();
    let begun = 0;
    const { clock, queue, stop } = world(() => {
      begun++;
      return done.promise;
    });
    queue.push('a');
    await clock.settle();
    queue.push('a');
    queue.push('a');
    await clock.settle();
    expect(begun).toBe(1);
    done.resolve();
    done = Promise.withResolvers<void>();
    done.resolve();
    await clock.settle();
    expect(begun).toBe(2);
    await stop();
  });

  it('does not let a hanging lane block another', async () => {
    const begun: string[] = [];
    const hanging = Promise.withResolvers<void>();
    const { clock, queue, stop } = world(async (key) => {
      begun.push(key);
      if (key.startsWith('h')) await hanging.promise;
    });
    for (const key of ['h1', 'h2', 'h3', 'a1']) queue.push(key);
    await clock.settle();
    expect(begun).toEqual(['h1', 'h2', 'a1']);
    hanging.resolve();
    await clock.settle();
    expect(begun).toEqual(['h1', 'h2', 'a1', 'h3']);
    await stop();
  });
});

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { MessageType } from '../../raft/index.js';
import { BackOff } from './back-off.js';
import { ByteBudget } from './byte-budget.js';
import { SendQueue } from './send-queue.js';
import { snapshotChunks } from './snapshot-chunks.js';
import { append, signalOf, snapshotOf } from './world.test-helper.js';

const NEVER = new AbortController().signal;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('the byte budget', () => {
  it('admits requests in order until its bytes are used up', async () => {
    const budget = new ByteBudget(100);
    const gone: number[] = [];
    for (const bytes of [60, 40, 50, 10, 300, 1]) void budget.acquire(bytes, NEVER).then(() => gone.push(bytes));
    await turn();
    expect(gone).toEqual([60, 40]);
    budget.release(60);
    await turn();
    expect(gone).toEqual([60, 40, 50, 10]);
    for (const bytes of [40, 50, 10]) budget.release(bytes);
    await turn();
    expect(gone).toEqual([60, 40, 50, 10, 300]);
    budget.release(300);
    await turn();
    expect(gone.at(-1)).toBe(1);
    expect(budget.used).toBe(1);
  });

  it('drops aborted requests, and admits the next one', async () => {
    const budget = new ByteBudget(100);
    await budget.acquire(90, NEVER);
    const life = new AbortController();
    const large = budget.acquire(50, life.signal);
    let isGone = false;
    void budget.acquire(10, NEVER).then(() => {
      isGone = true;
    });
    life.abort(new Error('enough'));
    await expect(large).rejects.toThrow('enough');
    await turn();
    expect(isGone).toBe(true);
    expect(budget.used).toBe(100);
    await expect(budget.acquire(1, life.signal)).rejects.toThrow('enough');
  });
});

describe('the send queue', () => {
  it('returns waiting messages in order, up to a number of bytes', () => {
    const queue = new SendQueue(10);
    for (const bytes of [100, 100, 5_000, 100]) queue.push(append(1n, 2n, BigInt(bytes), bytes));
    expect(queue.take(1_000).map(({ index }) => index)).toEqual([100n, 100n]);
    expect(queue.take(1_000).map(({ index }) => index)).toEqual([5_000n]);
    expect(queue.take(1_000)).toHaveLength(1);
    expect(queue.take(1_000)).toEqual([]);
  });

  it('refuses messages above its limit, and ends once it is empty', async () => {
    const queue = new SendQueue(2);
    expect([1n, 2n, 3n].map((index) => queue.push(append(1n, 2n, index)))).toEqual([true, true, false]);
    queue.end();
    expect(await queue.wait(NEVER)).toBe(true);
    queue.take(10_000);
    expect(queue.push(append(1n, 2n, 4n))).toBe(false);
    expect(await queue.wait(NEVER)).toBe(false);
  });

  it('keeps only the newest message of each type, and none with entries, for an unreachable member', () => {
    const queue = new SendQueue(10);
    queue.push(append(1n, 2n, 1n));
    queue.push(signalOf(MessageType.MsgVote, 1n, 2n, 2n));
    queue.push(signalOf(MessageType.MsgHeartbeat, 1n, 2n, 3n));
    queue.push(signalOf(MessageType.MsgVote, 1n, 2n, 4n));
    expect(queue.keepNewest()).toBe(2);
    expect(queue.take(10_000).map(({ index }) => index)).toEqual([3n, 4n]);
  });
});

it('pauses between tries double up to the longest, and start over after a good connection', () => {
  const backOff = new BackOff(100, 500);
  expect([0, 0, 10, 0, 0].map((connectedMs) => backOff.pauseMs(connectedMs))).toEqual([100, 200, 400, 500, 500]);
  expect(backOff.pauseMs(1_000)).toBe(0);
  expect(backOff.pauseMs(0)).toBe(100);
  backOff.reset();
  expect(backOff.pauseMs(0)).toBe(100);
});

it('the pieces of a snapshot are its data in order, each no larger than allowed', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 500 }), fc.integer({ min: 1, max: 200 }), (data, bytes) => {
      const parts = [...snapshotChunks(snapshotOf(1n, 2n, data), bytes)].map(({ snapshot }) => snapshot?.data);
      expect(Buffer.concat(parts.map((part) => part ?? new Uint8Array(0)))).toEqual(Buffer.from(data));
      expect(parts.every((part) => (part?.length ?? 0) <= bytes)).toBe(true);
    }),
  );
});

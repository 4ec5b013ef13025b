import { createHash } from 'node:crypto';
import { getEventListeners } from 'node:events';

import { expect, test } from 'vitest';

import { SimClock } from '../sim/index.js';
import {
  AsyncQueue,
  Code,
  ID_LENGTH,
  LinkedController,
  monotonicAt,
  NEVER,
  newId,
  onAbort,
  orAborted,
  scratchBytes,
  SwarmError,
  WakeUp,
} from './index.js';

const never = new AbortController().signal;

test.each([0x00, 0x7f, 0xff])('ids have the same length for all random bytes (%i)', (byte) => {
  const id = newId({ bytes: (count) => new Uint8Array(count).fill(byte), float: () => 0 });
  expect(id).toMatch(/^[0-9a-z]{25}$/);
  expect(id).toHaveLength(ID_LENGTH);
});

test('an id has the digits of its random number in base 36, without the first and the last', () => {
  for (let seed = 0; seed < 500; seed++) {
    const bytes = createHash('sha256').update(String(seed)).digest().subarray(0, 17);
    const digits = (BigInt(`0x${bytes.toString('hex')}`) | (1n << 135n)).toString(36);
    expect(newId({ bytes: () => bytes, float: () => 0 })).toBe(digits.slice(1, -1));
  }
});

test('errors print as grpc-go prints them', () => {
  expect(new SwarmError(Code.NOT_FOUND, 'node x not found').rpcText).toBe(
    'rpc error: code = NotFound desc = node x not found',
  );
});

test('a notification before the wait is not lost, and many count once', async () => {
  const wakeUp = new WakeUp();
  wakeUp.notify();
  wakeUp.notify();
  await wakeUp.wait(never);
  const controller = new AbortController();
  const second = wakeUp.wait(controller.signal);
  controller.abort(new Error('stop'));
  await expect(second).rejects.toThrow('stop');
});

test.each([-86_400_000, 86_400_000])(
  'a wait takes as long as it should when the clock is set by %i ms',
  async (byMs) => {
    const clock = new SimClock();
    let isOver = false;
    const dueMs = clock.monotonicMs() + 1_000;
    clock.jump(byMs);
    const waiting = new WakeUp().waitUntil(clock, dueMs, never).then(() => (isOver = true));
    await clock.advance(999);
    expect(isOver).toBe(false);
    clock.jump(byMs);
    await clock.advance(1);
    await waiting;
  },
);

test('a stored time is converted to the monotonic clock, and a future one becomes now', () => {
  const now = { nowMs: 1_000_000, monotonicMs: 50 };
  expect([999_990, 1_000_000, 2_000_000].map((writtenMs) => monotonicAt(writtenMs, now))).toEqual([40, 50, 50]);
});

test('a queue refuses what is over its limit and delivers the rest before its end', async () => {
  const queue = new AsyncQueue<number>(2);
  expect([queue.push(1), queue.push(2), queue.push(3)]).toEqual([true, true, false]);
  queue.close(new SwarmError(Code.RESOURCE_EXHAUSTED, 'too slow'));
  expect(await queue.takeAll(never)).toEqual([1, 2]);
  await expect(queue.takeAll(never)).rejects.toThrow('too slow');
});

test('a linked controller follows its parent until it is disposed', () => {
  const parent = new AbortController();
  const follows = new LinkedController(parent.signal);
  const free = new LinkedController(parent.signal);
  free[Symbol.dispose]();
  parent.abort(new Error('gone'));
  expect(follows.signal.aborted).toBe(true);
  expect(free.signal.aborted).toBe(false);
});

test('a controller with two parents aborts with the first, for its reason', () => {
  const [call, service] = [new AbortController(), new AbortController()];
  const linked = new LinkedController(call.signal, service.signal);
  service.abort(new Error('the service stops'));
  call.abort(new Error('the caller has gone'));
  expect(linked.signal.reason).toEqual(new Error('the service stops'));
  expect(new LinkedController(NEVER, service.signal).signal.reason).toEqual(new Error('the service stops'));
});

test('a linked controller tells listeners, waits and children once, however often it aborts', async () => {
  const linked = new LinkedController();
  const child = new LinkedController(linked.signal);
  const told: string[] = [];
  const wait = orAborted(new Promise(() => undefined), child.signal);
  onAbort(linked.signal, () => told.push('callback'));
  linked.signal.addEventListener('abort', () => told.push('listener'));
  linked.abort(new Error('first'));
  linked.abort(new Error('second'));
  expect(told.sort()).toEqual(['callback', 'listener']);
  await expect(wait).rejects.toThrow('first');
});

test('scratch bytes have the length asked for, and never overlap', () => {
  const lengths = Array.from({ length: 250 }, (_, at) => (at * 977) % 9000);
  const arrays = lengths.map((length, at) => scratchBytes(length).fill(at));
  expect(arrays.map(({ length }) => length)).toEqual(lengths);
  expect(arrays.every((bytes, at) => bytes.every((byte) => byte === at))).toBe(true);
});

test('a signal has one listener, however many wait for it', async () => {
  const stop = new AbortController();
  const ended = orAborted(Promise.resolve('done'), stop.signal);
  const waits = Array.from({ length: 100 }, () => orAborted(new Promise(() => undefined), stop.signal));
  const linked = new LinkedController(stop.signal);
  expect(getEventListeners(stop.signal, 'abort')).toHaveLength(1);
  expect(await ended).toBe('done');
  stop.abort(new Error('stop'));
  for (const wait of waits) await expect(wait).rejects.toThrow('stop');
  expect(linked.signal.reason).toEqual(new Error('stop'));
});

test('the signal that never aborts keeps no listeners', () => {
  void orAborted(new Promise(() => undefined), NEVER);
  void new LinkedController(NEVER);
  expect(getEventListeners(NEVER, 'abort')).toEqual([]);
});

import { expect, it } from 'vitest';

import { MINUTE_MS } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import { EventCache } from './event-cache.js';
import type { EventHub } from './event-hub.js';

function setUp() {
  const clock = new SimClock();
  const listeners: Parameters<EventHub['listen']>[1][] = [];
  const listen: EventHub['listen'] = (_key, listener) => {
    listeners.push(listener);
    return new DisposableStack();
  };
  const cache = new EventCache<number>({ clock, listen }, 'container');
  let answers = 0;
  return {
    clock,
    sendEvent: () => listeners.forEach((listener) => listener.notify()),
    get: (meanwhile?: () => void) =>
      cache.get(async () => {
        meanwhile?.();
        return ++answers;
      }),
  };
}

it('asks again after an event, and after five minutes without one', async () => {
  const { clock, sendEvent, get } = setUp();
  expect([await get(), await get()]).toEqual([1, 1]);
  sendEvent();
  expect(await get()).toBe(2);
  await clock.advance(5 * MINUTE_MS - 1);
  expect(await get()).toBe(2);
  await clock.advance(1);
  expect(await get()).toBe(3);
});

it('does not keep an answer that an event has overtaken', async () => {
  const { sendEvent, get } = setUp();
  expect([await get(sendEvent), await get(), await get()]).toEqual([1, 2, 2]);
});

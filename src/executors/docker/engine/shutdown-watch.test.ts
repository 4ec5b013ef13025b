import { expect, it } from 'vitest';

import { canceled, type WakeUp } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { watchForShutdown } from './shutdown-watch.js';

/** What is reported within 200 ms after the engine has signalled a container. */
async function reportsWith(greet: (clock: SimClock) => Promise<void>): Promise<readonly boolean[]> {
  const clock = new SimClock();
  const life = new AbortController();
  const reports: boolean[] = [];
  const listen = (_key: string, wakeUp: Pick<WakeUp, 'notify'>): Disposable => {
    wakeUp.notify();
    return { [Symbol.dispose]: () => undefined };
  };
  const engine = { clock, changeEvents: { listen }, client: { greet: () => greet(clock) } };
  watchForShutdown(engine, (isUp) => reports.push(isUp), life.signal).catch(() => undefined);
  await clock.advance(200);
  life.abort(canceled('the test'));
  return reports;
}

it.each<[string, (clock: SimClock) => Promise<void>, readonly boolean[]]>([
  ['answers is up', () => Promise.resolve(), [true]],
  ['refuses connections is down', () => Promise.reject(new Error('refused')), [false]],
  ['does not answer is down', () => new Promise(() => undefined), [false]],
  ['answers late is down until then', (clock) => new Promise((done) => clock.setTimer(150, done)), [false, true]],
])('an engine that signals a container and %s', async (_title, greet, reports) => {
  expect(await reportsWith(greet)).toEqual(reports);
});

import { expect, it } from 'vitest';

import { SimClock } from '../sim/clock.js';
import { SimKernel } from '../sim/kernel.js';
import { SimNetworkMachine } from '../sim/network-machine.js';
import { SeededRandom } from '../sim/random.js';
import { HOST } from './machine.js';
import { Places } from './places.js';

async function outcomeOf(onAttempt: () => void): Promise<unknown> {
  const [clock, random, life] = [new SimClock(), new SeededRandom(1), new AbortController()];
  const machine = new SimNetworkMachine(new SimKernel('192.0.2.1'), { clock, random });
  const places = new Places({ machine, clock, random, onRead: () => undefined, onAttempt }, life.signal);
  const outcome = places.watch(life.signal).catch((error: unknown) => error);
  places.want([{ place: HOST, items: [{ kind: 'pass', name: '' }] }], []);
  await clock.advance(1_000);
  places.want([], []);
  await clock.advance(1_000);
  life.abort('stopped');
  return outcome;
}

it('a loop that ends with a bug stops the networks with that error', async () => {
  const bug = new Error('a bug');
  const onAttempt = (): never => {
    throw bug;
  };
  expect(await outcomeOf(onAttempt)).toBe(bug);
});

it('a loop that ends because its place is empty stops nothing', async () => {
  expect(await outcomeOf(() => undefined)).toBe('stopped');
});

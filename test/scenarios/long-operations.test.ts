// Operations of many steps, each of which could read all that the operation is about. The tests count steps of arrays.
import { expect, it } from 'vitest';

import { swarmctl } from '../../bench/sweep/commands.js';
import { deploy } from '../../bench/sweep/deploy.js';
import { SweptSwarm } from '../../bench/sweep/swept-swarm.js';
import { Target, type Declared } from '../../bench/sweep/target.js';
import { arraySteps } from '../dialogues/array-steps.test-helper.js';

const SMALL = 40;
const FACTOR = 10;

/** Linear work is ten times as much at the larger size, and quadratic work a hundred times. */
const GROWTH_MAX = 30;

interface Operation {
  /** Those of the stack `shop`, which is deployed on one worker before a second one joins. */
  readonly services: (size: number) => Readonly<Record<string, Declared>>;
  readonly command: string;
  /** The code whose steps count. */
  readonly places: RegExp;
}

const OPERATIONS: Readonly<Record<string, Operation>> = {
  'a rebalance': {
    services: (replicas) => ({ web: { replicas } }),
    command: 'service rebalance shop_web',
    places: /features\/rebalance\//,
  },
  'the removal of a stack': {
    services: (size) => Object.fromEntries(Array.from({ length: size }, (_, at) => [`web${at}`, { replicas: 1 }])),
    command: 'stack remove --yes shop',
    places: /features\/(stacks|deployments\/manager\/history)\//,
  },
};

async function stepsOf({ services, command, places }: Operation, size: number): Promise<number> {
  await using swarm = new SweptSwarm(() => 0);
  await swarm.start();
  const shop = new Target(swarm, 'shop', 'a', services(size));
  await swarm.measure(async () => {
    await swarm.addWorker('a', 'main');
    await deploy(shop);
    await swarm.pass(40_000);
    await swarm.addWorker('b', 'main');
    await swarm.pass(1_000);
  });
  const steps = await arraySteps(() =>
    swarm.measure(async () => {
      expect(await swarmctl(shop, command, swarm.signal)).toBeUndefined();
      await swarm.pass(10_000);
    }),
  );
  return [...steps].reduce((sum, [place, count]) => (places.test(place) ? sum + count : sum), 0);
}

it.each(Object.entries(OPERATIONS))('does no quadratic work for %s', async (_, operation) => {
  const small = await stepsOf(operation, SMALL);
  const large = await stepsOf(operation, FACTOR * SMALL);
  expect(large).toBeLessThan(GROWTH_MAX * small);
});

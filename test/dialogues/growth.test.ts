import { expect, it } from 'vitest';

import { NEVER, SILENT_LOGGER } from '../../src/base/index.js';
import { FindingsWatch } from '../../src/features/findings/manager/index.js';
import { arraySteps } from './array-steps.test-helper.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const SMALL = 30;
const FACTOR = 10;

/** Linear work is ten times as much at the larger size, and quadratic work a hundred times. */
const GROWTH_MAX = 30;

/**
 * These look at all nodes, or at all tasks of a service that is being updated, once in each pass. A pass takes all
 * changes that are waiting, but in virtual time each change gets its own.
 */
const ONCE_PER_PASS = /readyNodeIds|placeGroup|#keepsVersion|head-table\.\w+ find/;

/** What a user does with the service `shop_web`, whatever its state. */
const USES = [
  'service ls',
  'service ps shop_web',
  'service inspect shop_web',
  'stack ls',
  'stack ps shop',
  'node ls',
  'service plan shop_web --image web:2',
  'service update shop_web --image web:2',
  'advance 10s',
  'service scale shop_web=1',
  'advance 10s',
];

const range = (count: number): readonly number[] => Array.from({ length: count }, (_, at) => at + 1);
const nodes = (count: number): string =>
  `nodes ${range(count)
    .map((at) => `w${at}`)
    .join(' ')}`;
const deployed = (replicas: number): readonly string[] => [
  `declare web web:1 replicas=${replicas}`,
  'deploy --timeout 10s',
];
const created = (flags: string): readonly string[] => [
  `service create --name shop_web --label com.docker.stack.namespace=shop --image web:1 ${flags}`,
  'advance 10s',
];

const SWARMS: Readonly<Record<string, (size: number) => readonly string[]>> = {
  'replicas run': (size) => [nodes(2), ...deployed(size)],
  'replicas crash': (size) => [nodes(2), 'image web:1 ends=1s exit=1', ...deployed(size)],
  'replicas wait for a drained node': (size) => [nodes(1), 'node drain w1', ...deployed(size)],
  'replicas wait for a lost node': (size) => [nodes(1), ...deployed(size), 'lose w1', 'advance 1m'],
  'replicas fit none of as many nodes': (size) => [
    nodes(size),
    ...created(`--replicas ${size} --constraint node.labels.a==b`),
  ],
  'ports are published, also for IPv6': (size) => {
    const ports = range(size).map((port) => `${port}:${port}`);
    const label = `com.swarmkit.ipv6=${range(size).join()}`;
    const flags = `--ports ${ports.join()} --publish-mode ingress --container-label ${label}`;
    return [nodes(1), 'network create --name ingress --ingress', ...created(flags)];
  },
};

async function stepsOf(commands: readonly string[]): Promise<ReadonlyMap<string, number>> {
  const dialogue = new ServiceDialogue();
  await dialogue.start();
  const { store, clock } = dialogue.world;
  try {
    return await arraySteps(async () => {
      for (const command of [...commands, ...USES]) {
        const answer = await dialogue.answer(command);
        // A deployment in a sick swarm does not end in time.
        if (!command.startsWith('deploy')) expect(answer).not.toMatch(/swarmctl: (?!warning)/);
        await dialogue.world.wait(new FindingsWatch({ store, clock, log: SILENT_LOGGER }).list(NEVER));
      }
    });
  } finally {
    await dialogue.stop();
  }
}

it.each(Object.entries(SWARMS))('does no quadratic work while many %s', async (_, commandsFor) => {
  const small = await stepsOf(commandsFor(SMALL));
  const large = await stepsOf(commandsFor(FACTOR * SMALL));
  const quadratic = [...large].filter(
    ([place, steps]) =>
      !ONCE_PER_PASS.test(place) && steps > GROWTH_MAX * Math.max(small.get(place) ?? 0, FACTOR * SMALL),
  );
  expect(large.size).toBeGreaterThan(0);
  expect(quadratic.map(([place, steps]) => `${place}: ${small.get(place) ?? 0}, then ${steps}`)).toEqual([]);
});

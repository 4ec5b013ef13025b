import { expect, it } from 'vitest';

import { checkoutOf, CRASHING_TAG, SERVER_DIRECTORY } from './project.js';
import { ComposeSwarm } from './swarm.js';

const CONF = `${SERVER_DIRECTORY}/conf`;

/** Compose runs the project on the node, and has written a row to each of its mounts. */
async function begin(node: string) {
  const swarm = await new ComposeSwarm().start();
  await swarm.composeUp(node);
  const containers = () => [...swarm.compose(node).containers.values()];
  const mountedFiles = () =>
    containers().flatMap(({ mounts }) => mounts.map(({ source }) => swarm.files(node, source)));
  for (const files of mountedFiles()) files?.push('row');
  return { swarm, states: () => containers().map(({ state }) => state), mountedFiles };
}

it.each([
  { node: 'w2', stack: 'shop0', directory: '/home/ann/app0' },
  { node: 'm1', stack: 'app0', directory: SERVER_DIRECTORY },
])('takes a project on $node over, moves its data, and hands them back', async ({ node, stack, directory }) => {
  const { swarm, states, mountedFiles } = await begin(node);
  await swarm.succeed(`stack deploy ${stack} --adopt --yes --file ${swarm.checkOut(checkoutOf(), directory)}`);
  expect(states()).toEqual([]);
  await swarm.succeed('data move app0_pg app0_uploads --to w3');
  expect(swarm.files(node, 'app0_pg')).toContain('row');
  for (const volume of ['app0_pg', 'app0_uploads', `${stack}_folder.conf`]) swarm.files('w3', volume)?.push('later');
  await swarm.succeed(`stack rm ${stack} --to-compose --yes`);
  await swarm.composeUp(node);
  expect(mountedFiles()).toEqual(Array.from({ length: 4 }, () => expect.arrayContaining(['row'])));
  expect([swarm.files(node, 'app0_pg'), swarm.files(node, CONF)]).toEqual([
    expect.arrayContaining(['later']),
    expect.arrayContaining(['later']),
  ]);
});

it('starts Compose again if the stack crashes', async () => {
  const { swarm, states } = await begin('w2');
  const file = swarm.checkOut(checkoutOf({ tag: CRASHING_TAG }));
  const outcome = await swarm.run(`stack deploy app0 --adopt --yes --file ${file}`);
  expect(outcome).toEqual({ code: 1, text: expect.stringContaining('cannot start') });
  expect(states()).toEqual(['running', 'running']);
});

it('deploys a preview beside Compose, and deletes its volumes when it expires', async () => {
  const { swarm, states } = await begin('w2');
  const volumes = () => [...swarm.cluster.machines.keys()].filter((node) => swarm.files(node, 'pr1_pg') !== undefined);
  await swarm.succeed(`stack deploy pr1 --preview 1m --yes --file ${swarm.checkOut(checkoutOf())}`);
  expect(volumes()).toHaveLength(1);
  await swarm.cluster.step(120_000);
  expect([volumes(), states()]).toEqual([[], ['running', 'running']]);
});

import { expect, it } from 'vitest';

import { revisionsOf } from '../../../src/features/stacks/model/index.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

it('keeps a revision good whose node has lost its power twice', async () => {
  const swarm = await new ComposeSwarm().start(['m1', 'w2']);
  const { cluster } = swarm;
  const web = { image: 'web:1', deploy: { placement: { constraints: ['node.role==worker'] } } };
  const file = swarm.checkOut({ file: { services: { web }, volumes: {} }, tracked: [] });
  await swarm.succeed(`stack deploy shop --file ${file} --yes`);
  for (const _ of ['first', 'second']) {
    await cluster.step(45_000);
    cluster.crash(swarm.machine('w2'), 'machine');
    cluster.start(swarm.machine('w2'));
  }
  await cluster.step(20_000);
  expect(cluster.view((tx) => revisionsOf(tx, 'shop')).map(({ state }) => state)).toEqual(['good']);
});

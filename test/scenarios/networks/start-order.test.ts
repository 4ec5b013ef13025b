import { expect, it, onTestFinished, vi } from 'vitest';

import { MINUTE_MS } from '../../../src/base/index.js';
import { GossipClient } from '../../../src/overlay/gossip-client.js';
import { Operator } from './operator.js';
import { World } from './world.js';

it('a container waits a second at most for the other nodes to confirm that they know where it is', async () => {
  const world = new World(1, false);
  const operator = new Operator(world);
  await world.addHost('manager');
  await world.step(MINUTE_MS);
  const confirm = vi.spyOn(GossipClient.prototype, 'confirm').mockReturnValue(new Promise(() => undefined));
  onTestFinished(() => confirm.mockRestore());
  await world.cluster.wait(operator.createNetwork('blue').then((id) => operator.createGlobal('web', id)));
  while (confirm.mock.calls.length === 0) await world.step(10);
  await world.step(900);
  expect(world.running).toHaveLength(0);
  await world.step(1_000);
  expect(world.running).toHaveLength(1);
});

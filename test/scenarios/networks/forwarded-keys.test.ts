import { assert, expect, it } from 'vitest';

import { MINUTE_MS } from '../../../src/base/index.js';
import type { Host } from './host.js';
import { Operator } from './operator.js';
import { World } from './world.js';

const keysOf = ({ processes }: Host) => processes.saved?.spec.keys ?? [];

it('after a removal, a node without swarmd gets the new keys from the others, and the removed one does not', async () => {
  const world = new World(1, false);
  for (const role of ['manager', 'worker', 'worker'] as const) await world.addHost(role);
  await world.step(5_000);
  const [manager, absent, removed] = world.hosts;
  const told = absent?.processes.saved?.spec;
  assert(manager !== undefined && absent !== undefined && removed !== undefined && told !== undefined);
  for (const host of [absent, removed]) host.killSwarmd();
  await world.cluster.wait(new Operator(world).removeNode(removed.machine.nodeId));
  await world.step(10 * MINUTE_MS);
  expect(keysOf(removed)).toEqual(told.keys);
  for (const key of told.keys) expect(keysOf(manager)).not.toContainEqual(key);
  expect(keysOf(absent)).toEqual(keysOf(manager));

  // A swarmd that runs, but reaches no manager, keeps sending the old keys.
  await world.cluster.wait(absent.processes.call(world.cluster.clock, (daemon) => daemon.want(told)));
  expect(keysOf(absent)).toEqual(keysOf(manager));
});

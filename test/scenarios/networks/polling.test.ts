import { describe, expect, it, vi } from 'vitest';

import { MINUTE_MS } from '../../../src/base/index.js';
import type { Host } from './host.js';
import { Operator } from './operator.js';
import { World } from './world.js';

/** A manager and a worker, each with a task of one service. */
async function quietSwarm(): Promise<{ readonly world: World; readonly manager: Host; readonly worker: Host }> {
  const world = new World(1, false);
  const operator = new Operator(world);
  for (const role of ['manager', 'worker'] as const) await world.addHost(role);
  await world.cluster.wait(operator.createNetwork('blue').then((id) => operator.createGlobal('web', id)));
  await world.step(MINUTE_MS);
  const [manager, worker] = world.hosts as [Host, Host];
  return { world, manager, worker };
}

function backendsOn({ kernel }: Host): readonly string[] {
  return kernel.places
    .flatMap((place) => kernel.entries(place))
    .flatMap(({ item }) => (item.kind === 'balancer' ? item.services : []))
    .flatMap(({ backends }) => backends);
}

describe('the network process', () => {
  it('checks a container only every five seconds while swarmd and the engine are up', async () => {
    const { world, worker } = await quietSwarm();
    const checks = vi.spyOn(worker.kernel, 'hasContainer');
    await world.step(MINUTE_MS);
    // Each reading of the container's rules looks for it too.
    expect(checks.mock.calls.length).toBeLessThanOrEqual(12 + 2);
  });

  it.each([
    ['the engine is', (host: Host) => host.engine.kill(true)],
    [
      'swarmd and then the engine are',
      (host: Host) => {
        host.killSwarmd();
        host.engine.kill(true);
      },
    ],
  ])('notices within 0.4 s that a container has ended while %s away', async (_who, end) => {
    const { world, manager, worker } = await quietSwarm();
    const checks = vi.spyOn(worker.kernel, 'hasContainer');
    // The next check on the grid is then seconds away.
    while (checks.mock.calls.length === 0) await world.step(100);
    end(worker);
    await world.step(100);
    expect(backendsOn(manager)).toHaveLength(2);
    for (const container of worker.engine.containers.values()) worker.engine.exit(container);
    await world.step(400);
    expect(backendsOn(manager)).toHaveLength(1);
  });
});

import { expect, it, vi } from 'vitest';

import { NEVER } from '../../../src/base/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { Connection } from '../../../src/features/connection.js';
import { listInventory } from '../../../src/features/inventory/client/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { swarm } from '../harness/operated-swarm.js';

const LIVE = { Id: 'c1', Names: ['/live'], State: 'running', Ports: [{ PublicPort: 80, Type: 'tcp' }] };

it('tells why a node has not answered, and does not wait for one that is down', async () => {
  const { cluster, run } = await swarm();
  const [lost, broken] = [cluster.addWorker(), cluster.addWorker()];
  await cluster.step(5_000);
  const { clock, manager } = cluster;
  const connection = new Connection(cluster.network.host(manager.host).dialSocket(CONTROL_SOCKET), clock, NEVER);
  const ask = async () => {
    const startMs = clock.nowMs();
    const nodes = await cluster.wait(listInventory(connection, { compose: true }));
    return [Math.round((clock.nowMs() - startMs) / 1_000), ...(nodes ?? []).map(({ unanswered }) => unanswered)];
  };
  cluster.crash(lost, 'machine');
  broken.executor.stopEngine('kept');
  expect(await ask()).toEqual([
    5,
    '',
    'it has not answered within 5 seconds',
    'simulated: cannot connect to the engine',
  ]);
  broken.executor.startEngine();
  await cluster.step(60_000);
  expect(await ask()).toEqual([0, '', 'it is down', '']);
  expect(await run('proxy enable --detach')).toMatchObject({ code: 0, err: expect.stringContaining('(it is down)') });
});

it("refuses the proxy and a service a worker's port, and every manager names a conflict while it lasts", async () => {
  const { cluster, run, service, findings } = await swarm(3);
  const { executor } = cluster.addWorker();
  executor.plainContainers = [LIVE];
  await cluster.step(5_000);
  expect(await run('proxy enable')).toMatchObject({ code: 1, err: expect.stringContaining('live holds port 80/tcp') });
  const create = 'create --name web --image web --ports 80:80 --publish-mode ingress';
  const refused = await run(`service ${create}`);
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining('live holds port 80') });
  await service(`${create} --lose ${printedIds(refused.err)}`);
  await cluster.step(20_000);
  for (const manager of [...cluster.machines.values()].slice(0, 3)) {
    expect(await findings(manager)).toMatchObject([{ code: 'port-held', subject: 'web' }]);
  }
  executor.plainContainers = [];
  await cluster.step(20_000);
  expect(await findings()).toEqual([]);
  const asked = vi.spyOn(executor, 'inventory');
  await service('update web --image next');
  await cluster.step(60_000);
  expect(asked).not.toHaveBeenCalled();
});

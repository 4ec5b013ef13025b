import { expect, it } from 'vitest';

import { create, NetworkSpecSchema, ResourceAllocator, TaskState, taskState } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { createClient } from '../../../src/rpc/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { swarm } from '../harness/operated-swarm.js';

const CALL = { signal: NEVER };

/** These commands wait, so they need the clock of the cluster. */
function changeRole(cluster: SimCluster, args: string) {
  const channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  return cluster.wait(Object.assign(new TestWorld(), { channel, clock: cluster.clock }).run(`node ${args}`), 120_000);
}

it('names the address at which the leader cannot reach a promoted node, until it joins', async () => {
  const { cluster, run, findings } = await swarm();
  // Nothing listens on the advertised port, as behind a firewall.
  const worker = cluster.addWorker({ advertiseRemoteApi: '10.0.0.2:2399' });
  await cluster.wait(worker.life?.node.ready ?? Promise.resolve());
  expect(await changeRole(cluster, `promote ${worker.nodeId}`)).toMatchObject({
    code: 1,
    err: expect.stringContaining('has not joined the managers'),
  });
  expect(await findings()).toMatchObject([
    { code: 'manager-cannot-join', why: expect.stringContaining('10.0.0.2:2399') },
  ]);
  await run(`node demote ${worker.nodeId}`);
  await cluster.step(30_000);
  expect(await findings()).toEqual([]);

  await changeRole(cluster, `promote ${worker.nodeId}`);
  await cluster.step(30_000);
  await cluster.stop(worker);
  cluster.start(worker, { advertiseRemoteApi: worker.addr });
  await cluster.step(30_000);
  expect((await findings()).map(({ code }) => code)).not.toContain('manager-cannot-join');
});

it('has promoted a node when the command ends, so that the only other manager can be demoted next', async () => {
  const { cluster } = await swarm();
  const [first] = cluster.view((tx) => tx.find('node', by.all()));
  const worker = cluster.addWorker();
  await cluster.wait(worker.life?.node.ready ?? Promise.resolve());
  expect(await changeRole(cluster, `promote ${worker.nodeId}`)).toMatchObject({ code: 0, err: '' });
  expect(await changeRole(cluster, `demote ${first?.id}`)).toMatchObject({ code: 0 });
});

it.each([
  ['is full', 0, 0],
  ['is too small for the state', 12 * 2 ** 20, 40],
])('keeps its quorum when it promotes a node whose disk %s', async (_, freeBytes, configs) => {
  const { cluster, run, findings } = await swarm();
  for (let n = 0; n < configs; n++) {
    const spec = { annotations: { name: `large${n}` }, data: new Uint8Array(400_000) };
    await cluster.wait(cluster.control().createConfig({ spec }, CALL));
  }
  const worker = cluster.addWorker();
  await cluster.wait(worker.life?.node.ready ?? Promise.resolve());
  // The node can still replace its certificate.
  worker.disk.capacityBytes = worker.disk.usedBytes + 8_192 + freeBytes;
  await changeRole(cluster, `promote ${worker.nodeId}`);
  await cluster.step(30_000);
  expect(await run('node ls')).toMatchObject({ code: 0 });
  expect(await findings()).toContainEqual(
    expect.objectContaining({ code: 'manager-cannot-join', why: expect.stringContaining('free space on its disk') }),
  );

  worker.disk.capacityBytes = undefined;
  await cluster.step(30_000);
  const { managerStatus } = cluster.view((tx) => tx.get('node', worker.nodeId)) ?? {};
  expect(managerStatus).toBeDefined();
  expect((await findings()).map(({ code }) => code)).not.toContain('manager-cannot-join');
});

it('names the pull for which a service waits', async () => {
  const { cluster, service, after, findings } = await swarm();
  await service('create --name web --image hangs');
  await after(150);
  expect(await findings()).toMatchObject([{ code: 'service-down', why: expect.stringMatching(/m1 .* pull of hangs/) }]);
  expect(cluster.errors).toEqual([]);
});

it.each(['pause', 'drain --now'])('attaches a container on a node after node %s', async (verb) => {
  const { cluster, run } = await swarm();
  const { manager } = cluster;
  const spec = create(NetworkSpecSchema, { annotations: { name: 'shared' }, attachable: true });
  await cluster.wait(cluster.control().createNetwork({ spec }, CALL));
  expect(await run(`node ${verb} ${manager.nodeId}`)).toMatchObject({ code: 0 });
  const allocator = createClient(ResourceAllocator, cluster.network.host(manager.host).dialSocket(CONTROL_SOCKET));
  const request = { containerId: 'box', config: { target: 'shared' } };
  const { attachmentId } = await cluster.wait(allocator.attachNetwork(request, CALL));
  const isAssigned = (): boolean => manager.given.has(attachmentId);
  await cluster.until(isAssigned, 5_000, 'the assignment');
  await cluster.step(5_000);
  const task = cluster.view((tx) => tx.get('task', attachmentId));
  expect([task && taskState(task), task?.desiredState]).toEqual([TaskState.RUNNING, TaskState.RUNNING]);
});

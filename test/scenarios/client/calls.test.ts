import { expect, it } from 'vitest';

import type { Client } from '../../../src/client/index.js';
import { by, simulatedClient } from '../../../src/simulation.js';
import { restart, startSwarm } from './swarm.js';
import { failure, tour } from './tour.js';

const task = { container: { image: 'web' } };

it("makes each of SwarmKit's calls, at a follower", async () => {
  const { cluster } = await startSwarm({ seed: 1, script: () => ({ logs: ['hello'] }) }, 2);
  using swarm = simulatedClient(cluster, cluster.machines.get('m2'));
  await cluster.wait(tour(swarm, task.container), 300_000);
  await cluster.wait(swarm.cluster.update((spec) => void (spec.encryptionConfig = { autoLockManagers: true })));
  expect(await cluster.wait(swarm.cluster.unlockKey())).toMatch(/^SWMKEY-1-/);
  expect(await cluster.wait(swarm.findings())).toBeInstanceOf(Array);
  expect(cluster.errors).toEqual([]);
});

it('refuses wrong arguments by name, and changes nothing', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const web = await cluster.wait(swarm.services.create({ name: 'web', task }));
  const first = (stream: AsyncIterable<unknown>) => stream[Symbol.asyncIterator]().next();
  const cases: readonly [string, (client: Client) => Promise<unknown>][] = [
    ['spec: there is no field image', ({ services }) => services.create({ name: 'a', image: 'a' } as never)],
    [
      'spec.task.networks[0].target: network back not found',
      ({ services }) => services.update('web', (spec) => void (spec.task.networks = [{ target: 'back' }])),
    ],
    [
      'spec.task.container.secrets[0].secretName: secret key not found',
      ({ services }) => services.update('web', (spec) => void (spec.task.container!.secrets = [{ secretName: 'key' }])),
    ],
    ['spec must be an object with some of name,', ({ services }) => services.update('web', (() => 5) as never)],
    ['update: edit must be a function', ({ services }) => services.update('web', { name: 'web' } as never)],
    ['renaming services', ({ services }) => services.update('web', (spec) => ({ ...spec, name: 'other' }))],
    ['spec.desiredRole must be given', ({ nodes }) => nodes.update('m1', () => ({ availability: 'drain' }) as never)],
    ['give the id or name of a service', ({ services }) => services.remove(undefined as never)],
    ['filter: there is no option label,', ({ services }) => services.list({ label: 'a' } as never)],
    ['desiredState must be one of new,', ({ tasks }) => tasks.list({ desiredState: 'RUNNING' as never })],
    ['watch: periodMs must be a number above 0', ({ nodes }) => first(nodes.watch({}, { periodMs: 0 }))],
    ['logs: give a service', (client) => first(client.logs({}))],
    ['resources: give the name of your kind', async (client) => client.resources('service')],
    ['options: there is no option timeout,', ({ services }) => services.get('web', { timeout: 1 } as never)],
    ['remove: version must be', ({ services }) => services.remove('web', { version: -1 })],
    ['run must be a function', (client) => client.lead('a', undefined as never)],
    ['the name of a lease must have 1 to 256', (client) => client.lead('', () => 0)],
    ['lead: ttlMs must be', (client) => client.lead('a', () => 0, { ttlMs: 5 })],
    ['a controller of services needs a name', (client) => client.control('service', () => 0)],
    ['resources: give the name of your kind', (client) => client.control('task', () => 0)],
    ['sleep: ms must be', ({ clock }) => clock.sleep(Number.NaN)],
  ];
  for (const [text, call] of cases) await expect(cluster.wait(call(swarm))).rejects.toEqual(failure('refused', text));
  const own = new Error('of the function');
  await expect(cluster.wait(swarm.services.update('web', () => Promise.reject(own)))).rejects.toBe(own);
  expect(await cluster.wait(swarm.services.list())).toMatchObject([{ spec: web.spec }]);
});

it('ends calls, watches and pauses when it is closed', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const waiting = Promise.allSettled([swarm.clock.sleep(1e9), Array.fromAsync(swarm.nodes.watch())]);
  await cluster.step(100);
  await swarm.close();
  const closed = { status: 'rejected', reason: failure('refused', 'the client is closed') };
  expect(await cluster.wait(waiting)).toEqual([closed, closed]);
  await expect(swarm.nodes.list()).rejects.toEqual(closed.reason);
});

it('gives up a call when no manager runs', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  cluster.crash(cluster.manager, 'process');
  await expect(cluster.wait(swarm.nodes.list())).rejects.toEqual(failure('unreachable', 'no manager runs'));
});

it('follows logs under a new leader', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1, script: ({ slot }) => ({ logs: [`slot ${slot}`] }) }, 3);
  await cluster.wait(swarm.services.create({ name: 'web', task }));
  const follow = async (): Promise<void> => {
    let hasCrashed = false;
    for await (const { text } of swarm.logs({ service: 'web', follow: true })) {
      if (text === 'slot 2') return;
      if (hasCrashed) continue;
      hasCrashed = true;
      cluster.crash(cluster.leader!, 'process');
      await swarm.services.update('web', (spec) => void (spec.replicated = { replicas: 2 }));
    }
    throw new Error('the log has ended');
  };
  await expect(cluster.wait(follow(), 120_000)).resolves.toBeUndefined();
});

it('applies each write once, if the leader dies between the commit and its answer', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 }, 3);
  const stored = () => cluster.view((tx) => tx.find('service', by.all())[0]?.spec);
  const withLostAnswer = async <T>(write: (client: Client) => Promise<T>): Promise<T> => {
    const leader = cluster.leader!;
    // A new client uses the leader's socket, so no answer can be on its way when that dies.
    using client = simulatedClient(cluster);
    const before = stored();
    let isAnswered = false;
    const writing = write(client).finally(() => (isAnswered = true));
    await cluster.until(() => stored() !== before, 60_000, 'the commit');
    expect(isAnswered).toBe(false);
    cluster.crash(leader, 'process');
    const result = await cluster.wait(writing);
    await restart(cluster, leader);
    return result;
  };
  await withLostAnswer(({ services }) => services.create({ name: 'web', task }));
  const raised = await withLostAnswer(({ services }) =>
    services.update('web', (spec) => void spec.replicated!.replicas++),
  );
  expect(raised.spec.replicated).toEqual({ replicas: 2 });
  expect((await withLostAnswer(({ services }) => services.rollBack('web'))).spec.replicated).toEqual({ replicas: 1 });
  await withLostAnswer(({ services }) => services.remove('web'));
  expect(await cluster.wait(swarm.services.list())).toEqual([]);
});

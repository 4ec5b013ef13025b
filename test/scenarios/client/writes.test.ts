import { expect, it } from 'vitest';

import { Control, Coordination } from '../../../src/api/index.js';
import { Code, MINUTE_MS, NEVER, SwarmError } from '../../../src/base/index.js';
import { clientOn } from '../../../src/client/client-on.js';
import type { Client } from '../../../src/client/index.js';
import { ManagerChannel } from '../../../src/client/simulated-client.js';
import { StackCalls } from '../../../src/client/stack-calls.js';
import type { RpcChannel } from '../../../src/rpc/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { by, simulatedClient, type SimCluster } from '../../../src/simulation.js';
import { startSwarm } from './swarm.js';
import { failure } from './tour.js';

const task = { container: { image: 'web' } };
const LOST = new SwarmError(Code.UNAVAILABLE, 'transport is closing');

/** A client whose next write is handled by `lose`, and then fails as if its connection had broken. */
function lossyClient(cluster: SimCluster, { isStock = false } = {}) {
  const inner = new ManagerChannel(cluster, () => cluster.leader);
  const losses: ((send: () => Promise<unknown>) => unknown)[] = [];
  const unary: RpcChannel['unary'] = async (method, request, options) => {
    if (isStock && method.parent === Coordination) throw new SwarmError(Code.UNIMPLEMENTED, 'unknown service');
    const send = () => inner.unary(method, request, isStock ? { signal: options.signal } : options);
    const lose = method.parent === Control && options.headers !== undefined ? losses.shift() : undefined;
    if (lose === undefined) return send();
    await lose(send);
    throw LOST;
  };
  const { serverStream, clientStream, bidiStream } = inner;
  const channel = { unary, serverStream, clientStream, bidiStream, close: () => inner.close() };
  const deps = { clock: cluster.clock, random: cluster.random.fork(), loadStackCalls: async () => StackCalls };
  return { client: clientOn(channel, deps), lose: (how: (typeof losses)[number]) => losses.push(how) };
}

async function start(options?: { isStock: boolean }) {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const counters = swarm.resources<number>('counter');
  await cluster.wait(counters.create({ name: 'c', payload: 0 }));
  const { client, lose } = lossyClient(cluster, options);
  const raise = (of: Client) => of.resources<number>('counter').update('c', (spec) => void spec.payload++);
  return { cluster, swarm, counters, client, lose, raise };
}

it('gives the first answer again, although others have changed or removed the object since', async () => {
  const { cluster, swarm, counters, client, lose, raise } = await start();
  lose((send) => send().then(() => raise(swarm)));
  const first = await cluster.wait(raise(client));
  expect([first.payload, (await cluster.wait(counters.get('c'))).payload]).toEqual([1, 2]);

  lose((send) => send().then(() => counters.remove('d')));
  const created = await cluster.wait(client.resources('counter').create({ name: 'd', payload: 7 }));
  expect(created).toMatchObject({ name: 'd', kind: 'counter', payload: 7, version: expect.any(Number) });
  expect(await cluster.wait(counters.list())).toHaveLength(1);

  lose((send) => send().then(() => swarm.secrets.remove('key')));
  const secret = await cluster.wait(client.secrets.create({ name: 'key', data: 'sesame' }));
  expect(secret.spec).toMatchObject({ name: 'key', data: new Uint8Array() });
});

it('does not apply an attempt that arrives after its call has failed', async () => {
  const { cluster, counters, client, lose } = await start();
  let late = (): Promise<unknown> => Promise.resolve();
  lose((send) => void (late = send));
  const creating = client.resources('counter').create({ name: 'c', payload: 1 });
  await expect(cluster.wait(creating)).rejects.toEqual(failure('exists', 'c'));
  await cluster.wait(counters.remove('c'));
  await expect(cluster.wait(late())).rejects.toThrow('had given it up');
});

it('forgets a receipt after some minutes, and then says that the outcome is unknown', async () => {
  const { cluster, swarm, client, lose, raise } = await start();
  const receipts = () => cluster.view((tx) => tx.find('resource', by.resourceKind('com.swarmkit.receipt')));
  lose((send) => send().then(() => swarm.clock.sleep(5 * MINUTE_MS)));
  const raising = raise(client).catch((error: unknown) => error);
  await cluster.step(2 * MINUTE_MS);
  expect(receipts()).toHaveLength(2);
  await cluster.step(2.5 * MINUTE_MS);
  expect(receipts()).toEqual([]);
  expect(await cluster.wait(raising)).toEqual(failure('unreachable', 'it is unknown whether the update of counter c'));
});

it('keeps few receipts for many writes at once', async () => {
  const { cluster, counters } = await start();
  await cluster.wait(
    Promise.all(Array.from({ length: 300 }, (_, at) => counters.create({ name: `n${at}`, payload: 0 }))),
  );
  expect(cluster.view((tx) => tx.count('resource'))).toBe(301 + 256);
});

it('says at a stock manager that an outcome is unknown, and refuses what that would ignore', async () => {
  const { cluster, client, lose, raise } = await start({ isStock: true });
  lose(() => undefined);
  expect((await cluster.wait(raise(client))).payload).toBe(1);
  lose((send) => send());
  await expect(cluster.wait(raise(client))).rejects.toEqual(failure('unreachable', 'it is unknown whether'));
  const removing = client.resources('counter').remove('c', { version: 1 });
  await expect(cluster.wait(removing)).rejects.toEqual(failure('refused', 'would ignore it'));
  await expect(cluster.wait(client.lead('a', () => 0))).rejects.toEqual(failure('refused', 'cannot grant a lease'));
});

it.each([
  [{}, 'manager m1 runs stock Docker'],
  [{ 'com.swarmkit.can.protocol': '15' }, 'upgrade m1'],
])('relies on no receipt or lease while a manager with the labels %j may lead', async (labels, text) => {
  const { cluster, swarm, client, lose, raise } = await start();
  await cluster.step(5_000);
  const described = cluster.store.update((tx) => {
    const node = tx.find('node', by.all())[0]!;
    const description = { ...node.description!, engine: { ...node.description!.engine!, labels } };
    tx.update('node', { ...node, description });
  });
  await cluster.wait(described);
  await expect(cluster.wait(client.lead('a', () => 0))).rejects.toEqual(failure('refused', text));
  lose(() => raise(swarm));
  await expect(cluster.wait(raise(client))).rejects.toEqual(failure('unreachable', 'it is unknown whether'));
});

it('removes an object only at the given version', async () => {
  const { cluster, swarm, counters, raise } = await start();
  const { version } = await cluster.wait(counters.get('c'));
  const raised = await cluster.wait(raise(swarm));
  await expect(cluster.wait(counters.remove('c', { version }))).rejects.toEqual(failure('conflict', 'version'));
  await cluster.wait(counters.remove('c', { version: raised.version }));
  expect(await cluster.wait(counters.list())).toEqual([]);
});

it('ends every call by its signal, and writes nothing afterwards', async () => {
  const { cluster, swarm, counters } = await start();
  const stop = new AbortController();
  const options = { signal: stop.signal };
  const slow = counters.update('c', (spec) => swarm.clock.sleep(5_000).then(() => void spec.payload++), options);
  await cluster.step(1_000);
  stop.abort();
  const { services, extensions } = swarm;
  const calls = [
    slow,
    counters.get('c', options),
    counters.list({}, options),
    counters.create({ name: 'd', payload: 0 }, options),
    counters.remove('c', options),
    services.rollBack('a', options),
    services.status('a', options),
    extensions.create({ name: 'a' }, options),
    extensions.get('a', options),
    extensions.remove('a', options),
    swarm.cluster.get(options),
    swarm.cluster.unlockKey(options),
    swarm.cluster.update(() => undefined, options),
    swarm.cluster.rotate({}, options),
    swarm.usage(options),
    swarm.lead('a', () => 0, options),
    swarm.control('a', () => 0, options),
    swarm.findings(options),
    swarm.follow('a', options),
    swarm.rollBack('a', options),
    swarm.plan({ stack: 'a' }, options),
    swarm.deploy({ stack: 'a' }, options),
  ];
  const results = await cluster.wait(Promise.allSettled(calls), 100);
  expect(results).toEqual(calls.map(() => ({ status: 'rejected', reason: stop.signal.reason })));
  await cluster.step(10_000);
  expect(await cluster.wait(counters.list())).toMatchObject([{ name: 'c', payload: 0 }]);
});

it("lets kinds have the same name, and finds what SwarmKit's clients have stored", async () => {
  const { cluster, swarm, counters } = await start();
  const call = { signal: NEVER };
  const raw = (name: string) =>
    cluster.wait(cluster.control().createResource({ kind: 'counter', annotations: { name } }, call));
  await raw('blog');
  const sites = swarm.resources<number>('site');
  for (const name of ['blog', 'kind:site:blog']) await cluster.wait(sites.create({ name, payload: 1 }));
  expect(await cluster.wait(sites.update('blog', (spec) => void spec.payload++))).toMatchObject({
    name: 'blog',
    payload: 2,
  });
  expect(await cluster.wait(sites.list({ namePrefix: 'bl' }))).toMatchObject([{ name: 'blog' }]);
  await expect(cluster.wait(counters.create({ name: 'blog', payload: 0 }))).rejects.toEqual(failure('exists', 'blog'));
  await cluster.wait(counters.remove('blog'));
  await expect(cluster.wait(sites.create({ name: 'blog', payload: 0 }))).rejects.toEqual(failure('exists', 'blog'));
  await cluster.wait(sites.create({ name: 'shop', payload: 0 }));
  await expect(raw('shop')).rejects.toThrow('already exists');
});

it('gives a service the secret and the config whose names an update has set', async () => {
  const { cluster, swarm } = await start();
  for (const name of ['k1', 'k2']) {
    await cluster.wait(Promise.all([swarm.secrets, swarm.configs].map((kind) => kind.create({ name, data: 'a' }))));
  }
  const container = { image: 'web', secrets: [{ secretName: 'k1' }], configs: [{ configName: 'k1' }] };
  await cluster.wait(swarm.services.create({ name: 'web', task: { container } }));
  const updating = swarm.services.update('web', (spec) => {
    spec.task.container!.secrets![0]!.secretName = 'k2';
    spec.task.container!.configs![0]!.configName = 'k2';
  });
  const { spec } = await cluster.wait(updating);
  const [secret, config] = await cluster.wait(Promise.all([swarm.secrets.get('k2'), swarm.configs.get('k2')]));
  expect(spec.task.container).toMatchObject({
    secrets: [{ secretId: secret.id, file: { name: 'k1' } }],
    configs: [{ configId: config.id }],
  });
});

it('numbers the slots of a job from 0, and runs it again after any update, as Docker does', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  await cluster.wait(swarm.services.create({ name: 'job', task, replicatedJob: {} }));
  await cluster.step(1_000);
  expect(await cluster.wait(swarm.tasks.list())).toMatchObject([{ slot: 0 }]);
  const labelled = await cluster.wait(swarm.services.update('job', (spec) => void (spec.labels['a'] = 'b')));
  expect(labelled.jobStatus?.jobIteration).toBe(1);
});

async function startThree() {
  const { cluster, swarm } = await startSwarm({ seed: 1 }, 3);
  await cluster.wait(swarm.resources('counter').create({ name: 'c', payload: 0 }));
  await cluster.step(5_000);
  const leader = cluster.leader as SimMachine;
  return { cluster, leader, followers: cluster.serving.filter((one) => one !== leader) as [SimMachine, SimMachine] };
}

it('does not refuse a write that the others have stored, when the disk of the leader fails', async () => {
  const { cluster, leader, followers } = await startThree();
  const counters = simulatedClient(cluster, followers[0]).resources<number>('counter');
  const raising = counters.update('c', (spec) => {
    if (cluster.leader === leader) leader.disk.failNext('sync', 'EIO');
    spec.payload++;
  });
  expect((await cluster.wait(raising)).payload).toBe(1);
});

it('does not take the removal of its manager for that of an object', async () => {
  const { cluster, leader, followers } = await startThree();
  const counters = simulatedClient(cluster, leader).resources<number>('counter');
  for (const follower of followers) cluster.crash(follower, 'process');
  const raising = counters.update('c', (spec) => void spec.payload++);
  cluster.start(followers[0], { forceNewCluster: true });
  expect((await cluster.wait(raising)).payload).toBe(1);
});

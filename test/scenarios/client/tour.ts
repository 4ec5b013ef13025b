import { expect } from 'vitest';

import type { Client, ContainerSpec, ErrorCode, Task } from '../../../src/client/index.js';

export function failure(code: ErrorCode, text: string): unknown {
  return expect.objectContaining({ name: 'ClientError', code, message: expect.stringContaining(text) });
}

/**
 * Makes each of SwarmKit's calls, in the simulator and at real managers alike.
 * @param container prints `hello`, and keeps running.
 */
export async function tour(swarm: Client, container: ContainerSpec): Promise<void> {
  await tourCluster(swarm);
  await tourNodes(swarm);
  await tourResources(swarm);
  await tourVolumes(swarm);
  await tourServices(swarm, container);
}

async function tourCluster({ cluster }: Client): Promise<void> {
  const before = await cluster.get();
  const changed = await cluster.update((spec) => {
    spec.orchestration = { taskHistoryRetentionLimit: 3 };
  });
  expect(changed.spec).toEqual({ ...before.spec, orchestration: { taskHistoryRetentionLimit: 3 } });
  const { worker, manager } = (await cluster.rotate({ workerJoinToken: true })).rootCa.joinTokens;
  expect(manager).toBe(before.rootCa.joinTokens.manager);
  expect(worker).not.toBe(before.rootCa.joinTokens.worker);
  expect(await cluster.unlockKey()).toBeUndefined();
  for await (const { objects } of cluster.watch()) {
    expect(objects.map(({ rootCa }) => rootCa.joinTokens.worker)).toEqual([worker]);
    break;
  }
}

async function tourNodes({ nodes }: Client): Promise<void> {
  const [leader] = (await nodes.list({ role: 'manager' })).filter(({ managerStatus }) => managerStatus?.leader);
  expect(leader).toMatchObject({ role: 'manager', managerStatus: { raftId: expect.stringMatching(/^[\da-f]+$/) } });
  await nodes.update(leader!.id, (spec) => void (spec.labels['zone'] = 'a'));
  for await (const { objects } of nodes.watch({ labels: { zone: 'a' } })) {
    const hostname = objects[0]?.description?.hostname;
    if (hostname === undefined) continue;
    expect(await nodes.get(hostname)).toMatchObject({ id: leader!.id, spec: { availability: 'active' } });
    break;
  }
  await expect(nodes.remove(leader!.id)).rejects.toEqual(failure('refused', 'must be demoted'));
}

async function tourResources(swarm: Client): Promise<void> {
  const counters = swarm.resources<{ count: number }>('counter');
  expect(await counters.list()).toEqual([]);
  const events = counters.watch()[Symbol.asyncIterator]();
  expect((await events.next()).value).toEqual({ objects: [], changes: [], hasGap: false });
  await counters.create({ name: 'visits', payload: { count: 0 } });
  await expect(counters.create({ name: 'visits', payload: { count: 0 } })).rejects.toEqual(failure('exists', 'visits'));
  const raise = () => counters.update('visits', ({ payload }) => void payload.count++);
  await Promise.all(Array.from({ length: 8 }, raise));
  const counts: number[] = [];
  while (counts.length < 9) {
    const next = await events.next();
    if (next.done !== true) counts.push(...next.value.changes.map(({ object }) => object.payload.count));
  }
  await events.return?.();
  expect(counts).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8]);

  const extension = await swarm.extensions.create({ name: 'note', description: 'a text' });
  expect(await swarm.extensions.get(extension.id)).toMatchObject({ name: 'note', description: 'a text' });
  const notes = swarm.resources('note');
  const foreign = { typeUrl: 'example.Note', value: new Uint8Array([8, 1]) };
  const { id } = await notes.create({ name: 'first', labels: { a: 'b' }, payload: foreign });
  expect(await notes.list({ labels: { a: '' } })).toMatchObject([{ name: 'first', kind: 'note', payload: foreign }]);
  for (const given of [id, 'first']) await expect(counters.remove(given)).rejects.toEqual(failure('not-found', given));
  await expect(swarm.extensions.remove(extension.id)).rejects.toEqual(failure('refused', 'extension'));
  await notes.remove('first');
  await swarm.extensions.remove(extension.id);
}

async function tourVolumes({ volumes }: Client): Promise<void> {
  await volumes.create({ name: 'disk', driver: { name: 'absent' }, accessMode: { sharing: 'all', mount: {} } });
  await volumes.update('disk', (spec) => ({ ...spec, availability: 'drain' }));
  expect(await volumes.list()).toMatchObject([{ spec: { availability: 'drain', accessMode: { sharing: 'all' } } }]);
  await volumes.remove('disk', { force: true });
  expect(await volumes.list()).toEqual([]);
}

async function tourServices(swarm: Client, given: ContainerSpec): Promise<void> {
  const { services, secrets, configs, networks, tasks } = swarm;
  const network = await networks.create({ name: 'back', attachable: true });
  await expect(networks.create({ name: 'back' })).rejects.toEqual(failure('exists', ''));
  const secret = await secrets.create({ name: 'password', data: 'sesame' });
  expect((await secrets.update('password', (spec) => void (spec.labels['a'] = 'b'))).spec.labels).toEqual({ a: 'b' });
  await configs.create({ name: 'settings', data: 'größe=1' });
  expect(new TextDecoder().decode((await configs.get('settings')).spec.data)).toBe('größe=1');

  const container = { ...given, secrets: [{ secretName: 'password' }], configs: [{ configName: 'settings' }] };
  const idle = await services.create({
    name: 'idle',
    task: { container, networks: [{ target: 'back' }] },
    replicated: { replicas: 0 },
  });
  expect(idle.spec.task).toMatchObject({
    networks: [{ target: network.id }],
    container: { secrets: [{ secretId: secret.id, file: { name: 'password', uid: '0', mode: 0o444 } }] },
  });
  await services.remove(idle.id);
  await networks.remove('back');

  const web = await services.create({ name: 'web', task: { container } });
  await expect(services.create({ name: 'web', task: { container } })).rejects.toEqual(failure('exists', 'web'));
  await expect(services.get(web.id.slice(0, 12))).rejects.toEqual(failure('not-found', 'not found'));
  const [first] = await running(swarm, 1);
  expect(await tasks.get(first!.name)).toMatchObject({
    name: `web.1.${first!.id}`,
    slot: 1,
    createdAt: expect.any(Date),
  });
  for await (const line of swarm.logs({ service: 'web', follow: true })) {
    expect(line).toMatchObject({ text: 'hello', stream: 'stdout', taskId: first!.id });
    break;
  }
  expect(await Array.fromAsync(swarm.logs({ task: first!.id, tail: 1 }))).toMatchObject([{ text: 'hello' }]);

  const scaled = await services.update('web', (spec) => void (spec.replicated = { replicas: 2 }));
  await running(swarm, 2);
  expect(await services.status('web')).toMatchObject({ desiredTasks: 2, runningTasks: 2 });
  const same = await services.update('web', () => ({ name: 'web', task: { container }, replicated: { replicas: 2 } }));
  expect(same.specVersion).toBe(scaled.specVersion);
  expect((await services.rollBack('web')).spec.replicated).toEqual({ replicas: 1 });
  await expect(secrets.remove('password')).rejects.toEqual(failure('refused', 'in use'));
  await services.remove('web');
  for await (const { objects } of tasks.watch()) if (objects.length === 0) break;
  await secrets.remove('password');
  await configs.remove('settings');
  expect([await services.list(), await secrets.list(), await configs.list()]).toEqual([[], [], []]);
}

async function running({ tasks }: Client, count: number): Promise<readonly Task[]> {
  for await (const { objects } of tasks.watch({ service: 'web', desiredState: 'running' })) {
    if (objects.filter(({ status }) => status.state === 'running').length === count) return objects;
  }
  throw new Error('the watch has ended');
}

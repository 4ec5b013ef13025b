import { expect, it, onTestFinished, vi } from 'vitest';

import { Mount_Type, TaskState } from '../../api/index.js';
import { Supervisor } from '../../base/index.js';
import { DataPlaces } from '../../features/data/model/data-places.js';
import { recordVolume } from '../../features/data/model/index.js';
import { SimClock } from '../../sim/index.js';
import { abilityLabels, CONTAINERS_ABILITY, PROTOCOL_LEVEL } from '../../specs/abilities.js';
import { TestCluster } from '../orchestrator/cluster.test-helper.js';
import { Scheduler } from './scheduler.js';
import { node, service, task } from './objects.test-helper.js';

const mounts = [{ type: Mount_Type.VOLUME, source: 'files', target: '/data' }];

it.each(['update', 'of'] as const)('holds back only tasks with volumes while DataPlaces.%s throws', async (method) => {
  const cluster = new TestCluster(new SimClock());
  const supervisor = new Supervisor(cluster.deps);
  const bug = vi.spyOn(DataPlaces.prototype, method).mockImplementation(({ id }: { id: string }) => {
    if (id !== 'web') throw new TypeError('a bug');
  });
  onTestFinished(() => bug.mockRestore());
  for (const id of ['a', 'b']) await cluster.node(id);
  await cluster.store.update((tx) => {
    recordVolume(tx, cluster.deps.random, 'files', 'b');
    for (const id of ['db', 'web']) tx.create('service', service(id));
    tx.create('task', task('db', { serviceId: 'db', spec: { runtime: { case: 'container', value: { mounts } } } }));
    tx.create('task', task('web', { serviceId: 'web' }));
  });
  cluster.start(new Scheduler({ ...cluster.deps, supervisor }));
  await cluster.clock.advance(600_000);
  expect(cluster.tasks('web')[0]?.nodeId).toMatch(/^[ab]$/);
  expect(cluster.tasks('db')).toMatchObject([{ nodeId: '', status: { err: expect.stringContaining('internal') } }]);
  expect([...supervisor.failures.keys()]).toEqual(['placement']);
  bug.mockRestore();
  await cluster.clock.advance(61_000);
  expect(cluster.tasks('db')).toMatchObject([{ nodeId: 'b' }]);
  await cluster.stop();
});

it('gives stock nodes the routed tasks of only one stack at a time', async () => {
  const cluster = new TestCluster(new SimClock());
  const add = async (name: string, nodes: string, labels: object = { 'com.swarmkit.host': `${name}.test` }) => {
    const serviceAnnotations = { name, labels: { ...labels, 'com.docker.stack.namespace': name.split('_')[0] ?? '' } };
    const spec = { placement: { constraints: [nodes] } };
    await cluster.store.update((tx) => {
      tx.create('service', service(name));
      tx.create('task', task(name, { serviceId: name, serviceAnnotations, spec }));
    });
    await cluster.clock.advance(5_000);
    return cluster.tasks(name)[0] ?? expect.unreachable();
  };
  await cluster.store.update((tx) => {
    const labels = abilityLabels([PROTOCOL_LEVEL, CONTAINERS_ABILITY]);
    for (const id of ['a', 'b']) tx.create('node', node(id));
    tx.create('node', node('ours', { description: { engine: { labels } } }));
  });
  cluster.start(new Scheduler(cluster.deps));
  expect((await add('wiki_web', 'node.id==ours')).nodeId).toBe('ours');
  const shop = [await add('shop_web', 'node.id==a'), await add('shop_api', 'node.id==a')];
  expect(shop.map(({ nodeId }) => nodeId)).toEqual(['a', 'a']);
  expect((await add('blog_web', 'node.id!=a')).nodeId).toBe('ours');
  expect((await add('blog_db', 'node.id==a', {})).nodeId).toBe('a');
  expect((await add('blog_api', 'node.id==b')).status?.err).toContain(
    'cannot keep it apart from the routed stack shop: it runs stock Docker',
  );
  await cluster.store.update((tx) => {
    for (const one of shop)
      tx.update('task', { ...one, status: one.status && { ...one.status, state: TaskState.SHUTDOWN } });
  });
  await cluster.clock.advance(5_000);
  expect(cluster.tasks('blog_api')).toMatchObject([{ nodeId: 'b' }]);
  await cluster.stop();
});

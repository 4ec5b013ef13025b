import { expect, it, onTestFinished, vi } from 'vitest';

import { Mount_Type } from '../../api/index.js';
import { Supervisor } from '../../base/index.js';
import { DataPlaces } from '../../features/data/model/data-places.js';
import { recordVolume } from '../../features/data/model/index.js';
import { SimClock } from '../../sim/index.js';
import { TestCluster } from '../orchestrator/cluster.test-helper.js';
import { Scheduler } from './scheduler.js';
import { service, task } from './objects.test-helper.js';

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

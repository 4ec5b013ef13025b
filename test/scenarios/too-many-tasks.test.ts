import { expect, it } from 'vitest';

import { Node } from '../../src/node/index.js';
import type { Program } from '../../src/sim/machine.js';
import { by } from '../../src/store/index.js';
import { swarm } from './harness/operated-swarm.js';

/** A heap that holds only the 10,000 tasks that any manager holds. */
const SMALL: Program = (options, deps) => new Node(options, { ...deps, heapBytes: 2 ** 27 });

it('starts with more tasks than its heap holds, serves other services, and lets the user scale back', async () => {
  const { cluster, run, service, after } = await swarm();
  cluster.trace.event = () => undefined;
  const tasksOf = (name: string): number =>
    cluster.view((tx) => tx.find('task', by.service(tx.find('service', by.name(name))[0]?.id ?? ''))).length;
  await service('create --name small --image web --replicas 0');
  await service('create --name web --image web --replicas 10500 --constraint node.labels.a==b');
  await cluster.step(2_000);
  expect(tasksOf('web')).toBe(10_500);

  const { manager } = cluster;
  await cluster.stop(manager);
  manager.program = SMALL;
  await cluster.wait(cluster.start(manager).node.ready);
  expect(await after(15)).toEqual([
    expect.stringContaining("web does not run: the managers' memory holds only 10000 tasks"),
  ]);
  expect(tasksOf('web')).toBe(10_000);
  expect((await run('service scale web=20000 --detach')).err).toContain(
    'the leader holds 10000 in its heap of 128 MiB',
  );

  await service('scale small=2');
  await cluster.step(1_000);
  expect(tasksOf('small')).toBe(2);
  await service('scale web=3');
  await cluster.step(5_000);
  expect(tasksOf('web')).toBe(3);
});

import { expect, it, vi } from 'vitest';

import { Operator } from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { readFindings } from '../../src/features/findings/manager/index.js';
import { createClient } from '../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../src/sim/machine.js';
import { DirtyCheck } from '../../src/specs/task-dirty.js';
import { swarm } from './harness/operated-swarm.js';

it('judges a lasting shortage again only once a minute, or when a node changes', async () => {
  const { cluster, run, service } = await swarm();
  await service('create --name web --image web --constraint node.labels.a==b');
  await cluster.step(180_000);
  // Each verdict on a service that fits no node asks this about the only node.
  using fits = vi.spyOn(DirtyCheck.prototype, 'fits');
  await cluster.step(60_000);
  const perMinute = fits.mock.calls.length;
  expect(perMinute).toBeLessThanOrEqual(2);
  await run('node update m1 --label c=d');
  await cluster.step(6_000);
  expect(fits.mock.calls.length).toBeGreaterThan(perMinute);
  await run('node update m1 --label a=b');
  await cluster.step(6_000);
  const operator = createClient(Operator, cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET));
  const findings = await cluster.wait(readFindings(operator, { signal: NEVER }));
  expect(findings?.filter(({ serviceId }) => serviceId !== undefined)).toEqual([]);
});

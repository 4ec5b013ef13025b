import { expect, it } from 'vitest';

import type { Executor } from '../../../src/agent/exec/index.js';
import { splitHostPort } from '../../../src/base/index.js';
import { swarm } from '../harness/operated-swarm.js';

it('the only manager looks for the gossip at its workers too, for a minute after its start', async () => {
  const { cluster } = await swarm();
  const [{ manager }, worker] = [cluster, cluster.addWorker()];
  await cluster.step(5_000);
  await cluster.stop(manager);
  const seeds: (readonly string[])[] = [];
  cluster.start(manager);
  const executor: Executor = manager.executor;
  executor.setManagers = (addrs) => void seeds.push(addrs.map((addr) => splitHostPort(addr).host));
  await cluster.step(50_000);
  expect(seeds).toEqual([[manager.host, worker.host]]);
  await cluster.step(20_000);
  expect(seeds.slice(1)).toEqual([[manager.host]]);
});

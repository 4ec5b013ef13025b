import { expect, it } from 'vitest';

import { containerOfSpec } from '../../../src/api/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { by } from '../../../src/store/index.js';
import { operated } from '../harness/operated-swarm.js';

it.each([
  ['replicated-job --replicas 3', () => ['0', '1', '2']],
  ['global-job', (nodeId: string) => [nodeId]],
])('gives each task of a %s its slot in templates', async (mode, slots) => {
  const seen = new Set<string>();
  const cluster = new SimCluster({
    seed: 1,
    script: ({ spec }) => {
      seen.add(containerOfSpec(spec)?.env.join() ?? '');
      return { runMs: 100, exitCode: 0 };
    },
  });
  const { node } = cluster.addManager().life ?? expect.unreachable();
  await cluster.wait(node.ready);
  await operated(cluster).service(`create --name shards --image work --mode ${mode} --env SHARD={{.Task.Slot}}`);
  await cluster.step(5_000);
  const [{ id } = expect.unreachable()] = cluster.store.view((tx) => tx.find('node', by.all()));
  expect([...seen].sort()).toEqual(slots(id).map((slot) => `SHARD=${slot}`));
});

import { expect, it } from 'vitest';

import { swarmctl } from '../../bench/sweep/commands.js';
import { SweptSwarm } from '../../bench/sweep/swept-swarm.js';
import { CALL, Target } from '../../bench/sweep/target.js';
import { movedFrom } from '../../src/specs/labels.js';

const MB = 1_000_000;

/** These write as many bytes as 500 replicas with 2 KB of variables, for a tenth of the work. */
const [REPLICAS, VARIABLE_BYTES] = [50n, 20_000];

it('keeps the state directory under 100 MB while a crash loop writes much more', async () => {
  await using swarm = new SweptSwarm(() => 0);
  await swarm.start();
  const { disk } = swarm.cluster.manager;
  let [usedBytes, mostBytes, grownBytes] = [0, 0, 0];
  await swarm.measure(async () => {
    await swarm.addWorker('worker', 'main');
    const container = { image: 'crash', env: [`A=${'a'.repeat(VARIABLE_BYTES)}`] };
    const spec = {
      annotations: { name: 'web' },
      mode: { case: 'replicated', value: { replicas: REPLICAS } },
      task: { runtime: { case: 'container', value: container } },
    } as const;
    await swarm.control.createService({ spec }, CALL);
    for (let second = 0; second < 150; second++) {
      await swarm.pass(1_000);
      grownBytes += Math.max(0, disk.usedBytes - usedBytes);
      usedBytes = disk.usedBytes;
      mostBytes = Math.max(mostBytes, usedBytes);
    }
  });
  expect(grownBytes).toBeGreaterThan(150 * MB);
  expect(mostBytes).toBeLessThan(100 * MB);
});

it('ends a rebalance although the tasks of a crash loop never get even', async () => {
  await using swarm = new SweptSwarm(() => 0);
  await swarm.start();
  const run = (line: string) => swarmctl(new Target(swarm, 'shop', '', {}), line, swarm.signal);
  using moves = swarm.cluster.store.watch({
    tables: ['task'],
    commits: false,
    filter: (event) => event.table === 'task' && event.kind === 'create' && movedFrom(event.object) !== undefined,
  });
  await swarm.measure(async () => {
    for (const id of ['a', 'b', 'c']) await swarm.addWorker(id, 'main');
    await run('service create --detach --name web --image crash --replicas 20');
    await swarm.pass(12_000);
    await swarm.addWorker('d', 'main');
    await run('service rebalance web');
    await swarm.pass(20_000);
  });
  expect(moves.take()).toHaveLength(40);
});

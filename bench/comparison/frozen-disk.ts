import { setting } from '../harness/quick.js';
import { pause } from '../managers/manager.js';
import type { RoundsOf } from './cases.js';
import { createService, untilRunning, withClusters, type Cluster } from './clusters.js';

const REPLICAS = 5;

export function frozenDisk(): Promise<RoundsOf<'frozen-disk'>> {
  const measure = async (clusters: readonly Cluster[]) =>
    Object.fromEntries(await Promise.all(clusters.map(async (one) => [one.kind, [await keptTasks(one)]] as const)));
  return withClusters(['stock', 'ours'], measure, 2, { hasDisks: true });
}

/** Assigns a task to the worker while its disk is frozen. Counts its earlier tasks that still run afterwards. */
async function keptTasks(cluster: Cluster): Promise<{ readonly kept: number }> {
  const [, { name, disk }] = cluster.hosts;
  if (disk === undefined) throw new Error(`${name} has no disk of its own`);
  const onWorker = `--constraint node.hostname==${name}`;
  await createService(cluster, 'steady', `${onWorker} --replicas ${REPLICAS}`);
  const before = new Set((await untilRunning(cluster, 'steady', REPLICAS)).map(({ ID }) => ID));
  await disk.whileFrozen(async () => {
    await createService(cluster, 'late', onWorker);
    await pause(setting('BENCH_FROZEN_MS', { usual: 60_000, quick: 1_000 }));
  });
  await untilRunning(cluster, 'late', 1);
  const after = await untilRunning(cluster, 'steady', REPLICAS);
  return { kept: after.filter(({ ID, DesiredState }) => before.has(ID) && DesiredState === 'running').length };
}

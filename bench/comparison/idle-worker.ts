import { pause } from '../manager.js';
import { processorMs } from '../processes.js';
import { IDLE_MS, IS_QUICK } from '../quick.js';
import type { RoundsOf } from './cases.js';
import { withClusters, type Cluster } from './clusters.js';
import { deployStack } from './deploy.js';

const MINUTE_MS = 60_000;

/** Each service has one task and a published port. The worker runs half of them. */
export function idleWorker(): Promise<RoundsOf<'idle-worker'>> {
  return withClusters(['stock', 'ours'], async (clusters) => {
    for (const cluster of clusters) await deployStack(cluster, 'first', 1, 8_000);
    const ten = await msPerMinute(clusters);
    for (const cluster of clusters) await deployStack(cluster, 'second', IS_QUICK ? 1 : 9, 9_000);
    const hundred = await msPerMinute(clusters);
    const rounds = (at: number) => [{ ten: ten[at] ?? Number.NaN, hundred: hundred[at] ?? Number.NaN }];
    return { stock: rounds(0), ours: rounds(1) };
  });
}

/** Measures all workers at the same time, once the work that repeats each minute has begun. */
async function msPerMinute(clusters: readonly Cluster[]): Promise<readonly number[]> {
  const used = (): readonly number[] => clusters.map(({ hosts }) => processorMs(hosts[1].pids));
  const sampleMs = 2 * IDLE_MS;
  await pause(sampleMs);
  const before = used();
  await pause(sampleMs);
  return used().map((ms, at) => ((ms - (before[at] ?? 0)) * MINUTE_MS) / sampleMs);
}

import { pause } from '../manager.js';
import { processorMs } from '../processes.js';
import { IDLE_MS, IS_QUICK, setting } from '../quick.js';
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
    const rounds = (at: number) =>
      ten.map((used, round) => ({ ten: used[at] ?? Number.NaN, hundred: hundred[round]?.[at] ?? Number.NaN }));
    return { stock: rounds(0), ours: rounds(1) };
  });
}

/** Measures all workers at the same time, once the work that repeats each minute has begun. Returns each round. */
async function msPerMinute(clusters: readonly Cluster[]): Promise<readonly (readonly number[])[]> {
  const used = (): readonly number[] => clusters.map(({ hosts }) => processorMs(hosts[1].pids));
  const sampleMs = 2 * IDLE_MS;
  const rounds: (readonly number[])[] = [];
  await pause(sampleMs);
  while (rounds.length < setting('BENCH_ROUNDS', { usual: 3, quick: 1 })) {
    const before = used();
    await pause(sampleMs);
    rounds.push(used().map((ms, at) => ((ms - (before[at] ?? 0)) * MINUTE_MS) / sampleMs));
  }
  return rounds;
}

import { withDescendants } from '../../src/platform/system/descendants.js';
import { pause } from '../managers/manager.js';
import { numberIn, processesWithArgument, processorMs } from '../harness/processes.js';
import { IDLE_MS, IS_QUICK, setting } from '../harness/quick.js';
import type { RoundsOf } from './cases.js';
import { withClusters, type Cluster, type Host } from './clusters.js';
import { deployStack } from './deploy.js';

const MINUTE_MS = 60_000;

interface Sample {
  readonly msPerMinute: number;
  readonly privateMib: number;
}

/** Each service has one task and a published port. The worker runs half of them. */
export function idleWorker(): Promise<RoundsOf<'idle-worker'>> {
  return withClusters(['stock', 'ours'], async (clusters) => {
    for (const cluster of clusters) await deployStack(cluster, 'first', 1, 8_000);
    const ten = await sampleWorkers(clusters);
    for (const cluster of clusters) await deployStack(cluster, 'second', IS_QUICK ? 1 : 9, 9_000);
    const hundred = await sampleWorkers(clusters);
    const rounds = (at: number) =>
      ten.map((samples, round) => ({
        ten: samples[at]?.msPerMinute ?? Number.NaN,
        hundred: hundred[round]?.[at]?.msPerMinute ?? Number.NaN,
        memory: samples[at]?.privateMib ?? Number.NaN,
      }));
    return { stock: rounds(0), ours: rounds(1) };
  });
}

/** Measures all workers at the same time, once the work that repeats each minute has begun. Returns each round. */
async function sampleWorkers(clusters: readonly Cluster[]): Promise<readonly (readonly Sample[])[]> {
  const workers = clusters.map(({ hosts }) => hosts[1]);
  const sampleMs = 2 * IDLE_MS;
  const rounds: (readonly Sample[])[] = [];
  await pause(sampleMs);
  while (rounds.length < setting('BENCH_ROUNDS', { usual: 3, quick: 1 })) {
    const before = workers.map((host) => processorMs(processesOf(host)));
    await pause(sampleMs);
    rounds.push(
      workers.map(processesOf).map((pids, at) => ({
        msPerMinute: ((processorMs(pids) - (before[at] ?? 0)) * MINUTE_MS) / sampleMs,
        privateMib: privateMib(pids),
      })),
    );
  }
  return rounds;
}

/** The daemons, the programs that they have started, and containerd's shims, which leave their parent. */
function processesOf({ pids, dockerd }: Host): readonly number[] {
  const shims = processesWithArgument(`${dockerd.directory}/exec/containerd/containerd.sock`);
  return [...withDescendants(pids), ...shims];
}

/** The memory that is not a file's, and that the kernel therefore cannot drop. */
function privateMib(pids: readonly number[]): number {
  return pids.reduce((kib, pid) => kib + numberIn(pid, 'status', 'RssAnon'), 0) / 1_024;
}

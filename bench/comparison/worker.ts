import { readlinkSync } from 'node:fs';

import { withDescendants } from '../../src/platform/system/descendants.js';
import { pause } from '../managers/manager.js';
import { numberIn, unlessGone } from '../harness/processes.js';
import { IDLE_MS } from '../harness/quick.js';
import type { RoundsOf } from './cases.js';
import { withClusters, type Host } from './clusters.js';
import { measureRounds } from './rounds.js';

export function worker(): Promise<RoundsOf<'worker'>> {
  return withClusters(['stock', 'ours'], async (clusters) => {
    await pause(IDLE_MS);
    // A single sample could include a tool that only runs for a moment.
    return measureRounds(clusters, { rounds: 3 }, async ({ hosts }) => ({ memory: memoryMib(hosts[1]) }));
  });
}

/**
 * The data of each process, and the code of each program once. RSS would count Node.js twice, and PSS would divide all
 * code among the hosts on this machine.
 */
function memoryMib({ pids }: Host): number {
  const programs = Map.groupBy(withDescendants(pids), (pid) => unlessGone(() => readlinkSync(`/proc/${pid}/exe`)));
  const kib = [...programs.values()].flatMap((processes) => [
    ...processes.map((pid) => numberIn(pid, 'status', 'RssAnon')),
    Math.max(...processes.map((pid) => numberIn(pid, 'status', 'RssFile') + numberIn(pid, 'status', 'RssShmem'))),
  ]);
  return kib.reduce((sum, each) => sum + each, 0) / 1_024;
}

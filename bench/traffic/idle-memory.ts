import { setTimeout as delay } from 'node:timers/promises';

import { withDescendants } from '../../src/platform/system/descendants.js';
import { Lab } from '../../test/support/lab/lab.js';
import { installEarlier, installPresent } from '../../test/support/traffic/builds.js';
import { startCluster } from '../../test/support/traffic/cluster.js';
import type { Host } from '../../test/support/traffic/host.js';
import { numberIn } from '../harness/processes.js';
import { IDLE_MS } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { medianOf } from '../managers/surroundings.js';

/** Programs save their compiled code 5 s after they have loaded it. Later runs need less memory. */
const FIRST_RUN_MS = 6_000;
/** A single sample could include a tool that only runs for a moment. */
const SAMPLES = 5;
const SAMPLE_PERIOD_MS = 300;
const ROLES = ['manager', 'worker'];

/** In MB. RSS counts pages that processes share, such as the code of Node.js, once for each; PSS once for all. */
type Memory = Readonly<Record<'RSS' | 'PSS', number>>;

/** The memory of all our processes on a host with one task, a network and a published port, beside that of the previous release. */
export async function measureIdleMemory(lab: Lab): Promise<readonly Row[]> {
  const [earlier, present] = [await startHosts(lab, installEarlier), await startHosts(lab, installPresent)];
  await delay(IDLE_MS);
  const rows: Row[] = [];
  for (const [at, role] of ROLES.entries()) {
    const [before, now] = await Promise.all([memoryOf(earlier[at] as Host), memoryOf(present[at] as Host)]);
    for (const kind of ['RSS', 'PSS'] as const) {
      const name = `memory: idle ${role}, ${kind}`;
      rows.push({ name, value: now[kind], unit: 'MB' });
      rows.push({ name: `${name} above the previous release`, value: now[kind] - before[kind], unit: 'MB' });
    }
  }
  return rows;
}

async function startHosts(lab: Lab, install: (lab: Lab) => Promise<string>): Promise<readonly Host[]> {
  const swarmds = [await install(lab), await install(lab)];
  const first = new Lab();
  try {
    await startCluster(first, swarmds);
    await delay(FIRST_RUN_MS);
  } finally {
    await first.dispose();
  }
  return (await startCluster(lab, swarmds)).hosts;
}

async function memoryOf(host: Host): Promise<Memory> {
  const samples: Memory[] = [];
  while (samples.length < SAMPLES) {
    const pids = withDescendants(host.ourProcesses().map(({ pid }) => pid));
    const sum = (field: string): number => pids.reduce((all, pid) => all + numberIn(pid, 'smaps_rollup', field), 0);
    samples.push({ RSS: (sum('Rss') * 1024) / 1e6, PSS: (sum('Pss') * 1024) / 1e6 });
    await delay(SAMPLE_PERIOD_MS);
  }
  return medianOf(samples);
}

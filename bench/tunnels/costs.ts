import { writeFileSync } from 'node:fs';

import { numberIn, processorMs } from '../harness/processes.js';
import type { Row } from '../harness/row.js';
import type { Copy } from './copies.js';
import type { TunnelSwarm } from './swarm.js';

export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

export async function measure(
  copy: Copy,
  swarm: TunnelSwarm,
  megabytes: number,
): Promise<Record<'rate' | 'secondsPerGb', number>> {
  const used = (): number => processorMs(swarm.hosts.map(({ swarmd }) => swarmd.program.pid));
  await copy.prepare(swarm);
  const beforeMs = used();
  const tookMs = await timed(() => copy.run(swarm));
  const secondsPerGb = (used() - beforeMs) / megabytes;
  await copy.check(swarm);
  return { rate: (1_000 * megabytes) / tookMs, secondsPerGb };
}

/** Returns a function that tells what the swarm has suffered since. */
export function watchCosts({ hosts }: TunnelSwarm): () => readonly Row[] {
  const count = (pattern: RegExp): number => hosts.flatMap(({ swarmd }) => swarmd.logged(pattern)).length;
  const events = Object.entries({
    elections: /"this manager leads"/,
    'lost heartbeats and sessions': /"session failed"/,
  });
  const counts = events.map(([name, pattern]) => {
    const before = count(pattern);
    return (): Row => ({ name: `${name} (goal: 0)`, value: count(pattern) - before, unit: '' });
  });
  const memories = hosts.map(({ name, swarmd }) => {
    const { pid } = swarmd.program;
    // Resets the peak.
    writeFileSync(`/proc/${pid}/clear_refs`, '5');
    const peakMb = (): number => (numberIn(pid, 'status', 'VmHWM') * 1_024) / 1e6;
    const before = peakMb();
    return (): Row => ({ name: `memory added to swarmd: ${name} (goal: 100)`, value: peakMb() - before, unit: 'MB' });
  });
  return () => [...memories, ...counts].map((row) => row());
}

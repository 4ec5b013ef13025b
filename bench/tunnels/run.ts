/** Measures exec and copies in one swarm, and sends the rows to its parent. */
import { writeFileSync } from 'node:fs';

import { Lab } from '../../test/support/lab.js';
import { installedClis, missing } from '../../test/support/requirements.js';
import { swarmctl } from '../../test/support/swarmctl.js';
import { numberIn, textOf } from '../processes.js';
import { IS_QUICK, setting } from '../quick.js';
import type { Row } from '../row.js';
import { median } from '../surroundings.js';
import { COPIES, PLAIN_TAR, type Copy } from './copies.js';
import { limitLinks, startSwarm, type TunnelSwarm } from './swarm.js';

const MEGABYTES = setting('BENCH_MEGABYTES', { usual: 1_000, quick: 100 });
const EXECS = IS_QUICK ? 3 : 21;
const MEGABITS = setting('BENCH_MEGABITS', { usual: 0, quick: 0 });

const lacking = missing({ root: true, dockerd: true, netns: true, cli: true });
if (lacking.length > 0) {
  process.stderr.write(`skipped: tunnels: ${lacking.join('; ')}. On Debian, "npm test" installs what is missing\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));

const lab = new Lab();
try {
  const swarm = await startSwarm(lab, MEGABYTES);
  if (MEGABITS > 0) await limitLinks(swarm, MEGABITS);
  await send(await execRows(swarm));
  const costRows = watchCosts(swarm);
  const plain = await measure(PLAIN_TAR, swarm);
  await send([{ name: `${PLAIN_TAR.name}, ${MEGABYTES} MB`, value: plain.rate, unit: 'MB/s' }]);
  for (const copy of COPIES) {
    const { rate, secondsPerGb } = await measure(copy, swarm);
    await send([
      { name: copy.name, value: rate, unit: 'MB/s' },
      { name: `${copy.name}: rate beside tar (goal: 50)`, value: (100 * rate) / plain.rate, unit: '%' },
      { name: `${copy.name}: processor time of all swarmd`, value: secondsPerGb, unit: 's/GB' },
    ]);
  }
  await send(costRows());
} finally {
  await lab.dispose();
}
process.exit();

function send(rows: readonly Row[]): Promise<unknown> {
  return new Promise((resolve) => process.send?.(rows, resolve));
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

async function execRows({ worker, follower }: TunnelSwarm): Promise<readonly Row[]> {
  const [id = ''] = (await worker.containers()).values();
  const engine = lab.cli(installedClis().at(-1)?.path ?? '', worker.dockerd);
  const ways = Object.entries({
    "docker exec true, at the task's engine": () => engine.ok(['exec', id, 'true']),
    'docker exec true, at a follower (goal: 100 more)': () => follower.docker.ok(['exec', id, 'true']),
    'swarmctl task exec true, at a follower': () => swarmctl(follower.swarmd, ['task', 'exec', 'web.1', 'true']),
  }).map(([name, run]) => ({ name, run, times: [] as number[] }));
  for (let round = 0; round < EXECS; round++) for (const { run, times } of ways) times.push(await timed(run));
  return ways.map(({ name, times }) => ({ name, value: median(times), unit: 'ms' }));
}

async function measure(copy: Copy, swarm: TunnelSwarm): Promise<Record<'rate' | 'secondsPerGb', number>> {
  const used = (): number => swarm.hosts.reduce((sum, { swarmd }) => sum + processorMs(swarmd.program.pid), 0);
  await copy.prepare(swarm);
  const beforeMs = used();
  const tookMs = await timed(() => copy.run(swarm));
  const secondsPerGb = (used() - beforeMs) / MEGABYTES;
  await copy.check(swarm);
  return { rate: (1_000 * MEGABYTES) / tookMs, secondsPerGb };
}

/** Fields 14 and 15 of `stat`, in ticks of 10 ms. */
function processorMs(pid: number): number {
  const fields = textOf(`/proc/${pid}/stat`)
    .replace(/^.*\) /, '')
    .split(' ');
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

/** Returns a function that tells what the swarm has suffered since. */
function watchCosts({ hosts }: TunnelSwarm): () => readonly Row[] {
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

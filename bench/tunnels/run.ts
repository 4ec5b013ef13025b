/** Measures exec and copies in one swarm, and sends the rows to its parent. */
import { Lab } from '../../test/support/lab/lab.js';
import { installedClis, missing } from '../../test/support/runner/requirements.js';
import { swarmctl } from '../../test/support/lab/swarmctl.js';
import { IS_QUICK, setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { median } from '../managers/surroundings.js';
import { COPIES, PLAIN_TAR } from './copies.js';
import { measure, timed, watchCosts } from './costs.js';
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
  const plain = await measure(PLAIN_TAR, swarm, MEGABYTES);
  await send([{ name: `${PLAIN_TAR.name}, ${MEGABYTES} MB`, value: plain.rate, unit: 'MB/s' }]);
  for (const copy of COPIES) {
    const { rate, secondsPerGb } = await measure(copy, swarm, MEGABYTES);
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

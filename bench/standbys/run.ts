/** Measures standby copies in one swarm. Prints each row, and sends it to its parent. */
import { execFileSync } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';

import { NEVER } from '../../src/base/index.js';
import { ROUND_GAP_MS_MIN } from '../../src/features/data/model/index.js';
import { fingerprintFiles } from '../../src/executors/docker/volumes/volume-files.js';
import { words } from '../../test/support/engines/docker-cli.js';
import { converged, nodeIs } from '../../test/support/lab/swarm.js';
import { swarmctl } from '../../test/support/lab/swarmctl.js';
import { waitFor } from '../../test/support/lab/wait.js';
import type { Host } from '../../test/support/traffic/host.js';
import { setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { inMovesLab } from '../moves/lab.js';
import { moveWithRsync } from '../moves/outages.js';
import { database, LONG, query, smallFiles, write, type Workload } from '../moves/workloads.js';
import { timed } from '../tunnels/costs.js';
import { limitLinks, startSwarm, volumeDirectory, type TunnelSwarm } from '../tunnels/swarm.js';

const MEGABYTES = setting('BENCH_DATABASE_MEGABYTES', { usual: 1_000, quick: 50 });
const FILES = setting('BENCH_FILES', { usual: 1_000, quick: 1_000 });
const WATCH_MS = 60_000 * setting('BENCH_MINUTES', { usual: 6, quick: 2 });

const SCANS = 10;
const WRITE_PERIOD_MS = 100;
const LOOK_PERIOD_MS = 5_000;
const DAY_MS = 86_400_000;

await inMovesLab('standbys', async (lab, send) => {
  const swarm = await startSwarm(lab, 0);
  await swarm.leader.docker.ok(words('service rm web'));
  // The node with the standby will lose its power.
  await swarm.leader.docker.ok(words(`node update --label-add com.swarmkit.standby=off ${swarm.leader.name}`));
  await limitLinks(swarm, 1_000);
  for (const count of FILES > 0 ? [FILES, 10 * FILES] : []) await send(atRest(swarm.worker, count));
  if (MEGABYTES > 0) await send(busyDatabase(swarm));
});

/** A round that finds no change is one scan in `swarmd`. Its other work would hide that, so the scan runs here. */
async function* atRest(host: Host, count: number): AsyncGenerator<Row, void> {
  const workload = smallFiles(count);
  const { volume } = workload;
  await host.docker.ok(words(`volume create ${volume}`));
  await workload.fill(host);
  const before = process.cpuUsage();
  for (let scan = 0; scan < SCANS; scan++) await fingerprintFiles(volumeDirectory(host, volume), NEVER);
  const { user, system } = process.cpuUsage(before);
  const share = (user + system) / 1_000 / SCANS / ROUND_GAP_MS_MIN;
  yield { name: `${count} files at rest: share of a core (goal for 1000: 0.1)`, value: 100 * share, unit: '%' };
  await host.docker.ok(words(`volume rm ${volume}`));
}

async function* busyDatabase(swarm: TunnelSwarm): AsyncGenerator<Row, void> {
  const { leader, worker, hosts } = swarm;
  const workload = await database(swarm, MEGABYTES);
  const title = `${workload.title}, 10 writes a second`;
  await start(swarm, workload);
  await keepStandby(swarm, workload);
  const [bytesBefore, untilMs] = [sentBytes(worker), Date.now() + WATCH_MS];
  const writing = write(worker, MEGABYTES, WATCH_MS / WRITE_PERIOD_MS, WRITE_PERIOD_MS);
  let ageMs = 0;
  for (; Date.now() < untilMs; await delay(LOOK_PERIOD_MS))
    ageMs = Math.max(ageMs, Date.now() - Date.parse((await standbyOf(swarm)).at ?? ''));
  yield { name: `${title}: slowest write (goal: 100)`, value: (await writing).slowestMs, unit: 'ms' };
  yield { name: `${title}: greatest age (goal: 120)`, value: ageMs / 1_000, unit: 's' };
  const bytesPerDay = ((sentBytes(worker) - bytesBefore) * DAY_MS) / WATCH_MS;
  yield { name: `${title}: traffic (goal: 20)`, value: bytesPerDay / 1e9, unit: 'GB/day' };

  const { hostname } = await standbyOf(swarm);
  const second = hosts.find(({ name }) => name === hostname) as Host;
  const drain = () => swarmctl(leader.swarmd, words(`node drain ${worker.name} --move-data --yes`), LONG);
  const own = await workload.outageSeconds(worker, second, drain);
  yield { name: `${workload.title}: outage of a drain (goal: 5)`, value: own, unit: 's' };

  await swarmctl(leader.swarmd, words(`node activate ${worker.name}`));
  await second.cutPower();
  await nodeIs(leader.docker, second.name, 'Down', LONG);
  const failoverMs = await timed(async () => {
    await swarmctl(leader.swarmd, words('data restore --stack pg --yes --detach'), LONG);
    await waitFor('an answer', () => query(worker, 'SELECT 1'), LONG);
  });
  yield { name: `${workload.title}: from the command to an answer (goal: 15)`, value: failoverMs / 1_000, unit: 's' };

  await swarmctl(leader.swarmd, words('cluster update --standby-traffic 0'));
  const plain = await workload.outageSeconds(worker, leader, () => moveWithRsync(swarm, 'pg', worker, leader));
  yield { name: `${workload.title}: outage beside rsync (goal: 50)`, value: (100 * own) / plain, unit: '%' };
}

/** Runs the workload on the worker, in a stack of its own name and without a standby. */
async function start({ leader, worker }: TunnelSwarm, workload: Workload): Promise<void> {
  const { volume } = workload;
  const labels = `volume-label=com.swarmkit.standby=on,volume-label=com.docker.stack.namespace=${volume}`;
  await swarmctl(leader.swarmd, words('cluster update --standby-traffic 0'));
  await swarmctl(leader.swarmd, words(`data assign ${volume} --node ${worker.name} --yes`));
  await leader.docker.ok([
    ...words(
      `service create --detach --no-resolve-image --name ${volume} --label com.docker.stack.namespace=${volume}`,
    ),
    ...words('--label com.swarmkit.data=stay --network host --stop-grace-period 20s'),
    ...workload.args.map((arg) => (arg.startsWith('source=') ? `${arg},${labels}` : arg)),
  ]);
  await converged(leader.docker, volume, 1);
  await workload.fill(worker);
}

async function keepStandby(swarm: TunnelSwarm, { title }: Workload): Promise<void> {
  await swarmctl(swarm.leader.swarmd, words('cluster update --standby-traffic 50GiB'));
  const isFilled = async (): Promise<boolean> => {
    await delay(LOOK_PERIOD_MS);
    return (await standbyOf(swarm)).at !== undefined;
  };
  await waitFor(`the standby of ${title}`, isFilled, LONG);
}

async function standbyOf({ leader }: TunnelSwarm): Promise<{ readonly hostname?: string; readonly at?: string }> {
  const [volume] = JSON.parse(await swarmctl(leader.swarmd, words('data ls --json'))) as { standby: object }[];
  return volume?.standby ?? {};
}

function sentBytes({ namespace }: Host): number {
  const args = words(`netns exec ${namespace.name} cat /sys/class/net/eth0/statistics/tx_bytes`);
  return Number(execFileSync('ip', args, { encoding: 'utf8' }));
}

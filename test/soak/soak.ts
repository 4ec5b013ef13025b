// Three hosts under a busy team: `npm test -- soak`. SOAK_MINUTES makes the run longer.
import { setTimeout as delay } from 'node:timers/promises';

import { beforeAll, expect, it } from 'vitest';

import { words } from '../support/engines/docker-cli.js';
import { NO_FIREWALL } from '../support/engines/dockerd.js';
import { useLab, type Lab } from '../support/lab/lab.js';
import { requires } from '../support/runner/requirements.js';
import { swarmctl } from '../support/lab/swarmctl.js';
import { SWARMD } from '../support/lab/swarmd.js';
import { WAIT_LIMIT, startEmptyCluster, type Cluster } from '../support/traffic/cluster.js';
import type { Host } from '../support/traffic/host.js';
import { describeFailures, failed, type Request } from '../support/traffic/requests.js';
import { DEFAULT_HEARTBEAT, REQUIREMENTS } from '../support/traffic/runner.js';
import { Traffic, type Conditions } from '../support/traffic/traffic.js';
import { waitFor } from '../support/lab/wait.js';
import { GAUGES } from './gauges.js';
import { describeLeaks } from './leaks.js';
import { levelsOf, levelsOff } from './levels.js';
import { keepShortLog } from './short-log.js';
import { Team } from './team.js';

const MINUTES = Number(process.env['SOAK_MINUTES'] ?? 30);
const ROUND_MS = 20_000;
const ROUNDS = Math.round((MINUTES * 60_000) / ROUND_MS);
const CONDITIONS: Conditions = {
  requestsPerSecond: 10,
  requestTimeoutMs: 5_000,
  absenceMs: 0,
  aftermathMs: 0,
  heartbeat: DEFAULT_HEARTBEAT,
};

if (!(MINUTES >= 1)) throw new Error('SOAK_MINUTES must be a number from 1 on; levels need 30 to settle');

requires({ ...REQUIREMENTS, newestEngine: true })(`${ROUNDS} deployments in ${MINUTES} minutes`, () => {
  const lab = useLab();
  /** For each gauge and host, a reading after each round. */
  const readings = new Map(GAUGES.map((gauge) => [gauge, [[], [], []] as number[][]]));
  const released: string[] = [];
  const cronRuns = new Set<string>();
  let requests: readonly Request[] = [];

  beforeAll(async () => {
    const cluster = await startManagers(lab);
    const team = new Team(cluster, await lab.dockerd('builder', { args: [...NO_FIREWALL, '--bridge=none'] }));
    const traffic = new Traffic(cluster, CONDITIONS);
    await team.release(0);
    await traffic.start();
    await traffic.requestsSince(Date.now());
    const fromMs = Date.now();
    for (let round = 1; round <= ROUNDS; round++) {
      const beganAtMs = Date.now();
      released.push(...(await team.release(round)));
      say(`deployment ${round} of ${ROUNDS} took ${Math.round((Date.now() - beganAtMs) / 1_000)} s`);
      await delay(Math.max(0, fromMs + round * ROUND_MS - Date.now()));
      for (const run of await completedRuns(cluster)) cronRuns.add(run);
      for (const [gauge, byHost] of readings)
        for (const [at, host] of cluster.hosts.entries()) byHost[at]?.push(await gauge.read(host));
    }
    requests = await traffic.requestsSince(fromMs);
    traffic.log.close();
    say(`${requests.length} requests, ${failed(requests).length} failed; ${cronRuns.size} runs of the cron job`);
    say('levels in each third of the run, host by host:');
    for (const [gauge, byHost] of readings)
      say(gauge.name.padEnd(30) + byHost.map((values) => levelsOf(gauge, values).join(' ').padEnd(22)).join(''));
  }, 0);

  it('every request is answered, and every version answers', () => {
    expect(describeFailures(requests)).toEqual([]);
    const answering = new Set(requests.map(({ task }) => task));
    expect(released.filter((task) => !answering.has(task))).toEqual([]);
  });

  it('the cron job completes every minute', () => {
    expect(cronRuns.size).toBeGreaterThanOrEqual(MINUTES - 1);
  });

  it.each(GAUGES)('$name: levels off', (gauge) => {
    const rising = readings.get(gauge)?.filter((values) => !levelsOff(gauge, values));
    expect(rising?.map((values) => values.join(' '))).toEqual([]);
  });
});

describeLeaks();

/** With the default settings, the log would level off after hours, and images after a week. */
async function startManagers(lab: Lab): Promise<Cluster> {
  const cluster = await startEmptyCluster(lab, [SWARMD, SWARMD, SWARMD]);
  const [first, ...others] = cluster.hosts as [Host, ...Host[]];
  await keepShortLog(first.docker, 100, 50);
  await swarmctl(first.swarmd, words('cluster update --keep-images 2m --keep-logs-size 1MiB'));
  for (const { name, docker } of others) {
    await first.docker.ok(['node', 'promote', name]);
    await waitFor(`${name} to be a manager`, () => docker.ok(words('node ls')), WAIT_LIMIT);
  }
  return cluster;
}

async function completedRuns({ docker }: Cluster): Promise<readonly string[]> {
  type Listed = {
    readonly Spec: { readonly Name: string };
    readonly ServiceStatus: { readonly CompletedTasks: number };
  };
  const services = await docker.engine.json<readonly Listed[]>('GET', '/services?status=true');
  return services
    .filter(({ Spec, ServiceStatus }) => Spec.Name.startsWith('shop_report-') && ServiceStatus.CompletedTasks > 0)
    .map(({ Spec }) => Spec.Name);
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** run ours|stock: starts a global service in a swarm of many hosts, and sends each row to its parent. */
import { cpus } from 'node:os';

import { withDescendants } from '../../src/platform/system/descendants.js';
import { words } from '../../test/support/engines/docker-cli.js';
import { stopOnSignals } from '../harness/child.js';
import { createService, untilRunning, withClusters, type Cluster } from '../comparison/clusters.js';
import { secondsFor } from '../comparison/rounds.js';
import { pause, type ManagerKind } from '../managers/manager.js';
import { ownProcessorMs, processorMs, textOf } from '../harness/processes.js';
import { figure } from '../harness/table.js';

const HOSTS = Number(process.env['BENCH_HOSTS'] ?? 24);
/** Time to become idle, after the hosts have joined and after the tasks run. Then the load is sampled. */
const CALM_MS = 10_000;
const SAMPLE_MS = 3_000;
/** Asking more often would add to the load. */
const POLL_MS = 250;

const kind = process.argv[2] as ManagerKind;
stopOnSignals();
await withClusters([kind], ([cluster]) => measure(cluster as Cluster), HOSTS);

async function measure(cluster: Cluster): Promise<never> {
  await cluster.docker.ok(words('network create --driver overlay blue'));
  await sampleLoad(cluster, 'before');
  const [beforeMs, before] = [busyMs(), partsOf(cluster)];
  const seconds = await secondsFor(async () => {
    await createService(cluster, 'web', '--mode global --network blue --publish 8080:80');
    await untilRunning(cluster, 'web', HOSTS, POLL_MS);
  });
  await report('all tasks run after', seconds, 's');
  const [afterMs, after] = [busyMs(), partsOf(cluster)];
  await report('processor time until then', (afterMs - beforeMs) / 1_000, 's');
  for (const [part, ms] of after) await report(`of each host's ${part}`, (ms - (before.get(part) ?? 0)) / HOSTS, 'ms');
  await sampleLoad(cluster, `${CALM_MS / 1_000} s later`);
  // The lab kills what is left. That is much faster than stopping each host.
  return process.exit();
}

async function sampleLoad(cluster: Cluster, when: string): Promise<void> {
  await pause(CALM_MS);
  const [beganMs, beforeMs, before] = [performance.now(), busyMs(), packetsOf(cluster)];
  await pause(SAMPLE_MS);
  const ms = performance.now() - beganMs;
  await report(`busy processors ${when}`, (busyMs() - beforeMs) / ms, '');
  await report(`packets that a host sends ${when}`, ((packetsOf(cluster) - before) * 1_000) / ms / HOSTS, '/s');
}

/** Of the whole machine, because most of the work is done by programs that soon end. */
function busyMs(): number {
  return cpus().reduce((sum, { times: { user, nice, sys, irq } }) => sum + user + nice + sys + irq, 0);
}

/** The processor time of the parts of all hosts. containerd's shims leave their engine, and are not counted. */
function partsOf({ hosts }: Cluster): ReadonlyMap<string, number> {
  const daemons = hosts.flatMap(({ pids }) => pids.slice(1));
  const networks = withDescendants(daemons).filter((pid) => textOf(`/proc/${pid}/comm`) === 'swarmd-network');
  return new Map([
    ['engine', processorMs(hosts.flatMap(({ pids }) => pids.slice(0, 1)))],
    ['swarmd', processorMs(daemons) - processorMs(networks)],
    ['network process', ownProcessorMs(networks)],
    ['ip, nft and shells', processorMs(networks) - ownProcessorMs(networks)],
  ]);
}

function packetsOf({ hosts }: Cluster): number {
  const sent = hosts.map(({ dockerd }) =>
    /eth0:(?:\s+\d+){9}\s+(\d+)/.exec(textOf(`/proc/${dockerd.program.pid}/net/dev`)),
  );
  return sent.reduce((sum, found) => sum + Number(found?.[1]), 0);
}

async function report(what: string, value: number, unit: string): Promise<void> {
  const name = `${HOSTS} hosts: ${what}`;
  process.stderr.write(`${kind}, ${name}: ${figure(value)} ${unit}\n`);
  await new Promise((resolve) => process.send?.({ name, value, unit }, resolve));
}

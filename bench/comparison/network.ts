import { existsSync } from 'node:fs';

import { runCommand, words } from '../../test/support/engines/docker-cli.js';
import type { Lab } from '../../test/support/lab/lab.js';
import { Program } from '../../test/support/lab/program.js';
import { containerPids } from '../../test/support/traffic/host.js';
import { waitFor } from '../../test/support/lab/wait.js';
import { median } from '../managers/surroundings.js';
import type { RoundsOf } from './cases.js';
import { createService, WAIT_LIMIT, untilRunning, withClusters, type Cluster, type Host } from './clusters.js';
import { measureRounds } from './rounds.js';

const IPERF = '/usr/bin/iperf3';
const PINGS = 500;

/** This machine's tools run in the network namespace of a task, so the image needs none. */
interface Task {
  readonly namespace: string;
  readonly address: string;
}

interface Pair {
  readonly kind: Cluster['kind'];
  readonly client: Task;
  readonly server: Task;
}

export function network(): Promise<RoundsOf<'network'>> {
  if (!existsSync(IPERF)) throw new Error(`needs ${IPERF} (Debian: iperf3)`);
  return withClusters(['stock', 'ours'], async (clusters, lab) => {
    const pairs = await Promise.all(clusters.map((cluster) => startPair(cluster, lab)));
    return measureRounds(pairs, { rounds: 7 }, async (pair) => ({
      roundTrip: await roundTripMicroseconds(pair),
      throughput: await gigabitsPerSecond(pair),
    }));
  });
}

async function startPair(cluster: Cluster, lab: Lab): Promise<Pair> {
  const { kind, docker, hosts } = cluster;
  await docker.ok(words('network create --driver overlay blue'));
  const [client, server] = await Promise.all([startTask(cluster, hosts[0]), startTask(cluster, hosts[1])]);
  const args = words(`--net=${server.namespace} ${IPERF} --server --forceflush`);
  const iperf = lab.keepKilled(
    new Program({ name: `iperf3 of ${kind}`, command: 'nsenter', args, cwd: lab.directory }),
  );
  iperf.start();
  await iperf.waitForOutput(/listening/);
  const ping = `busybox ping -c 1 -W 1 ${server.address}`;
  await waitFor(`the tasks of ${kind} to reach each other`, () => runIn(client, ping), WAIT_LIMIT);
  return { kind, client, server };
}

async function startTask(cluster: Cluster, { name, dockerd }: Host): Promise<Task> {
  await createService(cluster, name, `--network blue --endpoint-mode dnsrr --constraint node.hostname==${name}`);
  const [task] = await untilRunning(cluster, name, 1);
  const address = task?.NetworksAttachments[0]?.Addresses[0]?.split('/')[0];
  const [pid] = await containerPids(dockerd);
  if (address === undefined || pid === undefined) throw new Error(`${name} has no container with an address`);
  return { namespace: `/proc/${pid}/ns/net`, address };
}

async function gigabitsPerSecond({ client, server }: Pair): Promise<number> {
  const report = await runIn(client, `${IPERF} --client ${server.address} --time 1 --json`);
  const { end } = JSON.parse(report) as { end: { sum_received?: { bits_per_second: number } } };
  if (end.sum_received === undefined) throw new Error(`iperf3 has failed: ${report}`);
  return end.sum_received.bits_per_second / 1e9;
}

/** iperf3 knows the round trip only under its own load, where it measures queues. */
async function roundTripMicroseconds({ client, server }: Pair): Promise<number> {
  const report = await runIn(client, `busybox ping -i 0.001 -c ${PINGS} ${server.address}`);
  return median([...report.matchAll(/time=([\d.]+) ms/g)].map(([, ms]) => 1_000 * Number(ms)));
}

async function runIn({ namespace }: Task, command: string): Promise<string> {
  const { code, stdout, stderr } = await runCommand('nsenter', words(`--net=${namespace} ${command}`));
  if (code !== 0) throw new Error(`${command}: exit code ${code}\n${stderr}${stdout}`);
  return stdout;
}

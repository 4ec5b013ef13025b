import { words } from '../../test/support/engines/docker-cli.js';
import type { Lab } from '../../test/support/lab/lab.js';
import { converged, nodeIs } from '../../test/support/lab/swarm.js';
import { SWARMD } from '../../test/support/lab/swarmd.js';
import { Host } from '../../test/support/traffic/host.js';
import { shell } from '../../test/support/traffic/shell.js';

/** Three managers and a worker, each with an engine. */
export interface TunnelSwarm {
  readonly hosts: readonly Host[];
  readonly leader: Host;
  readonly follower: Host;
  readonly third: Host;
  /** Runs the task `web.1`, which has `directory` as `/files`. */
  readonly worker: Host;
  /** Holds the file `large`. Copies go into its folder `copy`. */
  readonly directory: string;
}

export async function startSwarm(lab: Lab, megabytes: number): Promise<TunnelSwarm> {
  const network = await lab.network();
  const start = async (name: string): Promise<Host> => Host.start(lab, name, await network.namespace(), SWARMD);
  const hosts = await Promise.all([start('leader'), start('follower'), start('third'), start('worker')]);
  const [leader, follower, third, worker] = hosts;
  const { docker, namespace } = leader;
  await docker.ok(['swarm', 'init', '--advertise-addr', namespace.address]);
  for (const host of [worker, follower, third]) {
    const token = await docker.ok(['swarm', 'join-token', '--quiet', host === worker ? 'worker' : 'manager']);
    await host.docker.ok(['swarm', 'join', '--token', token, `${namespace.address}:2377`]);
    await nodeIs(docker, host.name, 'Ready');
  }
  const directory = lab.makeDirectory();
  await shell(`head -c ${megabytes}MB /dev/urandom >"$directory/large"`, { directory });
  await docker.ok([
    ...words('service create --detach --no-resolve-image --name web --constraint node.hostname==worker'),
    ...words(`--mount type=bind,source=${directory},target=/files busybox sleep 86400`),
  ]);
  await converged(docker, 'web', 1);
  return { hosts, leader, follower, third, worker, directory };
}

/** Limits what each host sends, in megabits per second. */
export async function limitLinks({ hosts }: TunnelSwarm, megabits: number): Promise<void> {
  const limit = `tc -n "$name" qdisc replace dev eth0 root tbf rate ${megabits}mbit burst 256kb latency 20ms`;
  for (const { namespace } of hosts) await shell(limit, { name: namespace.name });
}

export function volumeDirectory({ dockerd }: Host, volume: string): string {
  return `${dockerd.directory}/data/volumes/${volume}/_data`;
}

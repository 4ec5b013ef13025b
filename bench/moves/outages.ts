import { writeFileSync } from 'node:fs';

import { words } from '../../test/support/engines/docker-cli.js';
import { Program } from '../../test/support/lab/program.js';
import { converged } from '../../test/support/lab/swarm.js';
import { swarmctl } from '../../test/support/lab/swarmctl.js';
import type { Host } from '../../test/support/traffic/host.js';
import { shell } from '../../test/support/traffic/shell.js';
import { waitFor } from '../../test/support/lab/wait.js';
import type { Row } from '../harness/row.js';
import { volumeDirectory, type TunnelSwarm } from '../tunnels/swarm.js';
import { LONG, type Workload } from './workloads.js';

/** Moves the workload to a second host with `data move`, and from there to a third as an administrator would. */
export async function* outages(swarm: TunnelSwarm, workload: Workload): AsyncGenerator<Row, void> {
  const { leader, worker, follower, third } = swarm;
  const { title, volume, goal } = workload;
  await swarmctl(leader.swarmd, words(`data assign ${volume} --node ${worker.name} --yes`));
  await leader.docker.ok([
    ...words(`service create --detach --no-resolve-image --name ${volume} --label com.swarmkit.data=stay`),
    ...words('--network host --stop-grace-period 2m'),
    ...workload.args,
  ]);
  await converged(leader.docker, volume, 1);
  await workload.fill(worker);
  const own = await workload.outageSeconds(worker, follower, () =>
    swarmctl(leader.swarmd, words(`data move ${volume} --to ${follower.name}`), LONG),
  );
  yield { name: `${title}: outage of data move`, value: own, unit: 's' };
  const plain = await workload.outageSeconds(follower, third, () => moveWithRsync(swarm, volume, follower, third));
  yield { name: `${title}: outage with rsync`, value: plain, unit: 's' };
  yield { name: `${title}: outage beside rsync (goal: ${goal})`, value: (100 * own) / plain, unit: '%' };
  await leader.docker.ok(['service', 'rm', volume]);
}

/** Copies, stops, copies again and starts. It neither encrypts nor flushes the copy. */
export async function moveWithRsync(
  { leader, directory }: TunnelSwarm,
  volume: string,
  from: Host,
  to: Host,
): Promise<void> {
  await to.docker.ok(['volume', 'create', volume]);
  const config = `${directory}/rsyncd.conf`;
  writeFileSync(config, `log file = /dev/null\n[data]\npath = ${volumeDirectory(from, volume)}\nuid = 0\ngid = 0\n`);
  const { name, address } = from.namespace;
  const args = words(`--net=/run/netns/${name} rsync --daemon --no-detach --address ${address} --config ${config}`);
  const server = new Program({ name: 'rsync', command: 'nsenter', args });
  const variables = { to: to.namespace.name, address, target: volumeDirectory(to, volume) };
  // Exit code 24 says that files have vanished.
  const rsync = (line: string) => shell(`nsenter --net="/run/netns/$to" rsync ${line} || [ $? = 24 ]`, variables);
  const copy = () => rsync('-aH --numeric-ids --inplace --delete "$address::data/" "$target"');
  server.start();
  try {
    await waitFor('rsync to listen', () => rsync('"$address::"'));
    await copy();
    await shell('sync -f "$target"', variables);
    const container = await from.docker.ok(words(`ps --quiet --filter volume=${volume}`));
    await Promise.all([
      from.dockerd.engine.request('POST', `/containers/${container}/wait`, LONG),
      leader.docker.ok(words(`service scale --detach ${volume}=0`)),
    ]);
    await Promise.all([copy(), swarmctl(leader.swarmd, words(`data assign ${volume} --node ${to.name} --yes`))]);
    await leader.docker.ok(words(`service scale --detach ${volume}=1`));
  } finally {
    await server.kill();
  }
}

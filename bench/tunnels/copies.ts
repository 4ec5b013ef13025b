import { words } from '../../test/support/engines/docker-cli.js';
import { converged } from '../../test/support/lab/swarm.js';
import { swarmctl } from '../../test/support/lab/swarmctl.js';
import type { Host } from '../../test/support/traffic/host.js';
import { shell } from '../../test/support/traffic/shell.js';
import { volumeDirectory, type TunnelSwarm } from './swarm.js';

const WAIT_LIMIT = { timeoutMs: 600_000 };

/** One way to bring the large file to another host. Only `run` is measured. */
export interface Copy {
  readonly name: string;
  prepare(swarm: TunnelSwarm): Promise<unknown>;
  run(swarm: TunnelSwarm): Promise<unknown>;
  /** Throws unless the copy is equal. */
  check(swarm: TunnelSwarm): Promise<unknown>;
}

/** Both programs use the socket themselves. */
export const PLAIN_TAR = fileCopy('tar over TCP', ({ worker, follower, directory }) =>
  shell(
    `nsenter --net="/run/netns/$from" busybox nc -l -p 9000 -e /bin/tar -cC "$directory" large &
     until [ -n "$(nsenter --net="/run/netns/$from" ss -Hlt 'sport = 9000')" ]; do kill -0 $!; done
     nsenter --net="/run/netns/$to" bash --norc -c 'tar -xBC "$directory/copy" <"/dev/tcp/$address/9000"'
     wait $!`,
    { from: worker.namespace.name, address: worker.namespace.address, to: follower.namespace.name, directory },
  ),
);

/** Unlike the others, it also stops a task, syncs the copy to the disk and reads it back. */
export function dataMove(volume: string): Copy {
  const volumeFile = (host: Host): string => `${volumeDirectory(host, volume)}/large`;
  return {
    name: 'data move',
    prepare: async ({ leader, worker, directory }) => {
      await swarmctl(leader.swarmd, words(`data assign ${volume} --node ${worker.name} --yes`));
      await leader.docker.ok([
        ...words(`service create --detach --no-resolve-image --name ${volume} --label com.swarmkit.data=stay`),
        ...words(`--stop-grace-period 0s --mount source=${volume},target=/data busybox sleep 86400`),
      ]);
      await converged(leader.docker, volume, 1);
      // A move reads a file twice if it was written in the last five seconds.
      await shell('cp "$directory/large" "$file"; sync -f "$file"; sleep 5', { directory, file: volumeFile(worker) });
    },
    run: ({ follower }) =>
      swarmctl(follower.swarmd, words(`data move ${volume} --to ${follower.name} --detach`), WAIT_LIMIT),
    check: ({ follower, directory }) =>
      shell('cmp "$directory/large" "$file"', { directory, file: volumeFile(follower) }),
  };
}

export const COPIES: readonly Copy[] = [
  fileCopy('task cp out, at the leader', ({ leader, directory }) =>
    cp(leader, 'web.1:/files/large', `${directory}/copy`),
  ),
  fileCopy('task cp out', ({ follower, directory }) => cp(follower, 'web.1:/files/large', `${directory}/copy`)),
  fileCopy('task cp in', ({ follower, directory }) => cp(follower, `${directory}/large`, 'web.1:/files/copy')),
  fileCopy('docker cp out', ({ follower, directory }) =>
    follower.docker.ok(['cp', 'web.1:/files/large', `${directory}/copy`], WAIT_LIMIT),
  ),
  fileCopy('docker cp in', ({ follower, directory }) =>
    follower.docker.ok(['cp', `${directory}/large`, 'web.1:/files/copy'], WAIT_LIMIT),
  ),
];

function cp({ swarmd }: Host, source: string, target: string): Promise<string> {
  return swarmctl(swarmd, ['task', 'cp', source, target], WAIT_LIMIT);
}

function fileCopy(name: string, run: Copy['run']): Copy {
  return {
    name,
    prepare: ({ directory }) => shell('mkdir "$directory/copy"; sync "$directory/large"', { directory }),
    run,
    check: ({ directory }) => shell('cd "$directory"; cmp large copy/large; rm -r copy', { directory }),
  };
}

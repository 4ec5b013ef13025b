import { swarmctl } from '../../test/support/swarmctl.js';
import type { Host } from '../../test/support/traffic/host.js';
import { shell } from '../../test/support/traffic/shell.js';
import type { TunnelSwarm } from './swarm.js';

const PATIENCE = { timeoutMs: 600_000 };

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

export const COPIES: readonly Copy[] = [
  fileCopy('task cp out, at the leader', ({ leader, directory }) =>
    cp(leader, 'web.1:/files/large', `${directory}/copy`),
  ),
  fileCopy('task cp out', ({ follower, directory }) => cp(follower, 'web.1:/files/large', `${directory}/copy`)),
  fileCopy('task cp in', ({ follower, directory }) => cp(follower, `${directory}/large`, 'web.1:/files/copy')),
  fileCopy('docker cp out', ({ follower, directory }) =>
    follower.docker.ok(['cp', 'web.1:/files/large', `${directory}/copy`], PATIENCE),
  ),
  fileCopy('docker cp in', ({ follower, directory }) =>
    follower.docker.ok(['cp', `${directory}/large`, 'web.1:/files/copy'], PATIENCE),
  ),
];

function cp({ swarmd }: Host, source: string, target: string): Promise<string> {
  return swarmctl(swarmd, ['task', 'cp', source, target], PATIENCE);
}

function fileCopy(name: string, run: Copy['run']): Copy {
  return {
    name,
    prepare: ({ directory }) => shell('mkdir "$directory/copy"; sync "$directory/large"', { directory }),
    run,
    check: ({ directory }) => shell('cd "$directory"; cmp large copy/large; rm -r copy', { directory }),
  };
}

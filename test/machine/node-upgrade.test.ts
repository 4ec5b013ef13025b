import { cpSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { onServers, useServers } from '../support/installation/servers.js';
import type { SystemdMachine } from '../support/installation/systemd-machine.js';
import { installEarlier } from '../support/traffic/builds.js';

const UPGRADE = 'node upgrade root@node3 root@node2 root@node1';
const RUNNING = 'readlink /proc/$(systemctl show --value --property MainPID swarmd)/exe';
/** The servers see this machine's /opt, where a checkout may change and a first engine adds a folder. */
const PROGRAM_FILES =
  "find /opt -maxdepth 1 -name 'swarm*'; find /usr/bin /usr/local /usr/share /etc/systemd -iname '*swarm[dck]*' | sort";

onServers('swarmctl node upgrade, for a swarm that the previous release has set up from npm', () => {
  const servers = useServers(3);
  const { nodes } = servers;
  const [node1, node2, node3] = nodes as [SystemdMachine, SystemdMachine, SystemdMachine];
  const onEach = (script: string): Promise<readonly string[]> => Promise.all(nodes.map((node) => node.ok(script)));
  let filesBefore = '';

  async function swarmctl(args: string, wanted = 0): Promise<string> {
    const { code, stdout, stderr } = await servers.swarmctl(args);
    expect(code, stderr + stdout).toBe(wanted);
    return stderr + stdout;
  }

  beforeAll(async () => {
    await servers.start(true);
    filesBefore = await node3.ok(PROGRAM_FILES);
    const release = (await installEarlier(servers.lab)).replace('/bin/swarmd', '');
    for (const node of nodes) {
      for (const part of ['bin', 'dist', 'package.json']) {
        cpSync(`${release}/${part}`, node.path(`/tmp/release/${part}`), { recursive: true });
      }
      await node.prepareInstall();
      await node.ok(`cd /tmp/release; npm pkg set scripts.prepare=true
        npm install --global --ignore-scripts "$(npm pack --silent)"
        systemctl stop registry; swarmd setup -- --label zone=a`);
    }
    await node1.ok(`docker swarm init --advertise-addr ${node1.address}`);
    const token = await node1.ok('docker swarm join-token --quiet manager');
    for (const node of [node2, node3]) await node.ok(`docker swarm join --token ${token} ${node1.address}:2377`);
    await node1.ok('docker service create --name web --replicas 3 --publish 8080:80 busybox');
    for (const { address } of nodes) {
      await servers.laptop.until(`for _ in 1 2 3 4 5 6; do curl http://${address}:8080; done`);
    }
  }, 900_000);

  it('moves it to the package without a context, and no request fails', async () => {
    const containers = await onEach('docker ps --quiet');
    const answers = await servers.countRequests(async () =>
      expect(await swarmctl(UPGRADE)).toMatch(/npm uninstall.*Upgraded 3 of 3.*Paths between nodes/s),
    );
    process.stderr.write(`answers during the upgrade: ${JSON.stringify(answers)}\n`);
    expect(answers).toEqual({ hello: expect.any(Number) });
    expect(await onEach('docker ps --quiet')).toEqual(containers);
    for (const program of await onEach(RUNNING)) expect(program).toMatch(/^\/opt\/swarmkit-ts\/.*node$/);
    expect(await node2.ok('systemctl cat swarmd')).toContain('--label zone=a');
    await onEach('npm uninstall --global swarmkit-ts');
  });

  it('stops at a build that does not start, spares the quorum, and goes back, with locked managers', async () => {
    await node1.ok('docker swarm update --autolock');
    await servers.makePackages('/tmp/later');
    await servers.laptop.ok(`cd /tmp; dpkg-deb --raw-extract later/*.deb broken
      echo 'process.exit(1)' >broken/opt/swarmkit-ts/dist/programs/swarmd.cjs
      sed -i 's/"build": "/&broken/' broken/opt/swarmkit-ts/build.json
      sed -i '/^here=/a [ "$1" != setup ] || script=/opt/swarmkit-ts/dist/programs/setup.cjs' broken/opt/swarmkit-ts/bin/start.sh
      dpkg-deb --fsys-tarfile later/*.deb | tar -xO ./opt/swarmkit-ts/dist/programs/swarmd.cjs >broken/opt/swarmkit-ts/dist/programs/setup.cjs
      dpkg-deb -Znone --build broken broken.deb`);
    const stopped = await swarmctl('node upgrade root@node3 --package /tmp/broken.deb', 1);
    expect(stopped).toMatch(/has stopped.*to go back:\s+swarmctl node upgrade root@node3 --package/s);
    expect(await swarmctl('node upgrade root@node2 --package /tmp/later', 1)).toMatch(/lose its quorum.*node3/);
    expect(await swarmctl(`${UPGRADE} --verbose`)).toMatch(
      /root@node3: unlocking it.*Upgraded 1 of 3.*Paths between nodes/s,
    );
  });

  it('leaves no program file after --undo and a purge, and the state, from which the node comes back', async () => {
    const id = await node3.ok("docker info --format '{{.Swarm.NodeID}}'");
    await node1.ok('docker swarm update --autolock=false');
    await node3.until('! grep -q ENCRYPTED /var/lib/swarmd/swarm/certificates/swarm-node.key');
    await node3.ok('swarmd setup --undo; apt-get purge --yes swarmkit-ts');
    expect(await node3.ok(PROGRAM_FILES)).toBe(filesBefore);
    await servers.laptop.ok('docker context create prod --docker host=ssh://root@node1');
    expect(await swarmctl('--context prod node add root@node3 --manager --verbose')).not.toContain('joining');
    expect(await node3.ok("docker info --format '{{.Swarm.NodeID}}'")).toBe(id);
  });
});

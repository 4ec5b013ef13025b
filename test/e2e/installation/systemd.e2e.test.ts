import { existsSync, statSync } from 'node:fs';

import { beforeAll, beforeEach, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { ROOT } from '../../support/installation/package.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, converged } from '../../support/lab/swarm.js';
import { SystemdMachine } from '../../support/installation/systemd-machine.js';

const SETUP = `${ROOT}bin/swarmd setup`;
const UNITS = '/etc/systemd/system';

requires({ root: true, dockerd: true, netns: true, cli: true, systemd: true })('swarmd setup', () => {
  const lab = useLab();
  const machine = new SystemdMachine(lab);

  beforeEach(({ onTestFailed }) => onTestFailed(() => machine.showJournal()));

  beforeAll(async () => {
    await machine.boot();
    await machine.importImage('busybox');
    const mount = '--volume /var/run/docker.sock:/docker.sock';
    await machine.ok(`docker run --detach --name proxy --network none --restart always ${mount} busybox`);
  });

  it('refuses an engine that opens the Docker socket itself, and changes nothing', async () => {
    const dropIn = `${UNITS}/docker.service.d/hosts.conf`;
    await machine.write(dropIn, '[Service]\nEnvironmentFile=/tmp/env\nExecStart=\nExecStart=/usr/sbin/dockerd $OPTS\n');
    await machine.write('/tmp/env', 'OPTS="--config-file /tmp/daemon.json"\n');
    await machine.write('/tmp/daemon.json', '{"hosts": ["unix:///var/run/docker.sock"]}');
    const result = await machine.run(SETUP);
    await machine.ok(`rm ${dropIn}`);
    const stderr = expect.stringContaining(
      '"hosts" in /tmp/daemon.json names unix:///var/run/docker.sock: write fd://',
    );
    expect(result).toEqual({ code: 1, stdout: '', stderr });
  });

  it('leaves Docker as it was if a step fails while the engine is stopped', async () => {
    await machine.ok('docker run --detach --name once --network none busybox');
    await machine.write('/run/systemd/system/swarmd.socket.d/fail.conf', '[Socket]\nExecStartPre=/bin/false\n');
    const state = `docker ps --quiet; find ${UNITS} ! -type d | sort`;
    const before = await machine.ok(state);
    const { stderr } = await machine.run(SETUP);
    await machine.ok('rm -r /run/systemd/system/swarmd.socket.d');
    expect(stderr).toMatch(/swarmd\.socket failed: .* The setup was rolled back\n$/);
    expect(await machine.ok(state)).toBe(before);
    expect(await machine.askFrom('proxy', '/_ping')).toBe('OK');
    await machine.ok('docker rm --force once');
  });

  it('serves the swarm at the Docker socket, which stays open while swarmd restarts', async () => {
    await machine.write(`${UNITS}/docker.socket.d/access.conf`, '[Socket]\nSocketMode=0600\n');
    expect(await machine.ok(SETUP)).toContain('create one with "docker swarm init"');
    const socketPath = machine.path('/run/docker.sock');
    expect(statSync(socketPath).mode & 0o777).toBe(0o600);
    const docker = lab.cli(installedClis().at(-1)?.path ?? '', { socketPath });
    await docker.ok(words('swarm init --advertise-addr 127.0.0.1'));
    // Traefik, Portainer and others mount the socket in this way.
    const mount = 'type=bind,source=/var/run/docker.sock,target=/docker.sock';
    const flags = ['--detach', '--name', 'web', '--network', 'host', '--mount', mount, ...BRISK];
    await docker.ok(['service', 'create', ...flags, 'busybox', 'sleep', '1000']);
    await converged(docker, 'web', 1);

    const before = [statSync(socketPath).ino, await docker.ok(['ps', '--quiet'])];
    const restart = machine.ok('systemctl restart swarmd');
    const asked = docker.ok(['ps', '--quiet']);
    await restart;
    expect([statSync(socketPath).ino, await asked]).toEqual(before);
    for (const container of ['proxy', '$(docker ps --quiet --filter name=web)']) {
      expect(JSON.parse(await machine.askFrom(container, '/services'))).toMatchObject([{ Spec: { Name: 'web' } }]);
    }
  });

  it('answers names while swarmd is stopped, by a process that then gets the OOM score of the next swarmd', async () => {
    await machine.ok('docker network create --driver overlay --attachable blue');
    await machine.ok('docker run --detach --name plain --stop-signal KILL --network blue busybox sleep 1000');
    const lookUp = 'docker --host unix:///run/engine.sock exec plain nslookup -type=a plain.blue.';
    await machine.until(lookUp);
    const before = await machine.networkProcess();
    await machine.ok('systemctl stop swarmd.socket swarmd.service');
    expect(await machine.ok(lookUp)).toContain('Address: 10.0.');
    // A positive score, because a test may lack the right to set a negative one.
    await machine.write(`${UNITS}/swarmd.service.d/score.conf`, '[Service]\nOOMScoreAdjust=900\n');
    await machine.ok('systemctl daemon-reload; systemctl start swarmd');
    await machine.ok('docker network inspect blue');
    expect(await machine.networkProcess()).toBe(before);
    expect(before).not.toBe('');
    await machine.until(`grep -x 900 /proc/${before}/oom_score_adj`);
  });

  it('refuses what swarmd would refuse, and reports why swarmd does not keep running', async () => {
    expect(await machine.run(`${SETUP} --executor process`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('holds a node that was started with --engine-api'),
    });
    expect(await machine.run(`${SETUP} -- --listen-metrics 192.0.2.1:9323`)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^swarmd: setup: swarmd does not stay up: swarmd: .*192\.0\.2\.1/m),
    });
    expect(await machine.until("docker service ls --format '{{.Name}}'")).toBe('web');
    expect((await machine.run(`${SETUP} -- --engine-api unix:///run/other.sock`)).stderr).toContain(
      'nobody would answer',
    );
  });

  it('can be undone', async () => {
    await machine.ok(`${SETUP} --undo`);
    expect(await machine.askFrom('proxy', '/_ping')).toBe('OK');
    expect(await machine.ok("docker info --format '{{.Swarm.LocalNodeState}}'")).toBe('inactive');
    expect(existsSync(machine.path('/run/engine.sock'))).toBe(false);
    expect((await machine.run('systemctl cat swarmd.service')).code).toBe(1);
    expect(await machine.networkProcess()).toBe('');
    expect(await machine.ok('docker network ls; nft list tables; ls /run/netns')).not.toMatch(/swarmkit-ts|swarm-/);
  });
});

import { readFileSync } from 'node:fs';

import { beforeAll, beforeEach, expect, it } from 'vitest';

import { engineMajor, engineVersion } from '../support/engine-programs.js';
import { useLab } from '../support/lab.js';
import { ROOT } from '../support/package.js';
import { requires } from '../support/requirements.js';
import { SystemdMachine } from '../support/systemd-machine.js';

const UNITS = '/etc/systemd/system';
const CONFIG = '/etc/docker/daemon.json';

/** A unit as people write it for Compose. */
const APP_UNIT = `[Unit]
Requires=docker.service
After=docker.service swarmd.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=docker run --detach --name app --publish 8090:80 nginx:alpine
ExecStop=docker rm --force app
[Install]
WantedBy=multi-user.target
`;

/** The first shell block below a heading. `npm ci` is left out: it needs a registry, and this checkout has had it. */
function linesOf(page: string, heading: string): readonly string[] {
  const block = readFileSync(ROOT + page, 'utf8')
    .split(`# ${heading}\n`)[1]
    ?.match(/```sh\n(.*?)\n```/s)?.[1];
  if (block === undefined) throw new Error(`${page} has no commands below "${heading}"`);
  return block.split('\n').filter((line) => !/^npm ci\s*(#|$)/.test(line));
}

requires({ root: true, dockerd: true, netns: true, cli: true, systemd: true })('the life of a machine', () => {
  const machine = new SystemdMachine(useLab());
  const page = (port: number): Promise<string> =>
    machine.until(`timeout 5 busybox wget -qO- http://${machine.address}:${port}`);
  const containers = (): Promise<string> => machine.ok('docker ps --quiet');

  async function follow(lines: readonly string[]): Promise<void> {
    await machine.prepareInstall();
    for (const line of lines) await machine.ok(`cd ${ROOT}; ${line}`);
    await machine.ok('systemctl stop registry');
  }

  async function expectDocker(swarm: 'active' | 'inactive'): Promise<void> {
    expect((await machine.ok("docker ps --format '{{.Names}}'")).split('\n')).toContain('proxy');
    expect(await machine.askFrom('proxy', '/_ping')).toBe('OK');
    expect(JSON.parse(await machine.askFrom('proxy', '/info'))).toMatchObject({ Swarm: { LocalNodeState: swarm } });
    expect(await page(8090)).toBe('hello');
  }

  async function expectSwarm(): Promise<void> {
    expect([await page(8080), await page(8081)]).toEqual(['hello', 'hello']);
    const visitor = '$(docker ps --quiet --filter name=shop_visitor)';
    expect(await machine.until(`timeout 20 docker exec ${visitor} wget -qO- http://web`)).toBe('hello');
    await machine.until(`test "$(docker service ls --format '{{.Replicas}}' | xargs)" = '1/1 2/2 2/2'`);
    await machine.until('test "$(docker ps --quiet --filter label=com.docker.swarm.task.id | wc -l)" = 5');
    await expectDocker('active');
  }

  beforeEach(({ onTestFailed }) => onTestFailed(() => machine.showJournal()));

  beforeAll(async () => {
    await machine.boot();
    await machine.importImage('nginx:alpine');
    await machine.write(`${UNITS}/app.service`, APP_UNIT);
    await machine.ok(`
      docker run --detach --name proxy --restart always --volume /var/run/docker.sock:/docker.sock nginx:alpine
      systemctl enable --now app`);
  });

  it('begins with the lines of the README', async () => {
    expect(await machine.ok("docker version --format '{{.Server.Version}}'")).toContain(engineVersion());
    await follow(linesOf('README.md', 'With Docker'));
    expect(await machine.ok('systemctl cat swarmd')).toContain('ExecStart=/usr/local/lib/node_modules/swarmkit-ts/');
    await expectSwarm();
  });

  it('goes on after a reboot, also with a plain container in an overlay network', async () => {
    await machine.ok(`docker network create --driver overlay --attachable blue
      docker run --detach --name attached --restart always --network blue nginx:alpine`);
    await machine.reboot();
    await expectSwarm();
    expect(await machine.until('docker exec attached wget -qO- http://attached.blue')).toBe('hello');
  });

  it('keeps its containers and flags in an upgrade, and gets the new units', async () => {
    // The units as 0.7.0 wrote them.
    await machine.ok(`sed -i '/^OOM/d; s|fd://|& --label "zone=a b"|' ${UNITS}/swarmd.service
      sed -i '/=swarmd.socket/d' ${UNITS}/docker.socket.d/swarmd.conf
      sed -i '/^SocketUser/d' ${UNITS}/swarmd.socket
      systemctl daemon-reload; systemctl restart swarmd`);
    await machine.until('journalctl --unit swarmd | grep "setup --upgrade"');
    const [before, network] = [await containers(), await machine.networkProcess()];
    // A later version with another network program, without a second build.
    await machine.ok(`cd ${ROOT}; npm pkg set version=99.0.0 scripts.prepare=true
      echo >>dist/programs/swarmd-network.cjs`);
    await follow(linesOf('docs/operate/upgrade.md', 'Upgrade'));
    await machine.until(`test ! -e /proc/${network}`);
    await expectSwarm();
    expect(await containers()).toBe(before);
    expect(await machine.ok('docker version')).toContain('99.0.0');
    expect(await machine.ok('systemctl cat swarmd')).toMatch(/--label "zone=a b"\n.*\nOOMScoreAdjust=-500\n/s);
  });

  it('goes on after a restart of Docker', async () => {
    await machine.ok('systemctl restart docker');
    await expectSwarm();
  });

  it('is plain Docker after --undo, also after a reboot', async () => {
    await machine.ok('swarmd setup --undo');
    await expectDocker('inactive');
    await machine.reboot();
    await expectDocker('inactive');
  });

  it('stays so if a setup is interrupted while Docker is stopped', async () => {
    const hook = `${UNITS}/docker.service.d/interrupt.conf`;
    await machine.write(hook, "[Service]\nExecStopPost=sh -c 'kill -INT $$(cat /run/setup.pid)'\n");
    const { stderr } = await machine.run('echo $$ >/run/setup.pid; exec swarmd setup');
    await machine.ok(`rm ${hook}`);
    expect(stderr).toBe('swarmd: setup: interrupted by SIGINT. The setup was taken back\n');
    await expectDocker('inactive');
  });

  it.skipIf(engineMajor() < 23)('does not stop an engine that would not start again', async () => {
    await machine.write(CONFIG, '{"life-restore": true}');
    const stderr = expect.stringMatching(/would not start again.*life-restore/);
    expect(await machine.run('swarmd setup')).toEqual({ code: 1, stdout: '', stderr });
  });

  it('gets its swarm back with "hosts" and live-restore, and says what is left to do', async () => {
    await machine.write(CONFIG, '{"live-restore": true, "hosts": ["fd://", "unix:///run/other.sock"]}');
    await machine.write(`${UNITS}/docker.service.d/hosts.conf`, '[Service]\nExecStart=\nExecStart=/usr/sbin/dockerd\n');
    await machine.ok('systemctl daemon-reload; systemctl reset-failed; systemctl restart docker; systemctl start app');
    await machine.ok(`sed -i 's/ swarmd.service//' ${UNITS}/app.service`);
    expect(await machine.ok('swarmd setup')).toMatch(/run "docker restart proxy"\n.*app.service .* After=swarmd/);
    await machine.ok('docker restart proxy');
    await expectSwarm();
  });

  it('gets its socket back from a directory', async () => {
    await machine.ok('rm /run/docker.sock; mkdir -p /run/docker.sock/kept');
    expect((await machine.run('swarmd setup')).stderr).toContain('is a directory with files');
    await machine.ok('rmdir /run/docker.sock/kept; swarmd setup; docker restart proxy');
    await expectSwarm();
  });

  it('names the container to restart after --undo with live-restore', async () => {
    expect(await machine.ok('swarmd setup --undo')).toContain('run "docker restart proxy"');
    await machine.ok('docker restart proxy');
    await expectDocker('inactive');
  });
});

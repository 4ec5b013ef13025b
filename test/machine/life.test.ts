import { cpSync, readFileSync } from 'node:fs';

import { beforeAll, beforeEach, expect, it } from 'vitest';

import { engineMajor, engineVersion } from '../support/engines/engine-programs.js';
import { useLab } from '../support/lab/lab.js';
import { ARCHITECTURE, NODE, ROOT } from '../support/installation/package.js';
import { requires } from '../support/runner/requirements.js';
import { SystemdMachine } from '../support/installation/systemd-machine.js';
import { installEarlier } from '../support/traffic/builds.js';

const PAGE = 'docs/reference/packages.md';
const HOME = '/opt/swarmkit-ts';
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

/** What a user does first with a machine that is set up. */
const FIRST_STEPS = `docker swarm init
  docker service create --name web --replicas 2 --publish 8080:80 nginx:alpine`;

/**
 * The first shell block below a heading of the page on packages. `npm ci` is left out: it needs a registry, and this
 * checkout has had it.
 */
function linesOf(heading: string): string {
  const block = readFileSync(ROOT + PAGE, 'utf8')
    .split(`# ${heading}\n`)[1]
    ?.match(/```sh\n(.*?)\n```/s)?.[1];
  if (block === undefined) throw new Error(`${PAGE} has no commands below "${heading}"`);
  return block.replace(/^npm ci\n/m, '').replaceAll('amd64', ARCHITECTURE);
}

async function withNpm(machine: SystemdMachine, script: string): Promise<void> {
  await machine.prepareInstall();
  await machine.ok(script);
  await machine.ok('systemctl stop registry');
}

const onSystemd = requires({ root: true, dockerd: true, netns: true, cli: true, systemd: true });

onSystemd('the life of a machine', () => {
  const machine = new SystemdMachine(useLab());
  const page = (port: number): Promise<string> =>
    machine.until(`timeout 5 busybox wget -qO- http://${machine.address}:${port}`);
  const containers = (): Promise<string> => machine.ok('docker ps --quiet');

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

  it('begins with an installation by npm', async () => {
    expect(await machine.ok("docker version --format '{{.Server.Version}}'")).toContain(engineVersion());
    await withNpm(machine, `cd ${ROOT}; ${linesOf('Install by npm')}`);
    await machine.ok(`${FIRST_STEPS}
      docker stack deploy --compose-file ${ROOT}examples/stack.yml shop`);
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
    await machine.ok(`cd ${ROOT}; sed -i "s/$(npm pkg get version | xargs)/999.0.0/g" dist/programs/swarmd*.cjs
      npm pkg set version=999.0.0 scripts.prepare=true
      echo >>dist/programs/swarmd-network.cjs`);
    await withNpm(machine, `cd ${ROOT}; ${linesOf('Install by npm')} --upgrade`);
    await machine.until(`test ! -e /proc/${network}`);
    await expectSwarm();
    expect(await containers()).toBe(before);
    expect(await machine.ok('docker version')).toContain('999.0.0');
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
    expect(stderr).toBe('swarmd: setup: interrupted by SIGINT. The setup was rolled back\n');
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

onSystemd('the life of the packages', () => {
  const lab = useLab();
  const machine = new SystemdMachine(lab);
  /** The network process of the later build writes this file. */
  const MARK = '/run/later-network-process';
  const follow = (heading: string, build = 'first'): Promise<string> =>
    machine.ok(`cd /tmp/${build}; ${linesOf(heading)}`);
  const containers = (): Promise<string> => machine.ok('docker ps --quiet');
  const daemons = (): Promise<string> => machine.ok('systemctl show --property MainPID swarmd docker');
  const running = async (): Promise<readonly string[]> => [
    await daemons(),
    await machine.networkProcess(),
    await containers(),
  ];
  /** Every file and link of ours in the places where programs are installed. */
  const programFiles = (): Promise<string> =>
    machine.ok(`find /opt/swarmkit-ts* /usr/bin /usr/share /usr/local/bin /usr/local/share \\
      -name '*swarm*' -o -lname '${HOME}/*' 2>/dev/null | sort`);
  let filesBefore = '';

  async function expectSwarm(): Promise<void> {
    await machine.until(`test "$(docker service ls --format '{{.Replicas}}')" = 2/2`);
    expect(await machine.until(`timeout 5 busybox wget -qO- http://${machine.address}:8080`)).toBe('hello');
  }

  async function expectRefusal(script: string, text: string): Promise<void> {
    const { code, stdout, stderr } = await machine.run(script);
    expect([code === 0, stdout + stderr]).toEqual([false, expect.stringContaining(text)]);
    await machine.ok('swarmctl node ls');
  }

  beforeEach(({ onTestFailed }) => onTestFailed(() => machine.showJournal()));

  beforeAll(async () => {
    await machine.boot();
    await machine.importImage('nginx:alpine');
    await machine.write('/etc/apt/apt.conf.d/yes', 'APT::Get::Assume-Yes "true";\n');
    const pack = `${NODE} scripts/package/main.ts --arch ${ARCHITECTURE} --out`;
    await machine.ok(`cd ${ROOT}; ${pack} /tmp/first
      echo "require('node:fs').writeFileSync('${MARK}', '');" >>dist/programs/swarmd-network.cjs
      ${pack} /tmp/later`);
    filesBefore = await programFiles();
  });

  it('begins with a swarm that the previous release has set up from npm', async () => {
    const release = (await installEarlier(lab)).replace('/bin/swarmd', '');
    for (const part of ['bin', 'dist', 'package.json']) {
      cpSync(`${release}/${part}`, machine.path(`/tmp/release/${part}`), { recursive: true });
    }
    // The release is built already.
    await withNpm(machine, `cd /tmp/release; npm pkg set scripts.prepare=true; ${linesOf('Install by npm')}`);
    await machine.ok(FIRST_STEPS);
    await expectSwarm();
  });

  it("changes to the .deb with its containers, and names npm's copy until it is removed", async () => {
    const before = await running();
    expect(await follow('Install the .deb')).toMatch(/nothing was restarted.*hides this package's in PATH/s);
    expect(await running()).toEqual(before);
    expect(await follow('Move to the new build')).toMatch(/warning: \/usr\/local\/bin\/swarmd hides .*npm uninstall/);
    await machine.ok('npm uninstall --global swarmkit-ts');
    expect(await machine.ok('swarmd setup --upgrade')).not.toContain('npm');
    expect(await machine.ok('readlink /proc/$(systemctl show --value --property MainPID swarmd)/exe')).toContain(HOME);
    await expectSwarm();
    expect(await containers()).toBe(before.at(-1));
  });

  it('installs a later build of the same version, and restarts nothing', async () => {
    const [before, build] = [await running(), await machine.ok(`cat ${HOME}/build.json`)];
    expect(await follow('Install the .deb', 'later')).toContain('1 upgraded, 0 newly installed, 0 to remove');
    expect(await machine.ok(`cat ${HOME}/build.json`)).not.toBe(build);
    expect(await running()).toEqual(before);
  });

  it('keeps the network process of its own build until the upgrade', async () => {
    const [before, network] = [await containers(), await machine.networkProcess()];
    await machine.ok(`kill -KILL ${network}`);
    await machine.until(`grep -ls ^swarmd-network /proc/[0-9]*/comm | grep -v /${network}/`);
    await machine.ok('docker network create --driver overlay --attachable blue');
    await machine.until('docker run --rm --name asker --network blue nginx:alpine nslookup -type=a asker.blue.');
    await machine.ok(`test ! -e ${MARK}`);
    await follow('Move to the new build');
    await machine.until(`test -e ${MARK}`);
    await expectSwarm();
    expect(await containers()).toBe(before);
  });

  it('refuses to remove the .deb while it is set up, and to put the tarball over it', async () => {
    await expectRefusal('apt purge swarmkit-ts', `run "${HOME}/bin/swarmd setup --undo" first`);
    await expectRefusal(`cd /tmp/later; ${linesOf('Install the tarball')}`, 'the .deb is installed');
    expect(await machine.ok('dpkg --verify swarmkit-ts; dpkg --audit')).toBe('');
  });

  it('leaves no program file after --undo and a purge', async () => {
    await machine.ok(`ls ${HOME}/dist/programs/*.compiled`);
    await follow('Remove a package');
    expect(await programFiles()).toBe(filesBefore);
    expect(await machine.ok("docker info --format '{{.Swarm.LocalNodeState}}'")).toBe('inactive');
  });

  it('gets its swarm back from the state, with the tarball, whatever the umask', async () => {
    await machine.ok(
      `cd /tmp/first; umask 077; ${linesOf('Install the tarball').replace('-xf', '--no-same-permissions -xf')}`,
    );
    await machine.ok('setpriv --reuid=nobody /usr/local/bin/swarmctl --version; swarmd setup');
    await machine.ok('test -e /usr/local/share/man/man8/swarmd.8.gz');
    await expectSwarm();
  });

  it('installs a tarball again without a restart, but none that does not run here', async () => {
    const before = await running();
    expect(await follow('Install the tarball', 'later')).toContain('nothing was restarted');
    await machine.ok('truncate --size 100 /tmp/first/swarmkit-ts/node_modules/*/bin/node');
    await expectRefusal('sh /tmp/first/swarmkit-ts/install.sh', 'Nothing was changed');
    await expectRefusal(`sh ${HOME}/uninstall.sh`, 'setup --undo" first');
    await machine.ok(`cmp ${HOME}/build.json /tmp/later/swarmkit-ts/build.json`);
    expect(await running()).toEqual(before);
  });

  it('leaves no program file after the tarball is removed, nor after the .deb has replaced it', async () => {
    await machine.ok(linesOf('Remove a package').replace(/^.*# for the tarball: /m, ''));
    expect(await programFiles()).toBe(filesBefore);
    await follow('Install the tarball', 'later');
    await follow('Install the .deb');
    await follow('Remove a package');
    expect(await programFiles()).toBe(filesBefore);
    expect(await machine.ok('ls -R /var/lib/swarmd')).toContain('swarm-node.key');
  });
});

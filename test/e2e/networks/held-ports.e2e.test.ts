import { symlink, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { busyboxTar } from '../../support/images/busybox-image.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { Program } from '../../support/lab/program.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';

/** Nothing listens at its registry. */
const IMAGE = '127.0.0.1:1/busybox:1';

function site(text: string, port = 80): object {
  const command = ['sh', '-c', `echo ${text} >/index.html; exec httpd -f -h / -p ${port}`];
  return { image: IMAGE, command, stop_signal: 'SIGKILL', deploy: { update_config: { monitor: '1s' } } };
}

requires({ ...MACHINES, newestClients: true })('a port that is in use', () => {
  const lab = useLab();
  let directory: string;
  let address: string;
  let env: Record<string, string>;
  let program: Program;

  async function run(command: string, line: string, code = 0): Promise<string> {
    const result = await runCommand(command, words(line), { env, timeoutMs: HEAVY.timeoutMs });
    expect(result.code, result.stderr).toBe(code);
    return result.stdout + result.stderr;
  }
  async function fileWith(services: object): Promise<string> {
    await writeFile(`${directory}/compose.yaml`, JSON.stringify({ services }));
    return `${directory}/compose.yaml`;
  }
  async function deploy(web: object, flags: string, code: number): Promise<string> {
    return run(SWARMCTL, `stack deploy shop ${flags} ${await fileWith({ web: { ...site('new'), ...web } })}`, code);
  }
  async function visit(port: number): Promise<string> {
    return (await (await fetch(`http://${address}:${port}/`)).text()).trim();
  }
  async function conflicts(): Promise<readonly Finding[]> {
    const { stdout } = await runCommand(SWARMCTL, words('cluster doctor --json'), { env });
    return (JSON.parse(stdout) as { findings: Finding[] }).findings.filter(({ code }) => code === 'port-held');
  }

  beforeAll(async () => {
    const namespace = await (await lab.network()).namespace();
    const netns = namespace.name;
    const dockerd = await lab.dockerd('m1', { netns, args: ['--userland-proxy=false'] });
    const swarmd = lab.swarmd('m1', {
      executor: 'docker',
      netns,
      args: ['--engine-addr', `unix://${dockerd.socketPath}`],
    });
    await swarmd.start();
    [directory, address] = [lab.makeDirectory(), namespace.address];
    await symlink(NEWEST_CLI, `${directory}/docker`);
    await writeFile(`${directory}/config.json`, JSON.stringify({ cliPluginsExtraDirs: [NEWEST_PLUGINS] }));
    env = {
      PATH: `${directory}:${process.env['PATH']}`,
      DOCKER_CONFIG: directory,
      DOCKER_HOST: `unix://${swarmd.socketPath}`,
      SWARM_SOCKET: swarmd.controlSocket,
    };
    const script = `require('net').createServer().listen(82, '127.0.0.1'); require('dgram').createSocket('udp4').bind(83)`;
    const args = [`--net=/run/netns/${netns}`, process.execPath, '-e', script];
    program = lab.keepKilled(new Program({ name: 'holder', command: 'nsenter', args }));
    program.start();
    await run(NEWEST_CLI, `import ${await busyboxTar()} ${IMAGE}`);
    const live = { web: { ...site('live'), ports: ['80:80'] }, admin: { ...site('admin', 81), network_mode: 'host' } };
    await run(NEWEST_CLI, `compose -p app -f ${await fileWith(live)} up --wait`);
    await run(NEWEST_CLI, `swarm init --advertise-addr ${address}`);
  }, HEAVY.timeoutMs);

  it('is refused to a project before its build, to a stack file and to the proxy', async () => {
    const holder = 'container app-web-1 of Compose project app holds port 80/tcp on node ';
    const refused = await deploy({ build: '.', ports: ['80-82:80-82', '83:83/udp'] }, '--yes --verbose -f', 1);
    expect(refused).toContain(holder);
    expect(refused).toContain('container app-admin-1 of Compose project app holds port 81/tcp');
    expect(refused).toContain(`node (process ${program.pid}) holds ports 82/tcp of 127.0.0.1, 83/udp`);
    expect(refused).toContain('swarmctl stack deploy shop --adopt=app');
    expect(refused).not.toContain('building');
    expect(await deploy({ ports: ['80:80'] }, '--plan -f', 1)).toContain(holder);
    expect(await deploy({ ports: ['80:80'] }, '--plan -c', 1)).toContain(holder);
    await deploy({ ports: ['80:80'] }, '--print -f', 0);
    expect(await run(SWARMCTL, 'proxy enable', 1)).toContain(holder);
    expect([await run(NEWEST_CLI, 'service ls --quiet'), await visit(80)]).toEqual(['', 'live']);
  });

  it("is free on another address or protocol, and if it is the swarm's own", async () => {
    await deploy({ ports: [`${address}:82:80`, '83:83', '127.0.0.1:84:84'] }, '--yes -f', 0);
    expect(await visit(82)).toBe('new');
    await deploy({ ports: ['127.0.0.1:83:83', '84:84'] }, '--plan -f', 0);
  });

  it('is taken by the docker command only with a label, and the doctor names its holder until that stops', async () => {
    const web = { ...site('taken'), ports: ['80:80'] };
    const admin = { ...site('failing'), ports: [{ mode: 'host', published: 81, target: 80 }] };
    const deployFile = async (services: object, code: number) =>
      run(NEWEST_CLI, `stack deploy --detach=true --resolve-image never -c ${await fileWith(services)} blog`, code);
    for (const [name, service] of Object.entries({ web, admin })) {
      const refusal = await deployFile({ [name]: service }, 1);
      expect(refusal).toContain('of Compose project app holds port');
      await deployFile({ [name]: { ...service, deploy: { labels: { 'com.swarmkit.lose': printedIds(refusal) } } } }, 0);
    }
    const reasons = [/^container app-admin-1 .* cannot start there/, /^container app-web-1 .* reach blog_web instead/];
    await eventually(async () => {
      expect((await conflicts()).map(({ why }) => why).sort()).toEqual(
        reasons.map((one) => expect.stringMatching(one)),
      );
    }, HEAVY);
    expect(await visit(80)).toBe('taken');
    for (const { steps } of await conflicts()) await run(NEWEST_CLI, steps.at(-1)?.command?.slice(1).join(' ') ?? '');
    await eventually(async () => expect(await conflicts()).toEqual([]), HEAVY);
  });
});

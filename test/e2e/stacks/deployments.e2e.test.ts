import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { symlink, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { UNWRAPPED } from '../../../src/cli/swarmctl/terminal.test-helper.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES, startMachine } from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { nodeIs, runningTasks } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { installEarlier } from '../../support/traffic/builds.js';
import { Host } from '../../support/traffic/host.js';

/** The first test may have to build the previous release. */
const LONG = { timeout: 420_000 };

const HEALTH = { test: 'test -e /tmp/ready', interval: '1s', retries: 300 };

const server = (first = 'true') => [
  'sh',
  '-c',
  `trap exit TERM; ${first} && touch /tmp/ready && { sleep 9999 & wait; }`,
];

requires({ ...MACHINES, newestClients: true, earlierRelease: true })('deployments with real programs', () => {
  const lab = useLab();
  const home = lab.makeDirectory();
  const gate = lab.makeDirectory();
  let host: Host;
  let earlier: string;
  let environment: Record<string, string>;

  beforeAll(async () => {
    earlier = await installEarlier(lab);
    host = await Host.start(lab, 'm1', await (await lab.network()).namespace(), earlier);
    await host.docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
    await symlink(NEWEST_CLI, `${home}/docker`);
    await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
    const { socketPath, controlSocket } = host.swarmd;
    const PATH = `${home}:${process.env['PATH']}`;
    environment = {
      ...UNWRAPPED,
      PATH,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${socketPath}`,
      SWARM_SOCKET: controlSocket,
    };
  }, LONG.timeout);

  /** A checkout of the project. The migration of a gated version waits for a file of its name. */
  async function checkout(version: string, { isGated = false, web = {} } = {}): Promise<string> {
    const folder = lab.makeDirectory();
    const common = { image: 'busybox', environment: { VERSION: version } };
    const services = {
      db: { image: 'busybox', command: server(), healthcheck: HEALTH, volumes: ['rows:/rows'], secrets: ['key'] },
      migrate: {
        ...common,
        command: [
          'sh',
          '-c',
          `trap 'exit 1' TERM; until ${isGated ? `[ -e /gate/${version} ]` : 'true'}; do sleep 0.1; done`,
        ],
        volumes: [`${gate}:/gate`],
        depends_on: { db: { condition: 'service_healthy' } },
      },
      web: {
        ...common,
        command: server(),
        healthcheck: HEALTH,
        depends_on: { migrate: { condition: 'service_completed_successfully' } },
        ...web,
      },
    };
    await writeFile(`${folder}/key`, 'sesame');
    await writeFile(
      `${folder}/compose.yaml`,
      JSON.stringify({ services, volumes: { rows: {} }, secrets: { key: { file: 'key' } } }),
    );
    return folder;
  }

  /** `printed` grows while the command runs. */
  function start(args: string, cwd?: string, { program = SWARMCTL, env = environment, hasTerminal = false } = {}) {
    const options = { cwd, env, timeout: LONG.timeout };
    const child = hasTerminal
      ? spawn('script', ['--quiet', '--return', '--command', `${program} ${args}`, '/dev/null'], options)
      : spawn(program, words(args), options);
    const command = {
      printed: '',
      type: (line: string) => child.stdin.write(`${line}\n`),
      interrupt: () => child.kill('SIGINT'),
      says: (text: string) => eventually(async () => expect(command.printed).toContain(text), HEAVY),
      async ends(wanted: number): Promise<string> {
        expect((await closed)[0], command.printed).toBe(wanted);
        return command.printed;
      },
    };
    const closed = once(child, 'close');
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (command.printed += String(data)));
    return command;
  }

  const deploy = (folder: string, flags = '') => start(`stack deploy shop --yes ${flags}`.trim(), folder);
  const taskOf = async (name: string) => (await runningTasks(host.docker, `shop_${name}`)).map(({ ID }) => ID);
  const runningVersion = async () => /^VERSION=(.*)/m.exec(await start('task exec shop_web.1 env').ends(0))?.[1];

  it(
    'restarts nothing that the previous release has deployed, under its leader and after the upgrade',
    LONG,
    async () => {
      const first = await checkout('1');
      await start('stack deploy shop --yes', first, { program: earlier.replace(/swarmd$/, 'swarmctl') }).ends(0);
      const tasks = [await taskOf('db'), await taskOf('web')];
      expect(await deploy(first).ends(0)).toContain('shop is deployed, as revision 1');

      host.install(SWARMD);
      await host.swarmd.stop();
      await host.swarmd.startActive();
      await nodeIs(host.docker, 'm1', 'Ready');
      expect(await deploy(first).ends(0)).toContain('shop is deployed, as revision');
      expect([await taskOf('db'), await taskOf('web')]).toEqual(tasks);
    },
  );

  it('shows why a version has crashed, and goes back by itself', LONG, async () => {
    const web = { healthcheck: undefined, command: ['sh', '-c', 'echo no such table; exit 1'] };
    const printed = await deploy(await checkout('2', { web })).ends(1);
    expect(printed).toMatch(
      /last lines of web:\n {2}no such table\nshop is back on revision \d+\. The migration stays\./,
    );
    expect(await runningVersion()).toBe('1');
  });

  it('lets the second of two wait, goes on after Ctrl-C, and knows the commit', LONG, async () => {
    const [third, fourth] = [await checkout('3', { isGated: true }), await checkout('4', { isGated: true })];
    const git =
      'git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm 4 && git rev-parse HEAD';
    const { stdout: commit } = await runCommand('sh', ['-c', git], { cwd: fourth });
    const one = deploy(third, '--verbose');
    await one.says('waits for job shop_migrate');
    const other = deploy(fourth, '--verbose');
    await other.says('waiting for the deployment that root@');
    await writeFile(`${gate}/3`, '');
    await one.ends(0);
    await other.says('waits for job shop_migrate');
    expect(await runningVersion()).toBe('3');

    other.interrupt();
    expect(await other.ends(130)).toMatch(
      /the swarm continues[^]*to undo it: swarmctl stack rollback.*\n.*stack follow shop\n$/,
    );
    await writeFile(`${gate}/4`, '');
    await start('stack follow shop').ends(0);
    expect(await runningVersion()).toBe('4');
    const history = JSON.parse(await start('stack history shop --json').ends(0)) as readonly object[];
    expect(history.at(-1)).toMatchObject({ deployment: 'succeeded', commit: commit.slice(0, 12) });
  });

  it('writes a stack that exceeds one transaction, and none of it if its last service is wrong', LONG, async () => {
    const folder = lab.makeDirectory();
    const write = (labels: object): Promise<void> => {
      const idle = { image: 'busybox', network_mode: 'host', deploy: { replicas: 0 } };
      const services = Object.fromEntries(Array.from({ length: 249 }, (_, at) => [`s${at}`, idle]));
      const z = { ...idle, deploy: { replicas: 0, labels } };
      return writeFile(`${folder}/compose.yaml`, JSON.stringify({ services: { ...services, z } }));
    };
    const count = async () =>
      (await host.docker.ok(words('service ls --quiet --filter name=many_'))).match(/\S+/g)?.length ?? 0;
    await write({ 'com.swarmkit.cron': 'never' });
    expect(await start('stack deploy many --yes', folder).ends(1)).toContain('nothing was changed: service many_z');
    expect(await count()).toBe(0);
    await write({});
    await start('stack deploy many --yes', folder).ends(0);
    expect(await count()).toBe(250);
  });

  it('takes over a network of docker stack deploy, and refuses a change with a remedy that works', LONG, async () => {
    const folder = lab.makeDirectory();
    const web = { image: 'busybox', command: server(), healthcheck: { ...HEALTH, retries: 30 }, networks: ['back'] };
    const write = (back: object) =>
      writeFile(`${folder}/compose.yaml`, JSON.stringify({ services: { web }, networks: { back } }));
    const inspect = (name: string, format: string) => host.docker.ok(['network', 'inspect', name, '--format', format]);
    await write({});
    await start('stack deploy --detach -c compose.yaml nets', folder, { program: `${home}/docker` }).ends(0);
    await write({ labels: { team: 'red' } });
    expect(await start('stack deploy nets --yes', folder).ends(0)).toMatch(/network back +update +new labels/);
    expect(await inspect('nets_back', '{{.Labels.team}}')).toBe('red');

    await write({ internal: true });
    const refusal = await start('stack deploy nets --yes', folder).ends(1);
    expect(refusal).toContain('nothing was changed: network nets_back: internal is true in the file, but false');
    const name = /"name: (\S+)"/.exec(refusal)?.[1] ?? '';
    await write({ internal: true, name });
    await start('stack deploy nets --yes', folder).ends(0);
    expect(await inspect(name, '{{.Internal}}')).toBe('true');
    expect(await start('task exec nets_web.1 ip route').ends(0)).not.toContain('default');
  });

  it("gives a project's network the swarm's default options, and sees no difference in them", LONG, async () => {
    const folder = lab.makeDirectory();
    const services = { idle: { image: 'busybox', deploy: { replicas: 0 } } };
    await writeFile(`${folder}/compose.yaml`, JSON.stringify({ services }));
    const network = () => host.docker.ok([...words('network inspect safe_default --format'), '{{.Id}} {{.Options}}']);
    await start('cluster update --network-opt encrypted').ends(0);
    await start('stack deploy safe --yes', folder).ends(0);
    const created = await network();
    expect(created).toContain('encrypted:');
    expect(await start('stack deploy safe --plan', folder).ends(0)).toBe('Plan for safe: nothing changes.\n');
    await start('stack deploy safe --yes', folder).ends(0);
    expect(await network()).toBe(created);
  });

  it('asks again if another deployment comes between the plan and the answer', LONG, async () => {
    const idle = { image: 'busybox', network_mode: 'host', deploy: { replicas: 0 } };
    const [mine, theirs] = [lab.makeDirectory(), lab.makeDirectory()];
    await writeFile(`${mine}/compose.yaml`, JSON.stringify({ services: { web: idle } }));
    await writeFile(`${theirs}/compose.yaml`, JSON.stringify({ services: { web: idle, report: idle } }));
    const asking = start('stack deploy team --prune', mine, { hasTerminal: true });
    await asking.says('Deploy team?');
    await start('stack deploy team --yes', theirs).ends(0);
    asking.printed = '';
    asking.type('y');
    await asking.says('Deploy team?');
    expect(asking.printed).toMatch(/team has changed since[^]*report +remove/);
    asking.type('n');
    await asking.ends(1);
    expect(await host.docker.ok(words('service ls --filter name=team_'))).toContain('team_report');
  });

  it('deploys under a stock leader, twice, which has no default options for networks', LONG, async () => {
    const { docker, dockerd, address } = await startMachine(lab, await lab.network(), 'stock');
    await docker.ok(words(`swarm init --advertise-addr ${address}`));
    const SWARM_SOCKET = `${dockerd.directory}/exec/swarm/control.sock`;
    const env = { ...environment, DOCKER_HOST: `unix://${dockerd.socketPath}`, SWARM_SOCKET };
    const folder = lab.makeDirectory();
    await writeFile(`${folder}/key`, 'sesame');
    for (const version of ['1', '2']) {
      const web = { image: 'busybox', command: server(), healthcheck: HEALTH, network_mode: 'host', secrets: ['key'] };
      const idle = { image: 'busybox', deploy: { replicas: 0 }, networks: ['default', 'fixed'] };
      const networks = { fixed: { ipam: { config: [{ subnet: '10.77.0.0/24' }] } } };
      const services = { web: { ...web, environment: { version } }, idle };
      const project = { services, networks, secrets: { key: { file: 'key' } } };
      await writeFile(`${folder}/compose.yaml`, JSON.stringify(project));
      await start('stack deploy shop --yes', folder, { env }).ends(0);
      const id = await docker.ok(words('ps --quiet --filter name=shop_web'));
      expect(await docker.ok(words(`exec ${id} env`))).toContain(`version=${version}`);
    }
    const refusal = await start('cluster update --network-opt encrypted', folder, { env }).ends(1);
    expect(refusal).toContain('cannot give networks default options');
  });
});

import { writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { homeWith } from '../../support/compose-comparison/project.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { writeFiles } from '../../support/compose/live-project.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { Program } from '../../support/lab/program.js';
import { COMPOSE_5, NEWEST_PLUGINS, REGISTRY, requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';

const LONG = { timeout: 300_000 };

const HUB = '127.0.0.1:5000';

const IDLE = {
  image: `${HUB}/idle`,
  command: ['sleep', '9999'],
  stop_signal: 'SIGKILL',
  deploy: { update_config: { monitor: '1ms' } },
};

/** Most keys that a stack takes, each in a form that Compose and the swarm pass to the engine differently. */
const ORDINARY = {
  services: {
    web: {
      ...IDLE,
      user: '1000:1000',
      group_add: ['7', '5'],
      working_dir: '/tmp',
      read_only: true,
      init: true,
      restart: 'unless-stopped',
      stop_grace_period: '30s',
      cap_add: ['NET_ADMIN', 'chown'],
      cap_drop: ['ALL'],
      security_opt: ['no-new-privileges:true'],
      sysctls: { 'net.core.somaxconn': 1024 },
      ulimits: { nofile: { soft: 1000, hard: 2000 }, nproc: 500 },
      cpus: 0.3,
      mem_limit: '64m',
      mem_reservation: '16m',
      pids_limit: 100,
      shm_size: '128m',
      tmpfs: ['/run', '/cache:size=1m,mode=1777,exec'],
      dns: ['192.0.2.53'],
      extra_hosts: ['host.docker.internal:host-gateway', 'six:[2001:db8::1]'],
      healthcheck: { test: 'true', interval: '1h' },
      labels: { 'traefik.enable': 'true', empty: '' },
      logging: { driver: 'json-file', options: { 'max-file': '3' } },
      ports: ['8080:80', '127.0.0.1:8081:81'],
      expose: ['9000'],
      links: ['db:database'],
      networks: { default: null, back: { aliases: ['www'], ipv4_address: '10.77.0.9' } },
      volumes: ['./site:/site:ro', './app.ini:/app.ini:ro', './uploads:/uploads', '/etc/passwd:/passwd:ro'],
      secrets: ['key'],
    },
    db: {
      ...IDLE,
      image: `${HUB}/with-defaults`,
      command: undefined,
      container_name: 'the-db',
      hostname: 'pg',
      restart: 'on-failure:3',
      volumes: ['rows:/rows', '/anonymous', { type: 'tmpfs', target: '/t', tmpfs: { size: 4096 } }],
      configs: ['inline'],
      networks: ['back'],
    },
    worker: { ...IDLE, image: `${HUB}/with-defaults`, entrypoint: ['sleep'], command: ['9999'], scale: 2, tty: true },
    sidecar: { ...IDLE, network_mode: 'service:db' },
    agent: { ...IDLE, network_mode: 'host', restart: 'no' },
    offline: { ...IDLE, network_mode: 'none' },
  },
  volumes: { rows: {} },
  networks: { back: { internal: true, ipam: { config: [{ subnet: '10.77.0.0/24' }] } } },
  secrets: { key: { file: './key' } },
  configs: { inline: { content: 'text' } },
};

const ORDINARY_FILES = {
  'compose.yaml': JSON.stringify(ORDINARY),
  'site/index.html': 'page',
  'app.ini': 'a=1',
  'uploads/1': 'one',
  key: 'sesame',
};

const SERVER_ONLY = {
  services: {
    web: {
      user: '1000',
      read_only: true,
      cpu_shares: 512,
      extra_hosts: ['billing.internal:192.0.2.7'],
      labels: { 'traefik.http.middlewares.a.basicauth.users': 'ann:sesame' },
      healthcheck: { test: 'echo sesame' },
      networks: ['default', 'back'],
    },
  },
  networks: { back: { internal: true } },
};

requires({ ...MACHINES, newestClients: true, compose5: true, registry: true })('a takeover', () => {
  describe('in the classic store, with Compose 2', () => check({}, `${NEWEST_PLUGINS}/docker-compose`));
  describe('in the containerd store, with Compose 5', () => check({ imageStore: 'containerd' }, COMPOSE_5));
});

function check(choice: { readonly imageStore?: 'containerd' }, compose: string): void {
  const lab = useLab();
  let host: OurMachine;
  let home: string;

  beforeAll(async () => {
    const directory = lab.makeDirectory();
    // No call of the engine reveals these, and they are in every container.
    const defaults = ['--log-opt', 'max-size=10m', '--default-ulimit', 'core=0:0'];
    const options = { ...choice, args: defaults };
    host = await addSwarmd(lab, await startMachine(lab, await lab.network(), 'm1', options));
    await host.docker.ok(words(`swarm init --advertise-addr ${host.address}`));
    home = await homeWith(lab, compose);
    const config = { version: 0.1, storage: { filesystem: { rootdirectory: directory } }, http: { addr: HUB } };
    await writeFile(`${directory}/config.yml`, JSON.stringify(config));
    const args = [`--net=/run/netns/${host.name}`, REGISTRY, 'serve', `${directory}/config.yml`];
    const registry = lab.keepKilled(new Program({ name: 'registry', command: 'nsenter', args }));
    registry.start();
    await registry.waitForOutput(/listening on/);
    await host.engine.ok(['tag', 'busybox', IDLE.image]);
  }, LONG.timeout);

  async function makeImage(name: string, changes: readonly string[]): Promise<void> {
    const container = await host.engine.ok(words('create busybox true'));
    await host.engine.ok(['commit', ...changes.map((change) => `--change=${change}`), container, name]);
  }

  /** Writes a project's folder. The result runs a command there, and returns all that it has printed. */
  async function checkout(name: string, files: Readonly<Record<string, string>>) {
    const cwd = `${lab.makeDirectory()}/${name}`;
    await writeFiles(cwd, files);
    const { socketPath, controlSocket } = host.swarmd;
    const reach = { DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socketPath}`, SWARM_SOCKET: controlSocket };
    const options = { cwd, env: { PATH: `${home}:${process.env['PATH']}`, ...reach }, timeoutMs: LONG.timeout };
    return async (line: string, expected = 0): Promise<string> => {
      const [program = '', ...args] = words(line);
      const { code, stdout, stderr } = await runCommand(program === 'swarmctl' ? SWARMCTL : program, args, options);
      expect(code, stderr + stdout).toBe(expected);
      return stderr + stdout;
    };
  }

  it('finds no difference in an unchanged project, and leaves nothing on its node', LONG, async () => {
    const changes = ['VOLUME /data', 'USER 7', 'LABEL a=b', 'EXPOSE 5432', 'HEALTHCHECK --interval=1h CMD true'];
    await makeImage(`${HUB}/with-defaults`, [...changes, 'CMD ["sleep", "9999"]']);
    const onServer = await checkout('app', ORDINARY_FILES);
    const onLaptop = await checkout('app', ORDINARY_FILES);
    await onServer('docker compose up -d');
    const objects = async () => [await onServer('docker ps -aq'), await onServer('docker volume ls -q')];
    const before = await objects();
    expect(await onServer('swarmctl stack deploy app --adopt --plan')).toContain('with the same images and settings');
    expect(await onLaptop('swarmctl stack deploy shop --adopt --plan')).toContain('with the same images and settings');
    expect(await objects()).toEqual(before);
    await onServer('docker compose down');
  });

  it("asks for the server's second file, and names what a file of that name lacks", LONG, async () => {
    const main = { 'compose.yaml': JSON.stringify({ services: { web: IDLE } }) };
    const onServer = await checkout('two', { ...main, 'prod.yaml': JSON.stringify(SERVER_ONLY) });
    const onLaptop = await checkout('two', { ...main, 'prod.yaml': 'services: {}' });
    await onServer('docker compose -f compose.yaml -f prod.yaml up -d');
    const flags = '--file compose.yaml --file prod.yaml';
    expect(await onServer('swarmctl stack deploy two --adopt --yes', 1)).toContain(`deploy with ${flags}`);
    const plan = await onLaptop(`swarmctl stack deploy two --adopt --plan ${flags}`);
    expect(plan.match(/(?<=^ {2}web: ).*/gm)).toEqual([
      'CpuShares: 512 -> unset',
      'extra_hosts: billing.internal:192.0.2.7 -> unset',
      'healthcheck is removed',
      'read_only: true -> unset',
      'user: 1000 -> unset',
      'removed labels: traefik.http.middlewares.a.basicauth.users',
      'removed networks: two_back',
    ]);
    expect(plan).not.toContain('sesame');
    await onServer('docker compose down');
  });

  it('keeps the images whose tags have moved, and the names of the containers', LONG, async () => {
    const publish = async (version: string): Promise<void> => {
      await makeImage(`${HUB}/app:1`, [`ENV VERSION=${version}`]);
      await host.engine.ok(['push', `${HUB}/app:1`]);
      await makeImage(`${HUB}/loaded`, [`ENV VERSION=${version} LOADED=1`]);
    };
    await publish('old');
    const services = { pulled: { ...IDLE, image: `${HUB}/app:1` }, loaded: { ...IDLE, image: `${HUB}/loaded` } };
    const run = await checkout('moved', { 'compose.yaml': JSON.stringify({ services }) });
    await run('docker compose up -d');
    await publish('new');
    for (const flags of ['--adopt --yes', '--yes']) {
      await run(`swarmctl stack deploy prod ${flags}`);
      for (const name of Object.keys(services))
        expect(await run(`swarmctl task exec prod_${name}.1 env`)).toContain('VERSION=old');
      await run('swarmctl task exec prod_pulled.1 nslookup -type=a moved-loaded-1.');
    }
    expect(await run('docker service inspect prod_pulled')).toContain(`${HUB}/app:1@sha256:`);
  });
}

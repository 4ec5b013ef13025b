import { afterAll, beforeAll, expect } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { CONTAINERD_STORE } from '../../support/engines/dockerd.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { Laptop } from '../../support/lab/laptop.js';
import { Customer, LIVE_PROJECT, NEIGHBOUR, writeFiles } from '../../support/compose/live-project.js';
import { joinWorker, MACHINES, viewFrom, type Machine } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { eventually } from '../../support/networks/probes.js';
import { importPrograms } from '../../support/images/programs-image.js';
import { NEWEST_CLI, NGINX, requires } from '../../support/runner/requirements.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';
import { pagesDuring, visit, waitForPage } from '../../support/proxy/visitors.js';

const FILES = '--file compose.yaml --file compose.prod.yaml';

const ADOPT = `stack deploy shop --adopt=app --yes ${FILES}`;

const UNDER_COMPOSE = 'app-nginx-1\napp-web-1\nthe-db\n';

const NEEDED = { ...MACHINES, newestClients: true, postgres: true, nginx: true, ssh: true };

requires(NEEDED)('a project of two files that runs under Compose on a worker with the containerd image store', () => {
  const lab = useLab();
  const step = useSteps();
  const srv = lab.makeDirectory();
  let manager: Host;
  let server: Host;
  let laptop: Laptop;
  let customer: Customer;

  const url = (path = '/') => `http://${server.namespace.address}${path}`;

  async function swarmctl(command: string, expected = 0): Promise<string> {
    const { code, stdout, stderr } = await laptop.run(`--context prod ${command}`);
    expect(code, stdout + stderr).toBe(expected);
    return stdout + stderr;
  }

  /** Runs a script in the project's folder, with swarmd's socket as Docker's. */
  async function shell(script: string, host = server): Promise<string> {
    const { home } = laptop;
    const env = {
      PATH: `${home}:${process.env['PATH']}`,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${host.swarmd.socketPath}`,
    };
    const { code, stdout, stderr } = await runCommand('sh', ['-ec', script], { cwd: `${srv}/app`, env, ...HEAVY });
    expect(code, `${script}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  const running = () => shell('docker compose ps --format {{.Name}} | sort');

  function machineOf(host: Host): Machine {
    const { name, namespace, dockerd, docker, swarmd } = host;
    const parts = { hostname: name, dockerd, docker, swarmd, engine: lab.cli(NEWEST_CLI, dockerd) };
    return { ...namespace, ...parts, view: viewFrom(namespace.name) };
  }

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string) =>
      Host.start(lab, name, await network.namespace(), SWARMD, [], CONTAINERD_STORE);
    [manager, server] = await Promise.all([start('m1'), start('w1')]);
    const [m1, w1] = [machineOf(manager), machineOf(server)];
    await Promise.all([
      importPostgres('postgres:17', lab.makeDirectory(), [m1.engine, w1.engine]),
      importPrograms('nginx', [NGINX], lab.makeDirectory(), [w1.engine]),
    ]);
    // An admin builds on the manager, so the laptop needs no engine of its own.
    laptop = await Laptop.start(lab, { ...m1, ...(await network.namespace()) }, m1, { hasRegistry: false });
    await writeFiles(`${srv}/app`, { ...LIVE_PROJECT, 'keys/key': 'production', 'uploads/logo': 'current logo\n' });
    await writeFiles(`${srv}/blog`, NEIGHBOUR);
    await writeFiles(laptop.checkout, {
      ...LIVE_PROJECT,
      'keys/key': 'test',
      'uploads/logo': 'stale\n',
      'uploads/1': 'stale\n',
    });
    await shell(`cd ${laptop.checkout}; git init --quiet; git add uploads/logo`);
    await shell('docker network create edge; docker compose build; cd ../blog; docker compose up -d');
    await shell(`docker compose ${FILES} up -d`);
    customer = new Customer(url());
    await manager.docker.ok(words(`swarm init --advertise-addr ${m1.address}`));
    await joinWorker(m1, w1);
    await customer.checkOrders();
  }, STEP_TIMEOUT_MS);

  afterAll(() => customer.stop());

  step('keeps its port and its visitors while commands are refused', async () => {
    const pages = await pagesDuring([url('/keys/key')], async () => {
      expect(await swarmctl('proxy enable --acme-directory none', 1)).toContain('app-nginx-1');
      expect(await swarmctl('stack deploy shop --yes', 1)).toContain('add --adopt=app');
      expect(await swarmctl('stack deploy shop --adopt=app --yes', 1)).toContain(`deploy with ${FILES}`);
      expect(await swarmctl(ADOPT, 1)).toContain('edge is a bridge network');
    });
    expect(pages).toEqual(['production']);
  });

  step('reaches its neighbour again after the printed steps have replaced its bridge', async () => {
    const steps = /run: (.*); then on a manager: (.*); then on w1[^:]*: (.*)/.exec(await swarmctl(ADOPT, 1)) ?? [];
    expect(steps).toHaveLength(4);
    for (const [at, host] of [server, manager, server].entries()) await shell(steps[at + 1] ?? '', host);
    await waitForPage([url('/blog')], 'blog');
  });

  step('runs under Compose again when the stack fails after the command has ended', async () => {
    await writeFiles(laptop.checkout, { 'app/serve': 'echo no such module; exit 1' });
    await swarmctl(`${ADOPT} --detach`);
    expect(await running()).toBe('');
    await eventually(
      async () => expect([await visit(url('/keys/key')), await server.containers()]).toEqual(['production', new Map()]),
      HEAVY,
    );
    const told = await swarmctl('stack follow shop', 1);
    for (const text of ['no such module', 'the job shop_migrate has run', 'app run again'])
      expect(told).toContain(text);
    expect(await running()).toBe(UNDER_COMPOSE);
    expect(await shell('docker inspect --format {{.HostConfig.RestartPolicy.Name}} the-db')).toBe('always\n');
    await customer.checkOrders();
  });

  step("is taken over from a laptop under another name, with the server's data and files", async () => {
    await writeFiles(laptop.checkout, LIVE_PROJECT);
    const told = await swarmctl(ADOPT);
    expect(told).toContain(`./uploads: ${srv}/app/uploads on w1\n  pg: the volume app_pg on w1`);
    await customer.checkOrders();
    expect(await visit(url())).toContain('current logo');
    expect(await visit(url('/keys/key'))).toBe('production');
    expect(told).not.toMatch(/^ {2}(db|nginx): /m);
    const settings = '{{.HostConfig.ReadonlyRootfs}}{{.HostConfig.ExtraHosts}}';
    expect(await shell(`docker inspect --format ${settings} app-nginx-1`)).toBe('true[billing.internal:192.0.2.7]\n');
    await waitForPage([url('/blog'), url(':8081')], 'blog');
    expect(await shell('docker compose ps --all --quiet')).toBe('');
  });

  step('keeps its tasks in the next deployment, which needs no --adopt', async () => {
    const before = await server.containers();
    await swarmctl(`stack deploy shop --yes ${FILES}`);
    expect(await server.containers()).toEqual(before);
  });

  step('loses nothing to compose up and down -v from habit, and still serves a cron line', async () => {
    expect(await shell('! docker compose up -d 2>&1')).toContain('shop_db');
    await shell('docker compose down -v || true');
    await customer.checkOrders();
    expect(await shell('docker exec the-db pg_dump')).toContain('COPY public.orders');
  });

  step('comes back after a reboot, without Compose', async () => {
    await server.cutPower();
    await server.boot();
    await customer.checkOrders();
    expect(await running()).toBe('');
  });

  step('goes back to Compose with all data, after its files have moved', async () => {
    await swarmctl('data move shop_folder.uploads --to m1');
    await customer.checkOrders();
    expect(await swarmctl('stack rm shop --to-compose --yes')).toContain('-f compose.yaml -f compose.prod.yaml up');
    await shell(`docker compose ${FILES} up -d`);
    await customer.checkOrders();
    expect(await running()).toBe(UNDER_COMPOSE);
    await waitForPage([url('/blog'), url(':8081')], 'blog');
  });
});

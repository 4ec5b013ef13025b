import { readFile, symlink, writeFile } from 'node:fs/promises';

import { chromium } from 'playwright-core';
import { beforeAll, expect, it, onTestFinished } from 'vitest';

import { DockerCli, runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { layoutFaults } from '../../support/monitoring/page-faults.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { eventually } from '../../support/networks/probes.js';
import type { Program } from '../../support/lab/program.js';
import { BROWSER, NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';

const [DATABASE_IMAGE, WEB_IMAGE] = ['127.0.0.1:1/postgres', '127.0.0.1:1/shop'];

/** Each row needs the database, so a wrong order loses one. */
const WEB = `note() { psql -h db -c "CREATE TABLE IF NOT EXISTS log (what text); INSERT INTO log VALUES ('$$1')"; }
trap 'sleep 2; note stop; echo goodbye; exit' INT
note start; echo started >/tmp/state; while :; do sleep 1; done`;

const START = { start_period: '2m', start_interval: '1s' };
const PROJECT = {
  services: {
    db: {
      image: DATABASE_IMAGE,
      environment: { POSTGRES_PASSWORD: 'sesame' },
      volumes: ['pg:/var/lib/postgresql/data'],
      healthcheck: { test: 'pg_isready -h 127.0.0.1', ...START },
    },
    web: {
      image: WEB_IMAGE,
      command: ['sh', '-c', WEB],
      environment: { PGPASSWORD: 'sesame' },
      depends_on: { db: { condition: 'service_healthy' } },
      healthcheck: { test: 'cat /tmp/state', ...START },
    },
  },
  volumes: { pg: {} },
};

requires({ ...MACHINES, newestClients: true, postgres: true, browser: true })("Compose's verbs for a stack", () => {
  const lab = useLab();
  const directory = lab.makeDirectory();
  let host: Host;
  let swarmctl: DockerCli;
  let forward: Program;

  const ok = (line: string) => swarmctl.ok(words(line), HEAVY);
  const psql = (query: string) =>
    runCommand('psql', ['postgres://postgres:sesame@127.0.0.1:15432', '-Atc', query], HEAVY);
  const log = async () => (await psql("SELECT string_agg(what, ' ') FROM log")).stdout.trim();

  beforeAll(async () => {
    host = await Host.start(
      lab,
      'n1',
      await (await lab.network()).namespace(),
      SWARMD,
      words('--listen-dashboard :8443'),
    );
    await host.docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
    await importPostgres(DATABASE_IMAGE, lab.makeDirectory(), [host.docker]);
    await host.docker.ok(['tag', DATABASE_IMAGE, WEB_IMAGE]);
    await symlink(NEWEST_CLI, `${directory}/docker`);
    await symlink(NEWEST_PLUGINS, `${directory}/cli-plugins`);
    await writeFile(`${directory}/compose.yaml`, JSON.stringify(PROJECT));
    swarmctl = new DockerCli(SWARMCTL, host.swarmd.socketPath, directory, {
      PATH: `${directory}:${process.env['PATH']}`,
      SWARM_SOCKET: host.swarmd.controlSocket,
    });
  });

  beforeAll(async () => void (await ok(`stack deploy shop --yes --file ${directory}/compose.yaml`)));

  it('forward a port of the loopback address to a database that publishes none', async () => {
    forward = lab.keepKilled(swarmctl.background('forward', words('stack port-forward shop db 15432:5432')));
    forward.start();
    await forward.waitForOutput(/forwarding 127.0.0.1:15432 to port 5432 of db/);
    expect(await Promise.all([log(), log(), log()])).toEqual(['start', 'start', 'start']);
    expect((await psql("SELECT repeat('x', 900000)")).stdout.trim()).toHaveLength(900_000);
    expect(await swarmctl.refused(words('stack port-forward shop db 15432:5432'))).toContain('another local port');
    expect(await swarmctl.refused(words('stack port-forward shop db 5433'))).toContain('nothing listens on TCP port');
    expect(forward.output).not.toContain('failed');
  });

  it('run commands and copy files', async () => {
    await ok(`stack cp shop ${directory}/compose.yaml web:/tmp/sent`);
    expect(JSON.parse(await ok('stack exec -u root shop web cat /tmp/sent'))).toEqual(PROJECT);
  });

  it('stop the stack and keep its logs, also when swarmd restarts', async () => {
    await ok('stack stop shop');
    await host.swarmd.stop();
    await host.swarmd.start();
    await eventually(async () => expect(await ok('stack logs shop web')).toContain('goodbye'), HEAVY);
    await ok(`stack cp shop web:/tmp/state ${directory}`);
    expect(await readFile(`${directory}/state`, 'utf8')).toBe('started\n');
    expect(await host.docker.ok(words('ps --quiet'))).toBe('');
    expect(await ok('cluster doctor')).toContain('healthy');
    expect((await psql('SELECT 1')).code).toBe(2);
    await forward.waitForOutput(/shop_db is stopped/);
  });

  it('start it from the dashboard', async () => {
    const browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
    onTestFinished(() => browser.close());
    const page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 375, height: 800 } });
    page.setDefaultTimeout(HEAVY.timeoutMs);
    const link = new URL(await ok('dashboard link ann --role operate'));
    link.hostname = host.namespace.address;
    await page.goto(link.href);
    await page.getByRole('navigation').first().waitFor();
    await page.goto(new URL('#/stacks/shop', page.url()).href);
    await page.locator('.amount', { hasText: 'stopped' }).first().waitFor();
    expect(await layoutFaults(page)).toEqual([]);
    await page.getByRole('button', { name: 'Start', exact: true }).click();
    await page.getByRole('button', { name: 'Start shop' }).click();
    await eventually(async () => expect(await log()).toBe('start stop start'), HEAVY);
  });

  it('restart it in order, and make no revision', async () => {
    await ok('stack restart shop');
    expect(await log()).toBe('start stop start stop start');
    expect(JSON.parse(await ok('stack history shop --json'))).toHaveLength(1);
    await forward.stop('SIGINT');
    expect(forward.exitCode).toBe(0);
  });

  it('leave a service in its stack, with its password, after an update by hand', async () => {
    await ok('service update shop_web --env-add HOSTS=a.example,b.example --label team=a,b');
    const script = 'echo $HOSTS; psql -h db -Atc "SELECT 42"';
    expect(await swarmctl.ok([...words('stack exec shop web sh -c'), script], HEAVY)).toBe('a.example,b.example\n42');
    expect(await ok(`stack deploy shop --dry-run --file ${directory}/compose.yaml`)).toContain(
      'removes variable HOSTS',
    );
  });

  it('copy a file into every replica', async () => {
    await ok('service scale shop_web=2');
    await ok(`stack cp shop ${directory}/state web:/tmp/sent`);
    for (const index of [1, 2]) expect(await ok(`stack exec --index ${index} shop web cat /tmp/sent`)).toBe('started');
  });
});

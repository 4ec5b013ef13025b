import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';

import { create, Deployments, ServiceSpecSchema, RestartPolicy_RestartCondition } from '../../../src/api/index.js';
import { NEVER, Pace } from '../../../src/base/index.js';
import { VIEWS, type View } from '../../../src/dashboard/model/route.js';
import { nodeOf, serviceOf, swarmWith, taskOf } from '../../../src/dashboard/model/swarm.test-helper.js';
import { STATE } from '../../../src/dashboard/model/task-kind.js';
import { pictureText } from '../../../src/dashboard/picture-text.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { dialControlSocket } from '../../../src/platform/rpc/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { runCommand } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL, type Dockerd } from '../../support/engines/dockerd.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { layoutFaults, pageFaults } from '../../support/monitoring/page-faults.js';
import { BROWSER, requires } from '../../support/runner/requirements.js';
import { serveDashboard } from '../../support/monitoring/served-dashboard.js';
import { SWARMCTL, swarmctl } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';

const PAGE = new URL('../../../dist/programs/dashboard/', import.meta.url);
const TIMEOUT_MS = 60_000;

/** Changes the title of the page if it is treated as markup. */
const MARKUP = '<img src=x onerror=document.title=1>';

/** As long as names may be, with no place to wrap. */
const LONG = 'shop_'.padEnd(63, 'long');
const JOB = 'backup'.padEnd(48, 'long');
const PAYLOAD = 'data'.padEnd(60, 'long');

/** The pages of each view, and a text that each shows once it has its data, and the one before does not. */
const PAGES: Readonly<Record<View, Readonly<Record<string, string>>>> = {
  now: { '': 'Lately' },
  map: { '': 'Ended tasks are not shown' },
  services: { '': LONG, [`/${LONG}`]: 'environment', [`/${JOB}`]: 'Next run:' },
  stacks: { '': LONG, '/shop': 'current' },
  cron: { '': '@yearly' },
  tasks: { [`/${LONG}.1`]: 'The task is' },
  nodes: { '': 'Rebalance', '/alpha': 'The last hour' },
  networks: { '': 'ingress' },
  volumes: { '': 'creating' },
  secrets: { '': LONG },
  configs: { '': 'no service' },
  logs: { [`?service=${LONG}`]: MARKUP },
  history: { '': `${LONG} was created` },
};

requires({ root: true, dockerd: true, browser: true })('the dashboard', () => {
  const lab = useLab(NO_FIREWALL);
  let browser: Browser;
  let manager: Swarmd;
  let stock: Dockerd;
  /** Errors in any page. */
  const troubles: string[] = [];

  beforeAll(async () => {
    const ports = await Promise.all([freePort(), freePort(), freePort()]);
    const address = `127.0.0.1:${ports[0]}`;
    // On every address, so with TLS and a certificate of its own.
    const args = ['--listen-remote-api', address, '--listen-dashboard', `:${ports[1]}`];
    manager = lab.swarmd('alpha', { engineApi: false, args });
    [browser, stock] = await Promise.all([
      chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] }),
      startStock(),
      startOurs(address, `127.0.0.1:${ports[2]}`),
    ]);
  });

  // Open pages would keep drawing.
  afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));

  afterAll(() => browser.close());

  const startOurs = async (address: string, own: string): Promise<void> => {
    await manager.start();
    const token = /SWMTKN-\S+/.exec(await swarmctl(manager, ['cluster', 'join-token', 'worker']))?.[0] ?? '';
    const join = ['--join-addr', address, '--join-token', token, '--listen-remote-api', own];
    await lab.swarmd('beta', { engineApi: false, args: join }).start();
    const create = ['service', 'create', '--detach', '--image', 'none', '--command', 'sh', '--name'];
    const say = `-c,echo '${MARKUP}'; sleep 1000`;
    await swarmctl(manager, [...create, 'web', '--replicas', '2', '--label', `note=${MARKUP}`, '--args', say]);
    const briefly = ['--restart-delay', '100ms', '--restart-max-attempts', '3'];
    await swarmctl(manager, [...create, 'api', ...briefly, '--args', '-c,echo no database; exit 3']);
    for (const kind of ['secret', 'config']) await swarmctl(manager, [kind, 'create', PAYLOAD, '--file', SWARMCTL]);
    await swarmctl(manager, ['volume', 'create', PAYLOAD, '--driver', 'none']);
    const stack = ['--label', 'com.docker.stack.namespace=shop,com.swarmkit.stack.revisions=5'];
    const settings = ['--secret', PAYLOAD, '--env', 'MODE=hunter2', '--constraint', 'node.role==manager'];
    await swarmctl(manager, [...create, LONG, ...stack, ...settings, '--args', say]);
    const cron = ['--replicas', '0', '--label', 'com.swarmkit.cron=@yearly', '--restart-condition', 'none'];
    await swarmctl(manager, [...create, JOB, ...cron, '--args', '-c,echo disk full; exit 4']);
  };

  const startStock = async (): Promise<Dockerd> => {
    // Browsers break off their requests when the networks beside them change.
    const { name: netns } = await (await lab.network()).namespace();
    const engine = await lab.dockerd('stock', { netns });
    const port = await freePort();
    const body = { ListenAddr: `127.0.0.1:${port}`, AdvertiseAddr: '127.0.0.1' };
    await engine.engine.json('POST', '/swarm/init', { body });
    const ContainerSpec = { Image: 'busybox', Args: ['sh', '-c', 'echo stock speaks; sleep 1000'] };
    const Labels = { 'com.docker.stack.namespace': 'shop' };
    await engine.engine.json('POST', '/services/create', {
      body: { Name: 'old', Labels, TaskTemplate: { ContainerSpec } },
    });
    return engine;
  };

  const open = async (link: string, options: BrowserContextOptions = {}): Promise<Page> => {
    const viewport = { width: 1280, height: 800 };
    const context = await browser.newContext({ viewport, ignoreHTTPSErrors: true, ...options });
    context.setDefaultTimeout(TIMEOUT_MS);
    const page = await context.newPage();
    page.on('pageerror', (error) => troubles.push(String(error)));
    page.on('console', (message) => {
      if (/Content Security Policy|Trusted/.test(message.text())) troubles.push(message.text());
    });
    await page.goto(link);
    return page;
  };

  const enter = async (role: 'view' | 'operate', options?: BrowserContextOptions): Promise<Page> =>
    open((await swarmctl(manager, ['dashboard', 'link', 'ann', '--role', role])).trim(), options);

  it('names a service that fails, and can be used with the keyboard alone', async () => {
    const page = await enter('operate');
    await page.getByText(/^api (failed|does not run)/).waitFor();
    const press = async (...keys: readonly string[]): Promise<void> => {
      for (const key of keys) await page.keyboard.press(key);
    };
    const focused = page.locator(':focus');
    const tabTo = async (name: string): Promise<void> => {
      for (let tries = 0; (await focused.textContent()) !== name; tries++) {
        if (tries > 30) throw new Error(`no way to ${name}`);
        await press('Tab');
      }
    };
    const confirm = async (title: string): Promise<void> => {
      await page.locator(`button.main:not([aria-disabled=true]):text-is("${title}")`).waitFor();
      await press('Enter');
      await page.locator('dialog').waitFor({ state: 'detached' });
    };
    await press('g', 's');
    await page.getByRole('heading', { name: 'Services' }).waitFor();
    await press('/');
    await page.keyboard.type('web');
    await page.locator('tbody tr').nth(1).waitFor({ state: 'detached' });
    await press('ArrowDown', 'Enter');
    await page.getByRole('heading', { name: 'web' }).waitFor();
    await tabTo('Scale');
    await press('Enter');
    await page.locator('input[type=number]:focus').waitFor();
    await press('ControlOrMeta+a');
    await page.keyboard.type('3');
    await confirm('Scale web to 3');
    await page.getByText('3 of 3 tasks running').waitFor();
    await tabTo('Roll back');
    await press('Enter');
    await confirm('Roll web back');
    await page.getByText('2 of 2 tasks running').waitFor();
    await press('g', 'n');
    await page.getByRole('heading', { name: 'Nodes' }).waitFor();
    await press('ArrowDown', 'ArrowDown', 'Enter');
    await page.getByRole('heading', { name: 'beta' }).waitFor();
    await tabTo('Drain');
    await press('Enter');
    await confirm('Drain beta');
    await page.getByText('No tasks here').waitFor();
    await tabTo('Activate');
    await press('g', 'h');
    await page.getByText('web was scaled from 2 to 3').waitFor();
    await page.getByText('node beta is being drained').waitFor();
  });

  it('lets a browser in that trusts its certificate, and no other', async () => {
    const link = (await swarmctl(manager, ['dashboard', 'link', 'ann'])).trim();
    expect(link).toMatch(/^https:/);
    await expect(open(link, { ignoreHTTPSErrors: false })).rejects.toThrow('ERR_CERT');
    const page = await open(link);
    await page.getByText('Read-only access').waitFor();
    const [cookie] = await page.context().cookies();
    expect(cookie).toMatchObject({ secure: true, httpOnly: true, sameSite: 'Strict' });
  });

  it('shows markup as text, and lets a viewer change nothing', async () => {
    const page = await enter('view');
    await go(page, '#/services/web');
    await page.getByText(`note=${MARKUP}`).waitFor();
    expect(await page.getByRole('button', { name: 'Scale' }).isDisabled()).toBe(true);
    const status = await page.evaluate(async () => (await fetch('/do', { method: 'POST', body: '{}' })).status);
    expect(status).toBe(403);
    await page.getByRole('link', { name: 'Logs', exact: true }).last().click();
    await page.locator('.line', { hasText: MARKUP }).first().waitFor();
    expect(await page.locator('main img').count()).toBe(0);
    expect(troubles).toEqual([]);
  });

  it('runs a cron job, shows its result and log, and closes at logout', async () => {
    const page = await enter('operate');
    await go(page, `#/logs?service=${JOB}`);
    await page.getByText('No lines yet.').waitFor();
    await go(page, `#/services/${JOB}`);
    await page.getByRole('button', { name: 'Run now' }).click();
    await page.locator('dialog').getByText(`swarmctl -s ${manager.controlSocket} service run ${JOB}`).waitFor();
    await page.getByRole('button', { name: `Run ${JOB} now` }).click();
    await page.getByRole('row', { name: /by hand.*failed.*exit code 4/ }).waitFor();
    await page
      .locator('.problems .command code')
      .getByText(`swarmctl -s ${manager.controlSocket} service`)
      .first()
      .waitFor();
    await go(page, '#/services?filter=state:failed');
    await page.getByText('last run: failed').waitFor();
    await page.getByText('Not listed: 1 run of cron jobs.').waitFor();
    expect((await page.locator('tbody a').allTextContents()).sort()).toEqual(['api', JOB]);
    await go(page, `#/logs?service=${JOB}`);
    await page.locator('.line', { hasText: 'disk full' }).waitFor();
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByText(/please open a new link/).waitFor();
    expect(await page.locator('.line').count()).toBe(0);
  });

  it.each([
    ['light', 1280],
    ['dark', 360],
  ] as const)('is accessible and fits: %s, %i px', async (colorScheme, width) => {
    const page = await enter('operate', { colorScheme, viewport: { width, height: 800 } });
    for (const [view, pages] of Object.entries(PAGES)) {
      for (const [rest, text] of Object.entries(pages)) {
        await go(page, `#/${view}${rest}`);
        await page.locator('main').getByText(text).first().waitFor();
        expect([view, rest, await pageFaults(page)]).toEqual([view, rest, []]);
      }
    }
    if (width === 360) await page.getByRole('button', { name: 'More', exact: true }).click();
    expect(await page.locator('nav a:visible').count()).toBe(VIEWS.length);
    expect([...(await layoutFaults(page)), ...troubles]).toEqual([]);
  });

  it('takes a stack back on a phone, after a plan without values', async () => {
    const page = await enter('operate', { viewport: { width: 360, height: 800 } });
    await go(page, '#/stacks/shop');
    await page.locator('.deployments').getByText('current', { exact: true }).waitFor();
    await swarmctl(manager, ['service', 'update', LONG, '--detach', '--env', 'MODE=hunter3']);
    await page.getByRole('button', { name: 'Roll back to 1' }).click();
    await page.locator('dialog').getByText('variable MODE changes').waitFor();
    expect(await page.content()).not.toContain('hunter');
    expect(await pageFaults(page)).toEqual([]);
    await page.getByRole('button', { name: 'Roll shop back to revision 1' }).click();
    await page.locator('.deployments').getByText('back to revision 1').waitFor();
  });

  it('follows a deployment that fails, names its cause once, and goes back', async () => {
    const page = await enter('operate');
    const entries = page.getByRole('list', { name: 'Deployments' }).getByRole('listitem');
    const last = entries.first();
    await deployNotes(manager, 1, 'true');
    await go(page, '#/stacks/notes');
    await last.getByText(/^ann@laptop · /).waitFor();
    await last.getByRole('table').waitFor({ state: 'detached' });
    const link = page.getByRole('link', { name: 'notes.example.org' });
    expect(await link.getAttribute('href')).toBe('https://notes.example.org');
    const gate = `${manager.controlSocket}.gate`;
    await deployNotes(manager, 2, `until [ -e ${gate} ]; do sleep 0.2; done; echo no such column; exit 1`);
    await last.getByText('Deployment by ann@laptop is in progress').waitFor();
    await last.getByRole('row', { name: /notes_app.*waiting.*waits for job notes_migrate/ }).waitFor();
    writeFileSync(gate, '');
    await last.getByText('Deployment by ann@laptop failed').waitFor();
    await last.getByText('commit c0ffee2').waitFor();
    await last.getByText('app, migrate: entrypoint changed').waitFor();
    expect(await last.locator('td.name a').allTextContents()).toEqual(['notes_db', 'notes_migrate', 'notes_app']);
    await page.getByText('job notes_migrate failed in the deployment of notes').waitFor();
    expect(await page.locator('.problems li').count()).toBe(1);
    const log = page.getByRole('region', { name: 'Log of the stack' });
    const colourOf = (text: string): Promise<string> =>
      log
        .getByText(text)
        .first()
        .evaluate((line) => line.ownerDocument.defaultView.getComputedStyle(line).color);
    expect(await colourOf('ready to accept connections')).toBe(await colourOf('no such column'));
    expect(await pageFaults(page)).toEqual([]);
    await page.setViewportSize({ width: 360, height: 300 });
    // The log is far below the screen now, and a picture of the whole page must still show it.
    await page.screenshot();
    const line = log.getByText('no such column').first();
    expect(await line.evaluate((one) => one.checkVisibility({ contentVisibilityAuto: true }))).toBe(true);
    await page.setViewportSize({ width: 360, height: 800 });
    expect(await layoutFaults(page)).toEqual([]);
    await last.getByRole('link', { name: 'Its log' }).click();
    await page.getByRole('heading', { name: /^notes_migrate/ }).waitFor();
    await page.locator('.line', { hasText: 'no such column' }).waitFor();
    await page.goBack();
    await last.getByRole('button', { name: 'Go back to 1' }).click();
    await page.getByRole('button', { name: 'Roll notes back to revision 1' }).click();
    await last.getByText(/^ann \(dashboard\) · /).waitFor();
    await page.locator('.problems').waitFor({ state: 'detached' });
    await entries.getByText(/^failed · ann@laptop/).click();
    await page.getByRole('row', { name: /notes_app.*held back/ }).waitFor();
    await go(page, '#/history?filter=notes');
    await page.getByRole('row', { name: /rollback of notes succeeded.*ann \(dashboard\)/ }).waitFor();
    expect(await page.getByText(/^notes_\w+ (was|changed|is|paused)/).count()).toBe(0);
    expect(troubles).toEqual([]);
  });

  it('opens the events and logs of a time in the chart of a month', async () => {
    const page = await enter('view', { viewport: { width: 360, height: 800 } });
    await page.getByText('Read-only access').waitFor({ state: 'attached' });
    await go(page, '#/nodes/alpha');
    // The first stored minute has the disk.
    await page.getByRole('slider', { name: 'Disk over time' }).waitFor({ timeout: 2 * TIMEOUT_MS });
    await page.getByRole('button', { name: 'month' }).click();
    await page.getByRole('heading', { name: 'The last month' }).waitFor();
    await page.getByRole('slider', { name: 'Memory over time' }).press('Enter');
    await page.getByRole('table', { name: 'History' }).getByText('node alpha joined the swarm').waitFor();
    expect(await pageFaults(page)).toEqual([]);
    await page.getByRole('link', { name: 'Logs of shop' }).click();
    await page.getByText(MARKUP).first().waitFor();
  });

  it('reconnects after its manager was stopped', async () => {
    const page = await open(await serveDashboard(lab, manager.controlSocket));
    await page.getByText('services', { exact: true }).waitFor();
    await manager.stop();
    await page.getByText(/the manager does not answer/).waitFor();
    await manager.start();
    await page.getByText(/the manager does not answer/).waitFor({ state: 'detached' });
    await page.getByText(/^api (failed|does not run)/).waitFor();
  });

  it('shows a stock swarm, and names what is unavailable there', async () => {
    const page = await open(await serveDashboard(lab, `${stock.directory}/exec/swarm/control.sock`));
    await page.getByText('Everything is OK').waitFor();
    for (const view of ['cron', 'volumes', 'secrets', 'configs']) {
      await go(page, `#/${view}`);
      await page.getByText(new RegExp(`^No ${view}.* yet`)).waitFor();
    }
    await go(page, '#/stacks/shop');
    await page.getByText(/neither records revisions/).waitFor();
    await go(page, '#/tasks/old.1');
    await page.getByText(/the leader is a stock engine/).waitFor();
    await page.locator('.line', { hasText: 'stock speaks' }).waitFor();
    await go(page, '#/services/old');
    await page.getByRole('button', { name: 'Restart' }).click();
    await page.getByText('docker service update --force old').waitFor();
    await page.keyboard.press('Escape');
    // The page shows how stock nodes can be measured: do so.
    await go(page, '#/nodes');
    const command = await page.locator('.command code').innerText();
    const env = { DOCKER_HOST: `unix://${stock.socketPath}` };
    const made = await runCommand('sh', ['-c', command], { env });
    expect(made).toMatchObject({ code: 0 });
    await page.locator('tbody .meter').first().waitFor();
    await go(page, '#/services/old');
    await page.locator('tbody td', { hasText: /^([\d.]+ CPUs, )?[\d.]+ [KM]B$/ }).waitFor();
  });

  it('renders few rows and uses little memory with 10,000 tasks on 1,000 nodes', async () => {
    const server = await serveLarge();
    const page = await open(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
    // Each log takes a connection, and browsers open few of them.
    await page.getByRole('button', { name: 'Log', exact: true }).first().click();
    await page.getByRole('button', { name: 'Log', exact: true }).first().click();
    expect(await page.locator('.log').allTextContents()).toEqual(['Loading the log']);
    await page.getByRole('link', { name: '10,000', exact: true }).click();
    await page.getByText('10,000 running').waitFor();
    await go(page, '#/services');
    await page.locator('tbody tr', { hasText: 'service-2' }).first().waitFor();
    expect(await page.locator('tbody tr').count()).toBeLessThan(70);
    await page.keyboard.press('End');
    await page.getByText('service-1000', { exact: true }).waitFor();
    const heapBytes = await page.evaluate(
      () => (performance as unknown as { memory: { usedJSHeapSize: number } }).memory.usedJSHeapSize,
    );
    expect(heapBytes).toBeLessThan(100e6);
    await page.setViewportSize({ width: 360, height: 800 });
    expect(await layoutFaults(page)).toEqual([]);
    server.closeAllConnections();
    server.close();
  });
});

/** Deploys a database, a migration with this script, and an application that starts after it. */
async function deployNotes({ controlSocket }: Swarmd, version: number, migration: string): Promise<void> {
  const item = (name: string, script: string, after?: string) => {
    const labels = {
      'com.docker.stack.namespace': 'notes',
      'com.swarmkit.stack.on-failure': 'pause',
      'traefik.http.routers.notes.rule': 'Host(`notes.example.org`)',
      ...(after && { 'com.swarmkit.after': after }),
    };
    const runtime = { case: 'container' as const, value: { image: 'none', command: ['sh', '-c', script] } };
    const value = create(ServiceSpecSchema, {
      annotations: { name: `notes_${name}`, labels },
      task: { runtime, restart: { condition: RestartPolicy_RestartCondition.NONE } },
      mode:
        name === 'migrate'
          ? { case: 'replicatedJob', value: { totalCompletions: 1n, maxConcurrent: 1n } }
          : { case: 'replicated', value: { replicas: 1n } },
    });
    return { object: { case: 'service' as const, value } };
  };
  const items = [
    item('db', 'echo ready to accept connections >&2; sleep 1000'),
    item('migrate', migration, 'db'),
    item('app', `echo version ${version}; sleep 1000`, 'migrate'),
  ];
  const order = { id: `order${version}`, account: 'ann@laptop', commit: `c0ffee${version}` };
  const channel = dialControlSocket(controlSocket, { clock: new SystemClock() });
  const requests = ReadableStream.from([{ stack: 'notes', order, declared: { items } }]);
  await createClient(Deployments, channel)
    .deployStack(requests, { signal: NEVER })
    .finally(() => channel.close());
}

/** Changes the view like a link. */
async function go(page: Page, hash: string): Promise<void> {
  await page.goto(new URL(hash, page.url()).href);
}

/** Serves the page with invented data for 10,000 tasks. Creating real ones would take longer than the test. */
async function serveLarge(): Promise<Server> {
  const many = Array.from({ length: 1_000 }, (_, at) => at + 1);
  const failing = ['api', 'batch'];
  const swarm = swarmWith({
    nodes: many.map((at) => nodeOf(`node-${at}`)),
    services: [...many.map((at) => serviceOf(`service-${at}`, 10)), ...failing.map((name) => serviceOf(name, 1))],
    tasks: [
      ...many.flatMap((at) =>
        many.slice(0, 10).map((slot) => taskOf(`service-${at}`, slot, STATE.running, 0, { node: `node-${at}` })),
      ),
      ...failing.map((name) => taskOf(name, 1, STATE.failed, 0, { node: 'node-1', exitCode: 1 })),
    ],
  });
  const told = {
    severity: 'critical',
    code: 'service-down',
    what: 'it does not run',
    why: '',
    action: '',
    steps: [],
    sinceMs: 1,
  } as const;
  const failed = [...swarm.tasks.values()].filter(({ state }) => state === STATE.failed);
  swarm.health = { program: 'swarmd', findings: failed.map(({ id }) => ({ ...told, id, subject: id, taskId: id })) };
  swarm.connection = { state: 'live', sinceMs: 1 };
  const viewer = { name: 'ann', role: 'view', version: '' };
  const picture = await pictureText(swarm.whole(1, Date.now()), new Pace(new SystemClock(), NEVER));
  const data: Readonly<Record<string, string>> = { '/viewer': JSON.stringify(viewer), '/picture': picture };
  const server = createServer(({ url = '' }, response) => {
    const name = url === '/' ? 'index.html' : url.slice(1);
    if (url in data) response.end(data[url]);
    else if (url.startsWith('/history?')) response.end(JSON.stringify({ rows: [], hasMore: false, notes: [] }));
    else if (/^\/(live|logs)\?/.test(url))
      response.writeHead(200, { 'Content-Type': 'text/event-stream' }).flushHeaders();
    else response.setHeader('Content-Type', TYPES[name] ?? 'text/plain').end(readFileSync(new URL(name, PAGE)));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

const TYPES: Readonly<Record<string, string>> = {
  'index.html': 'text/html',
  'page.js': 'text/javascript',
  'page.css': 'text/css',
  'icon.svg': 'image/svg+xml',
};

// E2E_PREVIEWS=5 creates only that many previews at the end.
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';

import { chromium } from 'playwright-core';
import { assert, beforeAll, expect } from 'vitest';

import { DNS_LAB, startDnsChallenge } from '../../support/proxy/dns-challenge.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { startMachine, type Machine } from '../../support/installation/machines.js';
import { ARCHITECTURE } from '../../support/installation/package.js';
import { pageFaults } from '../../support/monitoring/page-faults.js';
import { curl } from '../../support/proxy/pebble.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { eventually } from '../../support/networks/probes.js';
import { ProxyLab } from '../../support/proxy/proxy-lab.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { BROWSER, requires } from '../../support/runner/requirements.js';
import { serveDashboard } from '../../support/monitoring/served-dashboard.js';
import { nodes } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import type { Host } from '../../support/traffic/host.js';
import { runWorkflow } from '../../support/installation/workflow.js';

const DOMAIN = 'preview.example.test';
const SHOP = 'shop.example.test';
const EXPIRY = { timeoutMs: 240_000 };
const [MANY, AT_ONCE] = [Number(process.env['E2E_PREVIEWS'] ?? 50), 5];

/** Has a build, a volume, a folder, a secret, a route and a log, and starts quickly. */
const SMALL = `
services:
  web:
    build: { dockerfile_inline: "FROM busybox\\nCOPY www /www" }
    image: 127.0.0.1:1/small
    command: [sh, -c, 'echo started; trap exit TERM; httpd -f -h /www & wait']
    volumes: [files:/files, ./data:/www/data]
    secrets: [key]
    deploy: { labels: { com.swarmkit.host: ${DOMAIN} } }
volumes: { files: { name: files } }
secrets: { key: { environment: PATH } }
`;

requires({ ...DNS_LAB, postgres: true, browser: true })('examples/shop with the workflow of examples/ci', () => {
  const lab = useLab();
  const step = useSteps();
  const [files, checkout, small] = [lab.makeDirectory(), lab.makeDirectory(), lab.makeDirectory()];
  const secrets: Record<string, Record<string, string>> = {};
  let swarm: ProxyLab;
  let dns: Awaited<ReturnType<typeof startDnsChallenge>>;
  let runner: Machine;
  let vars: Record<string, string>;
  /** Leads at first, and runs the preview that expires. */
  let leader: Host;
  let asCi: (script: string) => Promise<string>;
  let before: Awaited<ReturnType<typeof objects>>;

  async function shell(script: string): Promise<string> {
    const { code, stdout, stderr } = await runCommand('sh', ['-ec', script], {
      cwd: files,
      timeoutMs: STEP_TIMEOUT_MS,
    });
    expect(code, stderr).toBe(0);
    return stdout;
  }

  function trigger(event_name: string, event: object) {
    const github = { event_name, event, repository: 'ann/shop', actor: 'ann' };
    const machine = { checkout, home: lab.makeDirectory(), engine: runner.dockerd.socketPath };
    return runWorkflow(`${REPOSITORY}/examples/ci/deploy.yml`, { github, vars, secrets, ...machine });
  }

  const pullRequest = (number: number, action: string, full_name = 'ann/shop') =>
    trigger('pull_request', { number, action, pull_request: { head: { repo: { full_name } } } });

  const page = (name: string, flags = '') =>
    curl(
      `--cacert ${dns.pebble.issuingRoot} --connect-to ::${swarm.manager.namespace.address}: https://${name} ${flags}`.trim(),
    );

  /** Only these get new tasks. */
  async function activate(isActive: (host: Host) => boolean): Promise<void> {
    for (const host of swarm.hosts)
      await swarm.docker(`node update --availability ${isActive(host) ? 'active' : 'pause'} ${host.name}`);
  }

  /** All that the store and the nodes hold, but for the proxy's tasks, which a lost node replaces. */
  async function objects() {
    // Production gets its standby copy at any time. A preview must get none.
    const isOfStandby = (line: string): boolean => line.includes('standby') && line.includes('shop_pg');
    const lines = (text: string) =>
      text
        .split('\n')
        .filter((line) => line !== '' && !line.includes('swarm-proxy') && !isOfStandby(line))
        .sort();
    const stored = ['service', 'network', 'secret', 'config', 'resource', 'certificate', 'data'].map((noun) =>
      swarm.swarmctl(`${noun} ls -q`),
    );
    const lists = [
      'volume ls -q',
      'ps --all --format {{.Names}}',
      'images --all --format {{.Repository}}:{{.Tag}}',
      'network ls --format {{.Name}}',
    ];
    const held = swarm.hosts.flatMap(({ docker }) => lists.map((list) => docker.ok(words(list), HEAVY)));
    return (await Promise.all([...stored, ...held])).map(lines);
  }

  beforeAll(async () => {
    await shell(`'${process.execPath}' '${REPOSITORY}/scripts/package/main.ts' --arch ${ARCHITECTURE} --out "$PWD"`);
    const [, SWARMCTL_SHA256 = '', tarball] =
      /(\w+) +(\S+\.tar\.gz)/.exec(await readFile(`${files}/SHA256SUMS`, 'utf8')) ?? [];
    swarm = await ProxyLab.start(lab, ['manager', 'manager', 'manager']);
    [dns, runner] = await Promise.all([startDnsChallenge(lab, swarm), startMachine(lab, swarm.lan, 'runner')]);
    await importPostgres('postgres:17', lab.makeDirectory(), [
      runner.engine,
      ...swarm.hosts.map(({ docker }) => docker),
    ]);
    await runner.engine.ok(words('tag busybox busybox:musl'));
    await cp(`${REPOSITORY}/examples/shop`, checkout, { recursive: true });
    await swarm.enable(dns.caFlags);
    const { Hostname } =
      (await nodes(swarm.manager.docker)).find(({ ManagerStatus }) => ManagerStatus === 'Leader') ?? {};
    leader = swarm.hosts.find(({ name }) => name === Hostname) as Host;
    swarm.manager = swarm.hosts.find((host) => host !== leader) as Host;
    vars = {
      SWARMCTL_URL: `file://${files}/${tarball}`,
      SWARMCTL_SHA256,
      SWARM_MANAGER: `${swarm.manager.namespace.address}:2376`,
      PREVIEW_DOMAIN: DOMAIN,
    };
  }, 2 * STEP_TIMEOUT_MS);

  step('deploys production on a push', async () => {
    await swarm.swarmctl(`certificate order *.${DOMAIN} ${dns.orderFlags}`);
    await swarm.swarmctl(`stack env set shop DB_PASSWORD=of-production SHOP_DOMAIN=${SHOP}`);
    await rm(`${checkout}/.env`);
    const grants = {
      production: `--stack shop --host ${SHOP} --ports 8080`,
      preview: `--previews shop-pr-* --host *.${DOMAIN}`,
    };
    for (const [name, grant] of Object.entries(grants)) {
      await swarm.swarmctl(`user add ${name} --role deploy ${grant} --out ${files}/${name}`);
    }
    const keysOf = (name: string) => shell(`tar -cz -C ${name} ca.pem cert.pem key.pem | base64`);
    secrets['production'] = { SWARM_KEYS: await keysOf('production') };
    secrets['repository'] = { PREVIEW_KEYS: await keysOf('preview'), PREVIEW_DB_PASSWORD: 'test' };
    await activate((host) => host !== leader);
    expect((await trigger('push', {}))?.log).toContain('shop is deployed');
    await eventually(async () => expect(await page(SHOP)).toBe('shop 1\n\n'), HEAVY);
    expect(await page(SHOP, '--data tea')).toBe('shop 1\ntea\n');
    await eventually(async () => {
      before = await objects();
      expect([dns.pebble.issued(), before.join().includes('lego-')]).toEqual([2, false]);
    }, HEAVY);
  });

  for (const number of [1, 2]) {
    step(`gives pull request ${number} its own address and database`, async () => {
      await activate((host) => (host === leader) === (number === 1));
      await shell(`sed -i 's/shop [0-9]/shop ${number + 1}/' ${checkout}/app/www/cgi-bin/index.cgi`);
      const run = await pullRequest(number, 'opened');
      assert(run);
      asCi = run.shell;
      expect(run.outputs).toBe(`url=https://shop-pr-${number}.${DOMAIN}\n`);
      expect(await page(`shop-pr-${number}.${DOMAIN}`, `--data row${number}`)).toBe(
        `shop ${number + 1}\nrow${number}\n`,
      );
    });
  }

  step(
    "lists them, serves them under one certificate and without production's variables, and skips a fork",
    async () => {
      expect(await pullRequest(3, 'opened', 'somebody/shop')).toBeUndefined();
      expect(await asCi('swarmctl stack ls')).toMatch(/^shop-pr-1 .* UTC +https:\/\/shop-pr-1\./m);
      expect(await asCi('swarmctl stack run shop-pr-2 web busybox env')).toMatch(/^PGPASSWORD=test$/m);
      expect(dns.pebble.issued()).toBe(2);
    },
  );

  step('shows their addresses and expiry in the dashboard', async () => {
    await using browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
    const dashboard = await browser.newPage();
    dashboard.setDefaultTimeout(HEAVY.timeoutMs);
    await dashboard.goto(await serveDashboard(lab, swarm.manager.swarmd.controlSocket));
    await dashboard.getByRole('link', { name: 'Stacks' }).click();
    const rows = dashboard.getByRole('row').filter({ hasText: 'a preview that expires on' });
    const link = rows.getByRole('link', { name: `shop-pr-2.${DOMAIN}` });
    expect(await link.getAttribute('href')).toBe(`https://shop-pr-2.${DOMAIN}`);
    expect(await rows.count()).toBe(2);
    expect(await pageFaults(dashboard)).toEqual([]);
    await rows.getByRole('link', { name: 'shop-pr-2', exact: true }).click();
    await dashboard.getByRole('heading', { name: 'shop-pr-2' }).waitFor();
    await dashboard.getByText(/^a preview that expires on/).waitFor();
  });

  step('refuses the key of previews everything else, and an admin a preview of production', async () => {
    for (const command of [
      'deploy shop --yes',
      'deploy shop --yes --preview 1h',
      'env ls shop',
      'rm shop',
      'exec shop db true',
    ])
      await expect(asCi(`swarmctl stack ${command}`)).rejects.toThrow('not granted');
    await expect(
      asCi('docker --context swarm service update --detach --cap-add NET_ADMIN shop-pr-2_web'),
    ).rejects.toThrow('role admin');
    await expect(swarm.docker('service update --detach --publish-add 9000:8080 shop-pr-2_web')).rejects.toThrow(
      'published ports',
    );
    const project = `--yes --file ${checkout}/compose.yaml`;
    await expect(swarm.swarmctl(`stack deploy shop --preview 1h ${project}`)).rejects.toThrow('an ordinary stack');
    await expect(swarm.swarmctl(`stack deploy shop-pr-2 ${project}`)).rejects.toThrow('add --preview');
  });

  step('expires one under a new leader, and clears its node when that is back', async () => {
    const logs = () => swarm.trySwarmctl('stack logs shop-pr-1 --grep ready');
    expect((await logs()).stdout).toContain('ready to accept connections');
    await activate((host) => host === leader);
    await asCi(`DB_PASSWORD=test SHOP_DOMAIN=${DOMAIN} swarmctl stack deploy shop-pr-1 db --preview 1m --yes`);
    await leader.swarmd.kill();
    await eventually(async () => {
      expect(await swarm.swarmctl('stack ls')).toContain(`being removed: node ${leader.name} is down`);
    }, EXPIRY);
    await expect(page(`shop-pr-1.${DOMAIN}`)).rejects.toThrow('404');
    await leader.swarmd.start();
    await eventually(async () => expect(await swarm.swarmctl('stack ls')).not.toContain('shop-pr-1'), EXPIRY);
    expect((await objects()).join()).not.toContain('shop-pr-1');
    expect((await logs()).stdout).toBe('');
    expect(await swarm.swarmctl('cluster history')).toContain('the preview shop-pr-1 expired');
    expect(await page(`shop-pr-2.${DOMAIN}`)).toBe('shop 3\nrow2\n');
  });

  step('removes the other with its pull request, and production has restarted nothing', async () => {
    await activate(() => true);
    expect((await pullRequest(2, 'closed'))?.log).toContain('removed the preview shop-pr-2');
    await eventually(async () => expect(await objects()).toEqual(before), HEAVY);
    expect(await page(SHOP)).toBe('shop 1\ntea\n');
  });

  step("copies a manager's folders into an admin's preview, unless another container uses them", async () => {
    for (const folder of ['www', 'data']) {
      await mkdir(`${small}/${folder}`);
      await writeFile(`${small}/${folder}/index.html`, folder);
    }
    await writeFile(`${small}/compose.yaml`, SMALL);
    const deploy = () => swarm.swarmctl(`stack deploy demo --preview 1h --yes --file ${small}/compose.yaml`);
    await swarm.docker(`create --name user --volume ${small}/data:/data busybox true`);
    await expect(deploy()).rejects.toThrow('from another checkout');
    await swarm.docker('rm user');
    expect(await deploy()).toContain(`https://demo.${DOMAIN}`);
    await swarm.swarmctl('stack exec demo web busybox mv /www/data/index.html /www/data/moved');
    expect(await page(`demo.${DOMAIN}/data/moved`)).toBe('data');
    expect(await readFile(`${small}/data/index.html`, 'utf8')).toBe('data');
    await swarm.docker('stack rm demo');
    await eventually(async () => expect(await objects()).toEqual(before), HEAVY);
  });

  for (let done = 0; done < MANY; done += AT_ONCE) {
    step(`holds the same objects after ${done + AT_ONCE} more previews`, async () => {
      const names = Array.from({ length: AT_ONCE }, (_, at) => `shop-pr-${10 + done + at}`);
      await Promise.all(names.map((name) => asCi(`cd ${small}; swarmctl stack deploy ${name} --preview 1h --yes`)));
      for (const name of names) expect(await page(`${name}.${DOMAIN}/data/`)).toBe('data');
      await Promise.all(names.map((name) => asCi(`swarmctl stack rm ${name}`)));
      await eventually(async () => expect(await objects()).toEqual(before), HEAVY);
      expect([await page(SHOP), dns.pebble.issued()]).toEqual(['shop 1\ntea\n', 2]);
    });
  }
});

import { writeFile } from 'node:fs/promises';

import { chromium, type Browser, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { layoutFaults, pageFaults } from '../../support/monitoring/page-faults.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { eventually } from '../../support/networks/probes.js';
import { ask } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab } from '../../support/proxy/proxy-lab.js';
import { BROWSER, requires } from '../../support/runner/requirements.js';
import { containersOf } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const SHOP = 'https://shop.test';
const [DATABASE_IMAGE, WEB_IMAGE] = ['127.0.0.1:1/postgres', '127.0.0.1:1/shop'];

/** The database does not start while this file exists. */
const HOLD = '/var/lib/postgresql/data/hold';

/** BusyBox's web server, whose front page asks the database. */
const WEB = String.raw`busybox mkdir -p /tmp/cgi-bin && cat >/tmp/cgi-bin/index.cgi <<'END'
#!/bin/sh
psql -h db -o /dev/null -c 'SELECT 1' || printf 'Status: 500 Internal Server Error\r\n'
printf 'Content-Type: text/plain\r\n\r\nshop'
END
chmod +x /tmp/cgi-bin/index.cgi && exec busybox httpd -f -p 8080 -h /tmp`;

requires({ ...PROXY_LAB, postgres: true, browser: true })('a site without a health check', () => {
  const lab = useLab();
  let swarm: ProxyLab;
  let directory: string;
  let browser: Browser | undefined;
  let page: Page;

  const address = () => swarm.manager.namespace.address;
  const statusOf = async (url = SHOP) =>
    (await ask({ address: address(), ca: '' }, url, { rejectUnauthorized: false })).status;

  async function findings(): Promise<readonly Finding[]> {
    const report = JSON.parse((await swarm.trySwarmctl('cluster doctor --json')).stdout) as { findings: Finding[] };
    return report.findings.filter(({ code }) => code === 'site-down' || code === 'deployment-failed');
  }

  async function deploy(password: string, timeout = '1m', flags = '') {
    const db = {
      image: DATABASE_IMAGE,
      restart: 'always',
      environment: { POSTGRES_PASSWORD: password },
      volumes: ['pg:/var/lib/postgresql/data'],
      healthcheck: { test: `[ -e ${HOLD} ] || pg_isready -h 127.0.0.1`, start_period: '2m', start_interval: '1s' },
    };
    const labels = { 'com.swarmkit.host': 'shop.test:8080', 'com.swarmkit.host.check-timeout': timeout };
    const web = {
      image: WEB_IMAGE,
      command: ['sh', '-c', WEB],
      environment: { PGPASSWORD: password, PGCONNECT_TIMEOUT: '5' },
      stop_signal: 'SIGKILL',
      deploy: { labels, update_config: { monitor: '200ms' } },
    };
    await writeFile(`${directory}/compose.yaml`, JSON.stringify({ services: { db, web }, volumes: { pg: {} } }));
    const { code, stdout, stderr } = await swarm.trySwarmctl(
      `stack deploy shop --yes --file ${directory}/compose.yaml ${flags}`.trim(),
    );
    return { code, text: stdout + stderr };
  }

  async function runIn(service: string, script: string): Promise<string> {
    const [container] = await containersOf(swarm.manager.docker, service);
    return swarm.manager.docker.ok(['exec', container?.ID ?? service, 'sh', '-c', script]);
  }

  async function expectPage(text: RegExp): Promise<void> {
    await page.reload();
    await page.getByRole('table', { name: 'Requests by URL' }).waitFor();
    await page.getByText(text).first().waitFor();
    for (const width of [1280, 375]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await layoutFaults(page)).toEqual([]);
    }
  }

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager'], words('--listen-dashboard :8443 --listen-metrics 0.0.0.0:9323'));
    directory = lab.makeDirectory();
    const server = `while [ -e ${HOLD} ]; do sleep 1; done; exec /bin/start`;
    await importPostgres(DATABASE_IMAGE, lab.makeDirectory(), [swarm.manager.docker], server);
    await swarm.docker(`tag ${DATABASE_IMAGE} ${WEB_IMAGE}`);
    await swarm.enable();
  });

  beforeAll(async () => {
    browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
    page = await browser.newPage({ ignoreHTTPSErrors: true });
    page.setDefaultTimeout(HEAVY.timeoutMs);
    const link = new URL((await swarm.trySwarmctl('dashboard link ann --role view')).stdout.trim());
    link.hostname = address();
    await page.goto(link.href);
    await page.getByRole('navigation').first().waitFor();
  });

  afterAll(() => browser?.close());

  it('is checked by its deployment, and has its requests counted', async () => {
    expect(await deploy('first-password')).toEqual({
      code: 0,
      text: expect.stringContaining(`${SHOP} -> shop_web:8080 answers 200`),
    });
    for (let count = 0; count < 7; count++) expect(await statusOf()).toBe(200);
    for (const url of [`${SHOP}/metrics`, `${SHOP}/check`, 'http://other.test/metrics'])
      expect(await statusOf(url)).toBe(404);
    await eventually(
      async () => expect(await swarm.swarmctl('proxy status')).toMatch(/shop.test +9 +7 +0 +2 +0 /),
      HEAVY,
    );
    const metrics = await (await fetch(`http://${address()}:9323/metrics`)).text();
    expect(metrics).toContain(`swarm_proxy_requests_total{url="${SHOP}",service="shop_web",status="2xx"} 7`);
    expect(metrics).toContain(`swarm_proxy_request_duration_seconds_count{url="${SHOP}",service="shop_web"} 9`);
    expect(await runIn('swarm-proxy', 'busybox netstat -ltn')).toContain('127.0.0.1:8083');
    await page.goto(new URL('#/stacks/shop', page.url()).href);
    await expectPage(/Requests per minute/);
  });

  it('fails a deployment with a wrong database password', async () => {
    const { code, text } = await deploy('second-password', '5s', '--lose PRINTED');
    expect(text).toContain('reads POSTGRES_PASSWORD only at its first start');
    expect(text).toContain(`${SHOP} answers 500, but it worked before`);
    expect(text).toContain('password authentication failed');
    expect([code, await statusOf()]).toEqual([1, 500]);
    const finding = { what: `${SHOP} answers 500`, why: expect.stringMatching(/revision 2.*authentication failed/) };
    await eventually(async () => expect(await findings()).toMatchObject([finding]), HEAVY);
    await expectPage(/its requests have failed/);
    expect(await pageFaults(page)).toEqual([]);
  });

  it('works again after the correction', async () => {
    expect(await deploy('first-password', '1m', '--lose PRINTED')).toEqual({
      code: 0,
      text: expect.stringContaining('answers 200'),
    });
    expect(await statusOf()).toBe(200);
    await eventually(async () => expect(await findings()).toEqual([]), HEAVY);
  });

  it('is a finding while its database is stopped', async () => {
    await runIn('shop_db', `: >${HOLD}; (sleep 1; kill -INT 1) >/dev/null 2>&1 &`);
    await eventually(async () => expect(await statusOf()).toBe(500), HEAVY);
    const finding = { what: `${SHOP} answers 500`, why: expect.stringContaining('psql: error') };
    await eventually(async () => expect(await findings()).toMatchObject([finding]), HEAVY);
    await expectPage(/its requests have failed/);
    await eventually(async () => void (await runIn('shop_db', `busybox rm ${HOLD}`)), HEAVY);
    await eventually(async () => expect(await findings()).toEqual([]), HEAVY);
    expect(await statusOf()).toBe(200);
    await page.getByText(/its requests have failed/).waitFor({ state: 'hidden' });
  });
});

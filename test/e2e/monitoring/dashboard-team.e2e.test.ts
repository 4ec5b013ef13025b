// The dashboard as a team runs it: on one of three managers, behind nginx with TLS.
import { writeFile } from 'node:fs/promises';

import { chromium, type Browser, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { makeCertificate } from '../../support/lab/certificate.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { BROWSER, NGINX, requires } from '../../support/runner/requirements.js';

const TIMEOUT_MS = 60_000;
const PATIENTLY = { timeout: TIMEOUT_MS };

const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

requires({ root: true, browser: true, nginx: true })('the dashboard behind a reverse proxy', () => {
  const lab = useLab();
  let browser: Browser;
  let leader: Swarmd;
  let follower: Swarmd;
  let origin: string;
  let page: Page;

  const run = (line: string) => swarmctl(follower, words(line));
  const create = (name: string, flags: string) =>
    run(`service create --image none --command sleep --args 1000 --name ${name} ${flags}`);
  const confirm = () => page.locator('dialog button.main[aria-disabled=false]').click();

  beforeAll(async () => {
    browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
    const [first, dashboard, proxy] = [await freeAddress(), await freeAddress(), await freePort()];
    origin = `https://localhost:${proxy}`;
    leader = lab.swarmd('alpha', { engineApi: false, args: ['--listen-remote-api', first] });
    await leader.start();
    const token = /SWMTKN-\S+/.exec(await swarmctl(leader, words('cluster join-token manager')))?.[0] ?? '';
    const join = async (name: string, flags = ''): Promise<Swarmd> => {
      const args = words(
        `--join-addr ${first} --join-token ${token} --listen-remote-api ${await freeAddress()} ${flags}`.trim(),
      );
      const manager = lab.swarmd(name, { engineApi: false, args });
      await manager.start();
      return manager;
    };
    follower = await join('beta', `--listen-dashboard ${dashboard} --dashboard-origin ${origin}`);
    await join('gamma');
    await startNginx(proxy, dashboard);
    page = await browser.newPage({ ignoreHTTPSErrors: true });
    page.setDefaultTimeout(TIMEOUT_MS);
  });

  afterAll(() => browser.close());

  /** With its defaults, nginx buffers responses, and passes on the upstream's address as the host. */
  async function startNginx(port: number, upstream: string): Promise<void> {
    const directory = lab.makeDirectory();
    const { cert, key } = await makeCertificate(directory, 'nginx');
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((one) => `${one}_temp_path ${directory};`);
    await writeFile(
      `${directory}/nginx.conf`,
      `user root; daemon off; master_process off; pid ${directory}/pid; error_log stderr info; events {}
      http { access_log off; ${paths.join(' ')}
        server {
          listen 127.0.0.1:${port} ssl; ssl_certificate ${cert}; ssl_certificate_key ${key};
          location / { proxy_pass http://${upstream}; }
        }
      }`,
    );
    const args = ['-e', 'stderr', '-c', `${directory}/nginx.conf`];
    const nginx = lab.keep(new Program({ name: 'nginx', command: NGINX, args }));
    nginx.start();
    await nginx.waitForOutput(/RLIMIT_NOFILE/);
  }

  it('prints a link to the proxy, and shows changes at once', async () => {
    const link = (await run('dashboard link ann --role operate')).trim();
    expect(new URL(link).origin).toBe(origin);
    await page.goto(link);
    await page.getByRole('link', { name: 'Services', exact: true }).click();
    await create('web', '--constraint node.hostname==beta');
    await page.getByRole('row', { name: /web.*1\/1/ }).waitFor();
    expect(await page.context().cookies()).toMatchObject([{ secure: true, httpOnly: true }]);
  });

  it('rolls back to a version without a password only once that loss is ticked', async () => {
    await create('kv', '--constraint node.hostname==beta --env KV_PASSWORD=');
    await run('service update kv --env-add KV_PASSWORD=sesame');
    const hasPassword = async () =>
      (await run('service inspect kv --json')).split('previousSpec')[0]?.includes('sesame');
    await page.goto(`${origin}/#/services/kv`);
    await page.getByRole('button', { name: 'Roll back' }).click();
    await page.locator('dialog .warning', { hasText: 'removes the password in KV_PASSWORD' }).waitFor();
    await confirm();
    await page.locator('dialog input:invalid:focus').waitFor();
    expect(await page.content()).not.toContain('sesame');
    expect(await hasPassword()).toBe(true);
    await page.getByLabel('Accept the loss of kv.KV_PASSWORD').check();
    await confirm();
    await expect.poll(hasPassword, PATIENTLY).toBe(false);
  });

  it('stays logged in when the leader dies, names that node, and still scales', async () => {
    await page.goto(`${origin}/#/`);
    await leader.kill();
    await page
      .locator('.problems')
      .getByText(/alpha is (down|unreachable)/)
      .first()
      .waitFor();
    await page.goto(`${origin}/#/services/web`);
    await page.getByRole('button', { name: 'Scale' }).click();
    await page.getByRole('spinbutton').fill('2');
    await page.getByRole('heading', { name: 'Scale web to 2' }).waitFor();
    await confirm();
    await page.getByRole('row', { name: /web\.2.*running/ }).waitFor();
    expect(await run('service ls')).toMatch(/web .*2\/2/);
  });
});

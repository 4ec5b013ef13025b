// What the dashboard says and does in awkward moments: long lists, lost answers, dead nodes and bursts of lines.
import { chromium, type Browser, type Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';

import { Control, NAMESPACE_LABEL } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { dialControlSocket } from '../../../src/platform/rpc/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { words } from '../../support/engines/docker-cli.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { layoutFaults } from '../../support/monitoring/page-faults.js';
import { serveDashboard } from '../../support/monitoring/served-dashboard.js';
import { BROWSER, requires } from '../../support/runner/requirements.js';

const TIMEOUT_MS = 120_000;
const PATIENTLY = { timeout: TIMEOUT_MS };
const LONG = { timeout: 3 * TIMEOUT_MS };

const PORTAL = 'customer-portal-prod';
const BURST_LINES = 1_300;

requires({ root: true, browser: true })('the dashboard', () => {
  const lab = useLab();
  let browser: Browser;
  let manager: Swarmd;
  let worker: Swarmd;

  const run = (line: string, ...more: readonly string[]) => swarmctl(manager, [...words(line), ...more]);
  const create = (name: string, flags: string, script = 'sleep 1000') =>
    run(`service create --detach --image none --command sh --name ${name} ${flags} --args`, `-c,${script}`);

  beforeAll(async () => {
    const [address = '', own = '', dashboard = ''] = (await Promise.all([freePort(), freePort(), freePort()])).map(
      (port) => `127.0.0.1:${port}`,
    );
    const args = ['--listen-remote-api', address, '--listen-dashboard', dashboard];
    manager = lab.swarmd('alpha', { engineApi: false, args });
    [browser] = await Promise.all([
      chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] }),
      manager.start(),
    ]);
    const token = /SWMTKN-\S+/.exec(await run('cluster join-token worker'))?.[0] ?? '';
    const join = ['--join-addr', address, '--join-token', token, '--listen-remote-api', own];
    worker = lab.swarmd('beta', { engineApi: false, args: join });
    await worker.start();
    await create('shop_web', `--label ${NAMESPACE_LABEL}=shop --constraint node.role==manager`);
  });

  afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));
  afterAll(() => browser.close());

  async function open(link: string, hash: string, width = 1280): Promise<Page> {
    const context = await browser.newContext({ viewport: { width, height: 800 } });
    context.setDefaultTimeout(TIMEOUT_MS);
    const page = await context.newPage();
    await page.goto(link);
    await page.locator('.as-of').waitFor({ state: 'attached' });
    await page.goto(new URL(hash, page.url()).href);
    return page;
  }

  const newLink = async (): Promise<string> => (await run('dashboard link ann --role operate')).trim();
  const enter = async (hash: string, width?: number): Promise<Page> => open(await newLink(), hash, width);

  /** Creates services without tasks. Commands would take a minute. */
  async function createIdle(names: readonly string[], labels: Record<string, string> = {}): Promise<void> {
    const channel = dialControlSocket(manager.controlSocket, { clock: new SystemClock() });
    const task = { runtime: { case: 'container' as const, value: { image: 'none', command: ['true'] } } };
    const mode = { case: 'replicated' as const, value: { replicas: 0n } };
    const control = createClient(Control, channel);
    for (const name of names)
      await control.createService({ spec: { annotations: { name, labels }, task, mode } }, { signal: NEVER });
    channel.close();
  }

  describe('the dialog of an action', () => {
    const ready = (page: Page, title: string) =>
      page.locator(`button.main:not([aria-disabled=true]):text-is("${title}")`);

    it('replaces the count when one is typed, and says why an early Enter does nothing', async () => {
      const page = await enter('#/services/shop_web');
      const released = Promise.withResolvers<void>();
      await page.route('**/plan', (route) => released.promise.then(() => route.continue()).catch(() => undefined));
      await page.getByRole('button', { name: 'Scale' }).click();
      await page.locator('input[type=number]:focus').waitFor();
      await page.keyboard.type('3\n');
      await page.getByText('Nothing was done yet').waitFor();
      released.resolve();
      await ready(page, 'Scale shop_web to 3').waitFor();
      await page.goBack();
      await page.locator('dialog').waitFor({ state: 'detached' });
    });

    it('plans again each time that the service has changed', async () => {
      const page = await enter('#/services/shop_web');
      await page.getByRole('button', { name: 'Restart' }).click();
      for (const change of [1, 2]) {
        await ready(page, 'Restart shop_web').waitFor();
        await run(`service update shop_web --detach --label-add change=${change}`);
        await Promise.all([page.waitForResponse('**/plan'), ready(page, 'Restart shop_web').click()]);
        await page.getByText('review the new plan first').waitFor();
      }
      await ready(page, 'Restart shop_web').click();
      await page.locator('dialog').waitFor({ state: 'detached' });
    });

    it('offers to plan again after a cut, but not to repeat an action whose answer was lost', async () => {
      const page = await enter('#/services/shop_web');
      await page.route('**/plan', (route) => route.abort());
      await page.getByRole('button', { name: 'Restart' }).click();
      await ready(page, 'Plan again').waitFor();
      await page.unroute('**/plan');
      await ready(page, 'Plan again').click();
      let sent = 0;
      await page.route('**/do', (route) => {
        sent++;
        return route.abort();
      });
      await ready(page, 'Restart shop_web').click();
      await page.getByText('The action may have been carried out').waitFor();
      expect(await page.locator('button.main').isDisabled()).toBe(true);
      await page.keyboard.press('Enter');
      await page.getByRole('button', { name: 'Close' }).click();
      expect(sent).toBe(1);
    });

    it('promises no tasks to a stopped service, and leaves the focus on Start', async () => {
      await run('stack stop shop');
      const page = await enter('#/services/shop_web');
      await page.getByRole('button', { name: 'Scale' }).click();
      await page.getByRole('spinbutton').fill('2');
      await ready(page, 'Scale shop_web to 2').waitFor();
      expect(await page.locator('.plan li').allTextContents()).toEqual([expect.stringMatching(/^no task starts now/)]);
      await ready(page, 'Scale shop_web to 2').click();
      await page.getByText('stopped, starts with 2 tasks').waitFor();
      await page.getByRole('link', { name: 'shop', exact: true }).click();
      const start = page.locator('header').getByRole('button', { name: 'Start', exact: true });
      await start.click();
      await page.locator('dialog button.main:not([aria-disabled=true])').click();
      await page.locator('dialog').waitFor({ state: 'detached' });
      await expect.poll(() => start.isDisabled(), PATIENTLY).toBe(true);
      await page.getByText('2/2').waitFor();
      expect(await page.locator(':focus').allTextContents()).toEqual(['Start']);
    });
  });

  it('stays open when a browser that is logged in uses its link again', async () => {
    const link = await newLink();
    const page = await open(link, '#/');
    const second = await page.context().newPage();
    await second.goto(link);
    await second.getByRole('button', { name: 'Log out' }).waitFor();
    const stranger = await browser.newPage();
    await stranger.goto(link);
    await stranger.getByText('The dashboard is closed here').waitFor();
  });

  it('draws the map with its names on a phone', async () => {
    const page = await enter('#/map', 390);
    await page.locator('canvas').waitFor();
    await page.locator('.map').focus();
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: /^shop_web\.\d, running/ }).waitFor({ state: 'attached' });
    expect(await layoutFaults(page)).toEqual([]);
  });

  it('reaches every line of a burst, and keeps the focus in the search', async () => {
    await create('burst', '--constraint node.role==manager', `seq ${BURST_LINES} | cat; sleep 1000`);
    await expect.poll(() => run('service logs burst'), PATIENTLY).toContain(`${BURST_LINES}`);
    const page = await enter('#/logs?service=burst');
    const text = page.getByPlaceholder('in all stored lines');
    await text.fill('129');
    await page.keyboard.press('Enter');
    await page.locator('.found .line', { hasText: '1299' }).waitFor();
    await page.keyboard.type(' high');
    expect(await text.inputValue()).toBe('129 high');
    await text.fill('');
    await page.keyboard.press('Enter');
    const seen: number[] = [];
    for (const last of [BURST_LINES, BURST_LINES - 500, BURST_LINES - 1_000]) {
      if (seen.length > 0) await page.getByRole('link', { name: 'Show earlier lines' }).click();
      const numbers = async () => (await page.locator('.found .line > :last-child').allTextContents()).map(Number);
      await expect.poll(async () => (await numbers()).at(-1), PATIENTLY).toBe(last);
      seen.unshift(...(await numbers()));
    }
    expect(seen).toEqual(Array.from({ length: BURST_LINES }, (_, at) => at + 1));
  });

  it('names the service and the constraint that hold up a drain', LONG, async () => {
    await create('tied', '--constraint node.hostname==beta');
    const page = await enter('#/nodes/beta');
    await page.getByRole('row', { name: /tied\.1.*running/ }).waitFor();
    await page.getByRole('button', { name: 'Drain' }).click();
    await page.getByText('no other active node meets the constraints of tied (node.hostname==beta)').waitFor();
    await page.getByRole('button', { name: 'Drain beta' }).click();
    const awaited = page.getByRole('table', { name: 'Replacements without a node' });
    await awaited.getByRole('row', { name: /tied\.1.*node\.hostname ?== ?beta/ }).waitFor();
    await page.goto(new URL('#/', page.url()).href);
    await page.locator('.problems').getByText('tied cannot leave node beta').waitFor();
    await run('service rm tied');
    await run('node activate beta');
  });

  it('tells the truth about a dead node, also in the history', LONG, async () => {
    await create('spread', '--replicas 6 --restart-delay 30s');
    const page = await enter('#/nodes/beta');
    await page
      .getByRole('row', { name: /spread.*running/ })
      .first()
      .waitFor();
    await worker.kill();
    await page.goto(new URL('#/history?filter=beta', page.url()).href);
    await page.getByRole('row', { name: /node beta is down.*0 of its \d tasks run elsewhere/ }).waitFor();
    await page.getByRole('row', { name: /node beta is down.*(\d) of its \1 tasks run elsewhere/ }).waitFor();
    await run('node drain beta --now');
    // Another process serves this page, and has not seen the node go down.
    const later = await open(await serveDashboard(lab, manager.controlSocket), '#/nodes/beta');
    await later.getByText('node beta is down').waitFor();
    await later.getByText('not reported', { exact: true }).waitFor();
    const [header, lasted] = await later.locator('header.object p, .problems .since').allTextContents();
    expect(header).toBe(`drained, down ${lasted} · worker`);
  });

  describe('with hundreds of services', () => {
    const numbered = (prefix: string, many: number) =>
      Array.from({ length: many }, (_, at) => `${prefix}-${`${at}`.padStart(3, '0')}`);

    beforeAll(async () => {
      await createIdle(['first']);
      await createIdle(numbered(`${PORTAL}_billing-reconciliation-webhooks-worker`, 100), {
        [NAMESPACE_LABEL]: PORTAL,
      });
      await createIdle(numbered('filler', 520));
    });

    it.each([390, 1280])("shows the end of each name at %i px, and filters a stack's services", async (width) => {
      const page = await enter(`#/stacks/${PORTAL}`, width);
      const end = page.locator('table.long').getByText('worker-003', { exact: true });
      const [shown, cell] = [await end.boundingBox(), await end.locator('xpath=ancestor::td').boundingBox()];
      expect(Number(shown?.x) + Number(shown?.width)).toBeLessThanOrEqual(Number(cell?.x) + Number(cell?.width));
      expect(await layoutFaults(page)).toEqual([]);
      await page.getByRole('searchbox').fill('worker-095');
      const links = page.getByRole('table', { name: 'Services' }).getByRole('link');
      await expect.poll(() => links.allTextContents(), PATIENTLY).toEqual([expect.stringMatching(/worker-095$/)]);
    });

    it('returns to the same place in a list with Back, and to its top by a link', async () => {
      const page = await enter('#/services');
      const position = () => page.evaluate('scrollY');
      await page.locator('table.long').waitFor();
      await page.evaluate('scrollTo(0, 8000)');
      await page.getByRole('link', { name: 'filler-115' }).click();
      await page.getByRole('heading', { name: 'filler-115' }).waitFor();
      await page.goBack();
      await expect.poll(position, PATIENTLY).toBe(8_000);
      await page.getByRole('link', { name: 'filler-115' }).click();
      await page.getByRole('link', { name: '← Services' }).click();
      await page.getByRole('heading', { name: 'Services' }).waitFor();
      expect(await position()).toBe(0);
    });

    it('filters the history beyond its newest 500 entries', async () => {
      const page = await enter('#/history');
      await page.getByText('filler-519 was created').waitFor();
      expect(await page.getByText('first was created').count()).toBe(0);
      await page.getByRole('searchbox').fill('first');
      await page.getByText('first was created').waitFor();
    });
  });
});

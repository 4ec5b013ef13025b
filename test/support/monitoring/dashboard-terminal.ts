import { chromium, type Browser, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';

import type { Lab } from '../lab/lab.js';
import { BROWSER } from '../runner/requirements.js';
import { serveDashboard } from './served-dashboard.js';
import { swarmctl } from '../lab/swarmctl.js';
import type { Swarmd } from '../lab/swarmd.js';
import { waitFor } from '../lab/wait.js';

const TIMEOUT_MS = 60_000;

/** Tests for a swarm in which `web.1` is a busybox container, and `plain.1` a process. */
export function terminalTests(lab: Lab, manager: () => Swarmd): void {
  let browser: Browser;
  let dashboard: Page;
  const troubles: string[] = [];

  beforeAll(async () => {
    browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
    const context = await browser.newContext({ permissions: ['clipboard-read', 'clipboard-write'] });
    context.setDefaultTimeout(TIMEOUT_MS);
    context.on('weberror', (error) => troubles.push(error.error().message));
    context.on('console', (line) => /Content Security|Trusted/.test(line.text()) && troubles.push(line.text()));
    dashboard = await context.newPage();
    await dashboard.goto(await serveDashboard(lab, manager().controlSocket));
    await dashboard.getByRole('button', { name: 'Log out' }).waitFor();
  });

  afterAll(() => browser.close());

  async function open(task: string): Promise<Page> {
    await dashboard.goto(new URL(`#/tasks/${task}`, dashboard.url()).href);
    await dashboard.getByRole('heading', { name: task }).waitFor();
    const [page] = await Promise.all([
      dashboard.context().waitForEvent('page'),
      dashboard.getByRole('link', { name: 'Terminal' }).click(),
    ]);
    return page;
  }

  it('takes keys, a long paste and a new size, and tells the exit code', async () => {
    const page = await open('web.1');
    await shows(page, '#');
    await page.keyboard.type('echo "<b>$OWN"\n');
    await shows(page, '<b>web');

    const pasted = Array.from({ length: 150 }, (_, at) => `${at} ${'é'.repeat(50)}\n`).join('');
    // `read` takes a late answer to the shell's question where the cursor is.
    await paste(page, 'echo to-$OWN; read late; cat >/pasted; echo in-$OWN\n');
    await shows(page, 'to-web');
    await paste(page, `\n${pasted}`);
    await page.keyboard.press('Control+d');
    await shows(page, /éé.*in-web.*#/);
    expect(await swarmctl(manager(), ['task', 'exec', 'web.1', 'cat', '/pasted'])).toBe(pasted);

    await paste(page, 'size() { busybox stty size; }; was=$(size); echo at-$OWN\n');
    await shows(page, /at-web.*#/);
    await page.setViewportSize({ width: 700, height: 400 });
    await paste(page, 'while test "$(size)" = "$was"; do sleep 0.1; done; exit 5\n');
    await page.getByText('the shell ended with exit code 5').waitFor();
    await page.getByRole('button', { name: 'New shell' }).click();
    await page.getByText('Connected').waitFor();
    await page.keyboard.press('Shift+Escape');
    await page.locator('a:focus').waitFor();
    expect(troubles).toEqual([]);
    await page.close();
  });

  it('says why it is refused', async () => {
    const status = (await open('plain.1')).getByRole('status').filter({ hasText: 'Closed' });
    expect(await status.textContent()).toContain('swarmctl task exec -T');
  });

  it('ends its command when the page is closed during heavy output', async () => {
    const page = await open('web.1');
    await shows(page, '#');
    await paste(page, 'yes flood-$OWN\n');
    await shows(page, 'flood-web');
    await page.close();
    const commands = () => swarmctl(manager(), ['task', 'exec', 'web.1', 'busybox', 'ps']);
    await expect.poll(commands, { timeout: TIMEOUT_MS }).not.toContain('yes flood');
  });

  it('ends with a logout, and so does its command', async () => {
    const sleeps = async () =>
      (await swarmctl(manager(), ['task', 'exec', 'web.1', 'busybox', 'ps'])).includes('sleep 4321');
    const page = await open('web.1');
    await shows(page, '#');
    await paste(page, 'busybox sleep 4321\n');
    await waitFor('the command', sleeps);
    await dashboard.getByRole('button', { name: 'Log out' }).click();
    await page.getByText('you have logged out').waitFor();
    await expect.poll(sleeps, { timeout: TIMEOUT_MS }).toBe(false);
  });
}

async function paste(page: Page, text: string): Promise<void> {
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
  await page.keyboard.press('Shift+Insert');
}

function shows(page: Page, text: string | RegExp): Promise<void> {
  return page.locator('.xterm-rows', { hasText: text }).waitFor();
}

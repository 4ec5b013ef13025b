// Creates the pictures of the dashboard for the README: starts a small swarm with some problems, and takes screenshots
// of the page in Chromium.
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { chromium } from 'playwright-core';

const root = fileURLToPath(new URL('..', import.meta.url));
const PORT = 24242;
const SIZE = { width: 1120, height: 560 };
const BYTES_MAX = 150_000;
/** The page shows a failing service after a few failures, and a missing one after ten seconds. */
const SETTLE_MS = 14_000;
/** The managers' own status appears shortly after the rest of the page. */
const EXAMINATION_MS = 2_000;

const SERVICES = ['web', 'queue', 'metrics', 'search', 'api'];

const directory = mkdtempSync(`${tmpdir()}/swarm-picture-`);
const nodes = [];
try {
  node('manager-1', PORT, ['--listen-dashboard', '127.0.0.1:0']);
  await ready();
  const token = /SWMTKN-\S+/.exec(ctl('cluster', 'join-token', 'worker'))[0];
  for (const at of [1, 2]) {
    node(`worker-${at}`, PORT + at, ['--join-addr', `127.0.0.1:${PORT}`, '--join-token', token]);
  }
  service('web', 'while sleep 2; do echo GET /; done', '--replicas', '6');
  service('queue', 'sleep 1000', '--replicas', '2');
  service('metrics', 'sleep 1000', '--mode', 'global');
  service('search', 'sleep 1000', '--constraint', 'node.labels.gpu==yes');
  service('api', 'echo "connected to queue"; sleep 2; echo "cannot open database: disk full" >&2; exit 3');
  await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
  await photograph();
} finally {
  // Otherwise, the task processes would outlive the nodes.
  ctl('service', 'rm', ...SERVICES);
  await new Promise((resolve) => setTimeout(resolve, 2_000));
  await Promise.all(nodes.toReversed().map(stop));
  rmSync(directory, { recursive: true, force: true });
}

async function photograph() {
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] });
  for (const colorScheme of ['light', 'dark']) {
    const page = await browser.newPage({ viewport: SIZE, colorScheme });
    // Shows the commands as with the default socket.
    await page.route('**/viewer', async (route) => {
      const response = await route.fetch({
        headers: { ...(await route.request().allHeaders()), 'sec-fetch-site': 'same-origin' },
      });
      await route.fulfill({ response, json: { ...(await response.json()), socket: undefined } });
    });
    await page.goto(ctl('dashboard', 'link', 'picture', '--role', 'operate').trim());
    // On a busy machine, the manager reports for a minute that it was held up. The pictures should not show that.
    await page.waitForTimeout(EXAMINATION_MS);
    await page.getByRole('heading', { name: '2 things need attention' }).waitFor({ timeout: 120_000 });
    await page.getByRole('button', { name: 'Log', exact: true }).first().click();
    await page.locator('.line').first().waitFor();
    const path = `${root}docs/dashboard-${colorScheme}.png`;
    await page.screenshot({ path });
    const { length } = readFileSync(path);
    if (length > BYTES_MAX) throw new Error(`${path} has ${length} bytes: at most ${BYTES_MAX} are allowed`);
    process.stdout.write(`${path}: ${length} bytes\n`);
  }
  await browser.close();
}

function node(name, port, more) {
  const address = ['--listen-remote-api', `127.0.0.1:${port}`, '--listen-control-api', socket(name)];
  const args = ['--state-dir', `${directory}/${name}`, '--hostname', name, ...address, ...more];
  nodes.push({ name, child: spawn(`${root}bin/swarmd`, args, { stdio: 'ignore' }) });
}

async function ready() {
  for (let tries = 0; ; tries++) {
    try {
      return ctl('cluster', 'join-token', 'worker');
    } catch (error) {
      if (tries > 50) throw error;
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }
}

function service(name, script, ...more) {
  const command = ['--image', `shop/${name}:2.4`, '--command', 'sh', `--args=-c,"${script.replaceAll('"', '""')}"`];
  ctl('service', 'create', '--detach', '--name', name, ...command, '--restart-delay', '200ms', ...more);
}

function ctl(...args) {
  return execFileSync(`${root}bin/swarmctl`, ['-s', socket('manager-1'), ...args], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

function socket(name) {
  return `${directory}/${name}.sock`;
}

function stop({ child }) {
  return new Promise((resolve) => {
    child.once('exit', resolve);
    child.kill('SIGTERM');
  });
}

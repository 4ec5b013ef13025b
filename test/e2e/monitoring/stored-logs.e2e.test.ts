import { symlink, writeFile } from 'node:fs/promises';

import { chromium } from 'playwright-core';
import { beforeAll, expect, it, onTestFinished } from 'vitest';

import { DockerCli, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { layoutFaults } from '../../support/monitoring/page-faults.js';
import { eventually } from '../../support/networks/probes.js';
import { importPrograms } from '../../support/images/programs-image.js';
import { BROWSER, NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { installPresent } from '../../support/traffic/builds.js';
import { Host } from '../../support/traffic/host.js';

const IMAGE = '127.0.0.1:1/counter';
const VERSIONS = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10];

/** Its last line says how many it has printed to each stream. */
const COUNT = `trap 'stop=1' TERM; n=0
until [ $$n -ge 300 -a -n "$$stop" ]; do
  n=$$((n+1)); echo "v$$V out $$n"; echo "v$$V err $$n" >&2; [ $$n -lt 300 ] || { touch /tmp/up; sleep 0.1; }
done; echo "v$$V end $$n"`;

function project(version: number): object {
  const once = (text: string) => ({
    image: IMAGE,
    command: ['sh', '-c', `echo ${text}; sleep 9999`],
    stop_signal: 'KILL',
  });
  const web = {
    image: IMAGE,
    command: ['sh', '-c', COUNT],
    environment: { V: String(version) },
    stop_grace_period: '1m',
    healthcheck: { test: 'cat /tmp/up', start_period: '2m', start_interval: '200ms' },
    deploy: { update_config: { monitor: '100ms' } },
  };
  const [off, none] = [{ labels: { 'com.swarmkit.logs': 'off' } }, { logging: { driver: 'none' } }];
  return { services: { web, private: { ...once('personal'), ...off }, mute: { ...once('unheard'), ...none } } };
}

requires({ ...MACHINES, newestClients: true, browser: true })('stored logs', () => {
  const lab = useLab();
  const directory = lab.makeDirectory();
  let host: Host;
  let swarmctl: DockerCli;

  const ok = (line: string) => swarmctl.ok(words(line), HEAVY);
  const logs = async (args = ''): Promise<string[]> => {
    const { code, stdout, stderr } = await swarmctl.run(words(`stack logs shop ${args}`.trim()), HEAVY);
    expect([code, stderr]).toEqual([0, '']);
    return stdout.match(/(?<=❯ ).*/g) ?? [];
  };
  const deploy = async (version: number): Promise<void> => {
    await writeFile(`${directory}/compose.yaml`, JSON.stringify(project(version)));
    await ok(`stack deploy shop --yes --file ${directory}/compose.yaml`);
  };
  const restart = async (meanwhile?: () => Promise<void>): Promise<void> => {
    await host.swarmd.kill();
    await meanwhile?.();
    await host.swarmd.startActive();
  };

  beforeAll(async () => {
    const namespace = await (await lab.network()).namespace();
    host = await Host.start(lab, 'n1', namespace, await installPresent(lab), words('--listen-dashboard :8443'));
    await host.docker.ok(words(`swarm init --advertise-addr ${namespace.address}`));
    await importPrograms(IMAGE, [], lab.makeDirectory(), [host.docker]);
    await symlink(NEWEST_CLI, `${directory}/docker`);
    await symlink(NEWEST_PLUGINS, `${directory}/cli-plugins`);
    swarmctl = new DockerCli(SWARMCTL, host.swarmd.socketPath, directory, {
      PATH: `${directory}:${process.env['PATH']}`,
      SWARM_SOCKET: host.swarmd.controlSocket,
    });
  });

  it.each(VERSIONS)('have the lines of deployment %i at once', async (version) => {
    await deploy(version);
    if (version === 3) await restart();
    await eventually(async () => expect(await logs(`--grep v${version}`)).toContain(`v${version} err 300`), HEAVY);
    if (version === 6) await restart();
  });

  it('leave docker service logs as it is, and show the live lines of a service that stores none', async () => {
    await ok('stack run shop web echo dump');
    expect(await host.docker.ok(words('service logs --raw shop_web'), HEAVY)).not.toContain('v0 ');
    expect(await ok('service logs shop_web --grep v0')).toContain('v0 end');
    expect(await logs('private')).toEqual(['personal']);
  });

  it('have each line exactly once and in order of time, after the stack is removed', async () => {
    await ok('stack rm shop');
    await eventually(async () => expect(await host.docker.ok(words('ps --all --quiet'))).toBe(''), HEAVY);
    const lines = await logs();
    const numbers = (start: string) =>
      lines.flatMap((line) => (line.startsWith(start) ? Number(line.slice(start.length)) : []));
    for (const version of VERSIONS) {
      const all = Array.from({ length: numbers(`v${version} end`)[0] ?? 0 }, (_, at) => at + 1);
      expect(['out', 'err', 'end'].map((kind) => numbers(`v${version} ${kind}`))).toEqual([all, all, [all.length]]);
    }
    expect(lines.filter((line) => !line.startsWith('v'))).toEqual([]);
    const times = ((await ok('stack logs shop -t')).match(/^\S+/gm) ?? []).map(Date.parse);
    expect(times).toEqual(times.toSorted((a, b) => a - b));
  });

  it('are searched by time and text, also in the dashboard on a phone', async () => {
    const ends = ((await ok('stack logs shop -t --grep end')).match(/^\S+/gm) ?? []).map(Date.parse);
    const [since, until] = [1, 3].map((version) => new Date((ends[version] ?? 0) + 1).toISOString());
    const found = await logs(`--since ${since} --until ${until} --grep end`);
    expect(found.join()).toMatch(/^v2 end \d+,v3 end \d+$/);
    const browser = await chromium.launch({ executablePath: BROWSER, args: ['--no-sandbox'] });
    onTestFinished(() => browser.close());
    const page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 375, height: 800 } });
    page.setDefaultTimeout(HEAVY.timeoutMs);
    const shows = (lines: string[]) =>
      eventually(async () => expect(await page.locator('.line span').allTextContents()).toEqual(lines), HEAVY);
    const link = new URL(await ok('dashboard link ann'));
    link.hostname = host.namespace.address;
    await page.goto(link.href);
    await page.getByRole('navigation').first().waitFor();
    await page.goto(new URL(`#/logs?stack=shop&since=${since}&until=${until}&grep=end`, page.url()).href);
    await shows(found);
    expect(await layoutFaults(page)).toEqual([]);
    await page.getByLabel('From', { exact: true }).fill('');
    await page.getByLabel('Text', { exact: true }).fill('v0');
    await page.getByRole('button', { name: 'Search' }).click();
    const all = await logs('--grep v0');
    await shows(all.slice(-500));
    await page.getByRole('link', { name: 'Show earlier lines' }).click();
    await shows(all.slice(-1000, -500));
  });

  it('are deleted with the volumes', async () => {
    await deploy(11);
    await ok('stack rm shop --volumes --yes');
    await eventually(async () => expect(await host.docker.ok(words('ps --all --quiet'))).toBe(''), HEAVY);
    expect(await swarmctl.refused(words('stack logs shop'))).toContain('stack shop not found');
  });

  it('start anew if their file is damaged', async () => {
    await restart(async () => {
      for (const name of ['logs.db', 'logs.db-wal'])
        await writeFile(`${host.swarmd.stateDir}/swarm/worker/${name}`, 'no database');
    });
    await deploy(12);
    await ok('stack rm shop');
    const { stdout, stderr } = await swarmctl.run(words('stack logs shop --grep end'), HEAVY);
    expect([stdout, stderr]).toEqual([expect.stringContaining('v12 end'), expect.stringContaining('was damaged')]);
  });
});

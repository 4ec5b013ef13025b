import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

import { beforeAll, expect, it } from 'vitest';

import { History } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { dialControlSocket } from '../../../src/platform/rpc/index.js';
import { createClient, disposable } from '../../../src/rpc/index.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { ask } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE } from '../../support/proxy/proxy-lab.js';
import { startReceiver } from '../../support/monitoring/receiver.js';
import { requires } from '../../support/runner/requirements.js';
import { containersOf, nodeIs } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import type { Host } from '../../support/traffic/host.js';

/** How long the site answers 500 at least. */
const ERRORS_MS = 1_000 * Number(process.env['NIGHT_ERROR_SECONDS'] ?? 60);

/** Outages of a site or of the managers are dated by a check that may have begun before them. */
const EARLY_MS = 40_000;

const WEB = String.raw`mkdir -p /tmp/cgi-bin && cat >/tmp/cgi-bin/index.cgi <<'END'
#!/bin/sh
[ -e /tmp/broken ] && echo 'the pool is exhausted' >&2 && printf 'Status: 500 Internal Server Error\r\n'
printf 'Content-Type: text/plain\r\n\r\nshop'
END
chmod +x /tmp/cgi-bin/index.cgi && exec httpd -f -p 8080 -h /tmp`;

const HOG =
  'until [ -e /hungry ]; do sleep 1; done; echo loading everything; exec dd if=/dev/zero of=/dev/null bs=300M';

function service(node: string, script: string, deploy = {}) {
  return {
    image: SITE_IMAGE,
    command: ['sh', '-c', script],
    environment: { TOKEN: 'sesame' },
    restart: 'always',
    stop_signal: 'SIGKILL',
    deploy: { placement: { constraints: [`node.hostname==${node}`] }, update_config: { monitor: '200ms' }, ...deploy },
  };
}

const SERVICES = {
  web: service('n1', WEB, { labels: { 'com.swarmkit.host': 'shop.test:8080' } }),
  hog: service('n1', HOG, { resources: { limits: { memory: '32M' } } }),
  near: service('n1', 'while sleep 2; do echo n1 is alive; done'),
  far: service('n2', 'while sleep 2; do echo n2 is alive; done'),
  report: service('n1', 'echo no such table; exit 4', {
    replicas: 0,
    labels: { 'com.swarmkit.cron': '@yearly' },
    restart_policy: { condition: 'none' },
  }),
};

type Entry = Readonly<Record<'since' | 'what' | 'why' | 'author', string> & { until: string | null }>;

/** Its entry must begin between the two times. */
interface Incident {
  readonly text: RegExp;
  readonly logLine: string;
  readonly fromMs: number;
  readonly toMs: number;
}

requires(PROXY_LAB)('a bad night', () => {
  const lab = useLab();
  const incidents: Incident[] = [];
  let swarm: ProxyLab;
  let directory: string;

  const history = async () =>
    JSON.parse((await swarm.trySwarmctl('cluster history --stack shop --json')).stdout) as Entry[];
  const entryIn = (entries: readonly Entry[], text: RegExp) =>
    entries.find(({ what, why }) => text.test(`${what}: ${why}`));
  const listed = (text: RegExp, fields: object = { until: expect.any(String) }) =>
    eventually(async () => expect(entryIn(await history(), text), String(text)).toMatchObject(fields), HEAVY);

  async function cause(text: RegExp, logLine: string, act: () => Promise<unknown>): Promise<void> {
    const fromMs = Date.now();
    await act();
    await listed(text, { since: expect.any(String) });
    incidents.push({ text, logLine, fromMs, toMs: Date.now() });
  }

  async function runIn(name: string, script: string): Promise<void> {
    const [container] = await containersOf(swarm.manager.docker, name);
    await swarm.manager.docker.ok(['exec', container?.ID ?? name, 'sh', '-c', script]);
  }

  /** Returns the number of requests that failed. */
  async function breakSite(): Promise<number> {
    const [text, fromMs] = [/^https:..shop.test answers 500/, Date.now()];
    const client = { address: swarm.manager.namespace.address, ca: '' };
    await runIn('shop_web', 'touch /tmp/broken');
    let errors = 0;
    for (; Date.now() < fromMs + ERRORS_MS; errors++) {
      expect((await ask(client, 'https://shop.test', { rejectUnauthorized: false })).status).toBe(500);
      await sleep(1_000);
    }
    await listed(text, { until: null });
    const toMs = Date.now();
    await runIn('shop_web', 'rm /tmp/broken');
    await listed(text, { until: expect.toSatisfy((time: string) => Date.parse(time) > toMs) });
    incidents.push({ text, logLine: 'the pool is exhausted', fromMs: fromMs - EARLY_MS, toMs });
    return errors;
  }

  /** All hosts share one kernel, so this swarmd gets another boot id in a mount namespace of its own. */
  async function reboot(host: Host): Promise<void> {
    const script = `#!/bin/sh
exec unshare --mount --propagation unchanged sh -ec '
  mount --make-rslave /proc
  mount --bind ${directory}/boot_id /proc/sys/kernel/random/boot_id
  exec "$0" "$@"' ${swarm.swarmd} "$@"
`;
    await writeFile(`${directory}/boot_id`, randomUUID());
    await writeFile(`${directory}/swarmd`, script, { mode: 0o755 });
    host.install(`${directory}/swarmd`);
    await host.boot();
  }

  async function chartedErrors(): Promise<number> {
    using channel = disposable(dialControlSocket(swarm.manager.swarmd.controlSocket, { clock: new SystemClock() }));
    const { points } = await createClient(History, channel).readChart(
      { range: 'month', stack: 'shop' },
      { signal: NEVER },
    );
    return points.reduce((sum, { measures }) => sum + (measures['errors']?.sum ?? 0), 0);
  }

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager', 'worker']);
    directory = lab.makeDirectory();
    await swarm.enable();
  });

  it('is told by one command, and its logs by one more', { timeout: ERRORS_MS + 600_000 }, async () => {
    const [manager, worker = manager] = swarm.hosts;
    const { host, received } = await startReceiver(() => 200, swarm.lan.address);
    for (const [name, flags] of Object.entries({ ops: '--min critical', pulse: '--heartbeat 10s' })) {
      await writeFile(`${directory}/url`, `http://${host}/${name}`);
      await swarm.swarmctl(`alert add ${name} --url-file ${directory}/url ${flags}`);
    }
    await writeFile(`${directory}/compose.yaml`, JSON.stringify({ services: SERVICES }));
    await swarm.swarmctl(`stack deploy shop --yes --file ${directory}/compose.yaml`);

    await cause(/^a task of shop_hog failed on n1.*lack of memory/, 'loading everything', () =>
      runIn('shop_hog', 'touch /hungry'),
    );
    await cause(/^a run of shop_report failed.*exit code 4/, 'no such table', () =>
      swarm.trySwarmctl('service run shop_report'),
    );
    await swarm.docker('service scale --detach shop_hog=0');
    const errors = await breakSite();
    await cause(/^node n2 is down/, 'n2 is alive', () => worker.cutPower());
    await worker.boot();
    await listed(/^node n2 is down/);
    await eventually(async () => expect(await chartedErrors()).toBe(errors), HEAVY);

    const cutMs = await manager.cutPower();
    expect(received.filter(({ path }) => path === '/pulse').length).toBeGreaterThan(3);
    await reboot(manager);
    const text = /had no leader for.*the machine n1 restarted/;
    incidents.push({ text, logLine: 'n1 is alive', fromMs: cutMs - EARLY_MS, toMs: Date.now() });
    await eventually(async () => expect(received.map(({ body }) => body).join()).toMatch(text), HEAVY);
    await listed(/^node n1 rebooted/);
    await nodeIs(manager.docker, 'n2', 'Ready');

    const entries = await history();
    expect(entryIn(entries, /^shop_hog was scaled from 1 to 0/)).toMatchObject({ author: 'socket' });
    expect(JSON.stringify(entries)).not.toMatch(/sesame|pool is exhausted/);
    expect(await chartedErrors()).toBe(errors);
    for (const { text: wanted, logLine, fromMs, toMs } of incidents) {
      const atMs = Date.parse(entryIn(entries, wanted)?.since ?? '');
      expect(atMs, logLine).toBeGreaterThanOrEqual(fromMs);
      expect(atMs, logLine).toBeLessThanOrEqual(toMs);
      const [since, until] = [atMs - 60_000, atMs + 60_000].map((ms) => new Date(ms).toISOString());
      const logs = () => swarm.swarmctl(`stack logs shop --since ${since} --until ${until}`);
      await eventually(async () => expect(await logs()).toContain(logLine));
    }
  });
});

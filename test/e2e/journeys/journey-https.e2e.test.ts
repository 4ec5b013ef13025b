import { readFile, writeFile } from 'node:fs/promises';

import { beforeAll, expect } from 'vitest';

import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { curl, startPebble, type Pebble } from '../../support/proxy/pebble.js';
import { eventually } from '../../support/networks/probes.js';
import { keepPosting, seenBy, sharesOfTasks, type Door } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE } from '../../support/proxy/proxy-lab.js';
import { startReceiver } from '../../support/monitoring/receiver.js';
import { requires } from '../../support/runner/requirements.js';
import { containersOf, nodeIs, nodes } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { NODE } from '../../support/traffic/application.js';
import type { Host } from '../../support/traffic/host.js';
import { waitFor } from '../../support/lab/wait.js';

const SHOP = 'https://shop.test';
/** An alert is sent up to 40 s after its finding has appeared, and up to 70 s after its end. */
const ALERT = { timeoutMs: 180_000 };

interface Alert {
  readonly id: string;
  readonly state: string;
  readonly what: string;
}

requires(PROXY_LAB)('a site with a domain', () => {
  const lab = useLab();
  const step = useSteps();
  const directory = lab.makeDirectory();
  let swarm: ProxyLab;
  let pebble: Pebble;
  let ca: string;
  let lost: Host | undefined;

  const liveHosts = (): readonly Host[] => swarm.hosts.filter((host) => host !== lost);
  const doors = (): readonly Door[] => liveHosts().map(({ namespace: { address } }) => ({ address, ca }));

  async function deploy(version: string): Promise<void> {
    const web = {
      image: SITE_IMAGE,
      command: [...NODE, '/app/site.mjs'],
      environment: { SITE: version },
      volumes: [`${swarm.application.directory}:/app:ro`],
      healthcheck: { test: 'wget -q -O /dev/null http://127.0.0.1:8080/', start_period: '1m', start_interval: '500ms' },
      deploy: {
        replicas: 3,
        // Without a placement, the bind mount would tie the service to one manager.
        placement: { constraints: ['node.role==manager'] },
        update_config: { order: 'start-first', monitor: '200ms' },
        labels: { 'com.swarmkit.host': 'shop.test:8080' },
      },
    };
    await writeFile(`${directory}/compose.yaml`, JSON.stringify({ services: { web } }));
    await swarm.swarmctl(`stack deploy shop --yes --file ${directory}/compose.yaml`);
  }

  /** Waits until a burst of requests through every node is answered, with a certificate of the CA. */
  function serves(site: string): Promise<void> {
    return eventually(async () => {
      for (const door of doors()) {
        const answers = await Promise.all(Array.from({ length: 6 }, () => seenBy(door, SHOP)));
        for (const answer of answers) expect(answer).toMatchObject({ site, client: swarm.lan.address });
      }
    }, HEAVY);
  }

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager', 'manager', 'manager']);
    pebble = await startPebble(lab, directory, swarm.lan.address, swarm.hosts[1]?.namespace.address ?? '');
    ca = await readFile(pebble.issuingRoot, 'utf8');
  }, STEP_TIMEOUT_MS);

  step('gets HTTPS on every node from one label, and requests for every replica', async () => {
    await swarm.enable(`--acme-directory ${pebble.directory} --acme-root ${pebble.serverRoot}`);
    await deploy('first');
    await serves('first');
    await eventually(async () => expect(await sharesOfTasks(doors()[0] as Door, SHOP, 6)).toHaveLength(3));
    for (const { address } of doors()) {
      const page = await curl(`--location --cacert ${pebble.issuingRoot} --connect-to ::${address}: http://shop.test`);
      expect(JSON.parse(page)).toMatchObject({ site: 'first', scheme: 'https' });
    }
  });

  step('loses no request during an update', async () => {
    const stop = keepPosting(doors(), SHOP);
    await deploy('second').finally(() => void stop());
    const posts = await stop();
    expect(posts.filter(({ error }) => error !== undefined)).toEqual([]);
    expect(new Set(posts.map(({ address }) => address)).size).toBe(3);
    await serves('second');
  });

  step('answers with the same certificate after the leader has lost its power', async () => {
    const leader = (await nodes(swarm.manager.docker)).find(({ ManagerStatus }) => ManagerStatus === 'Leader');
    lost = swarm.hosts.find(({ name }) => name === leader?.Hostname) as Host;
    swarm.manager = liveHosts()[0] as Host;
    await lost.cutPower();
    await nodeIs(swarm.manager.docker, lost.name, 'Down', HEAVY);
    await eventually(async () => {
      const containers = await Promise.all(liveHosts().map(({ docker }) => containersOf(docker, 'shop_web')));
      expect(containers.flat().filter(({ Status }) => Status.includes('(healthy)'))).toHaveLength(3);
    }, HEAVY);
    await serves('second');
    expect(pebble.issued()).toBe(1);
  });

  step('has an operator who hears of the lost node, and of its return', async () => {
    const host = lost as Host;
    const receiver = await startReceiver(() => 200, swarm.lan.address);
    const alerts = () => receiver.received.flatMap(({ body }) => (JSON.parse(body) as { alerts: Alert[] }).alerts);
    await writeFile(`${directory}/hook`, `http://${receiver.host}/`);
    await swarm.swarmctl(`alert add ops --url-file ${directory}/hook`);
    const isDown = new RegExp(`\\b${host.name}\\b.*(down|does not answer)`);
    const firing = await waitFor('the alert', () => alerts().find(({ what }) => isDown.test(what)), ALERT);
    expect((await swarm.trySwarmctl('cluster doctor')).stdout).toMatch(isDown);

    await host.boot();
    lost = undefined;
    await serves('second');
    const states = () => alerts().flatMap(({ id, state }) => (id === firing.id ? state : []));
    await eventually(async () => expect(states()).toEqual(['firing', 'cleared']), ALERT);
    expect(pebble.issued()).toBe(1);
  });
});

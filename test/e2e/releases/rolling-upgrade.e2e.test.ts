import { mkdir, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { beforeAll, expect } from 'vitest';

import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { eventually } from '../../support/networks/probes.js';
import { failedPosts } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE, swarmdAsking } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { NODE } from '../../support/traffic/application.js';
import { installEarlier } from '../../support/traffic/builds.js';
import type { Host } from '../../support/traffic/host.js';

const HOST = 'com.swarmkit.host';

/** A site on each node behind the proxy, and a service with a volume and a folder of the project. */
const projectWith = (application: string) => ({
  services: {
    web: {
      image: SITE_IMAGE,
      command: [...NODE, '/app/site.mjs'],
      volumes: [`${application}:/app:ro`],
      depends_on: ['db'],
      deploy: { replicas: 3, labels: { [HOST]: 'shop.test:8080', [`${HOST}.https`]: 'false' } },
    },
    db: { image: SITE_IMAGE, command: ['sleep', '9999'], volumes: ['rows:/rows', './conf:/conf:ro'] },
  },
  volumes: { rows: {} },
});

requires({ ...PROXY_LAB, earlierRelease: true })('a Compose project in a swarm of the previous release', () => {
  const lab = useLab();
  const step = useSteps();
  const directory = lab.makeDirectory();
  const deploy = `stack deploy shop --yes --file ${directory}/compose.yaml`;
  let swarm: ProxyLab;

  const containers = (stack?: string) => Promise.all(swarm.hosts.map((host) => host.containers(stack)));
  const untilRouted = () =>
    eventually(async () => expect(await swarm.swarmctl('proxy status')).toContain('Nodes: n1, n2, n3\n'), HEAVY);

  const doors = () => swarm.hosts.map(({ namespace: { address } }) => ({ address, ca: '' }));
  const expectNoLoss = async (what: string, work: () => Promise<unknown>) =>
    expect(await failedPosts(what, doors(), 'http://shop.test', work)).toEqual([]);

  async function upgrade(host: Host): Promise<void> {
    host.install(await swarmdAsking(swarm.lan.address, lab.makeDirectory()));
    await host.swarmd.stop();
    await host.swarmd.startActive();
    await nodeIs(host.docker, host.name, 'Ready', HEAVY);
    await untilRouted();
  }

  beforeAll(async () => {
    const earlier = await installEarlier(lab);
    swarm = await ProxyLab.start(lab, ['manager', 'manager', 'manager'], [], earlier);
    swarm.client = `${dirname(earlier)}/swarmctl`;
    // The guide to upgrades recommends this heartbeat for busy machines.
    await swarm.docker('swarm update --dispatcher-heartbeat 30s');
    await mkdir(`${directory}/conf`);
    await writeFile(`${directory}/conf/db.conf`, 'size=1\n');
    await writeFile(`${directory}/compose.yaml`, JSON.stringify(projectWith(swarm.application.directory)));
    await swarm.enable();
    await swarm.swarmctl(deploy);
    await untilRouted();
  }, 2 * STEP_TIMEOUT_MS);

  step('loses no request and no task while the nodes are upgraded one by one, the leader last', async () => {
    const before = await containers();
    for (const host of swarm.hosts.toReversed()) await expectNoLoss(`the upgrade of ${host.name}`, () => upgrade(host));
    expect(await containers()).toEqual(before);
  });

  step('keeps its tasks when either swarmctl deploys it again', async () => {
    const before = await containers();
    await expectNoLoss('two deployments', async () => {
      await swarm.swarmctl(deploy);
      swarm.client = SWARMCTL;
      await swarm.swarmctl(deploy);
    });
    expect(await containers()).toEqual(before);
    expect(await swarm.swarmctl('data ls -q')).toContain('shop_rows');
  });

  step("loses no request and none of the project's tasks in the last step, which updates the proxy", async () => {
    const before = await containers('shop');
    expect(before.some(({ size }) => size > 0)).toBe(true);
    await expectNoLoss('the update of the proxy', () => swarm.swarmctl('proxy enable --upgrade'));
    expect(await containers('shop')).toEqual(before);
  });
});

import { writeFile } from 'node:fs/promises';

import { beforeAll, expect } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { failedPosts, seenBy } from '../../support/proxy/proxy-clients.js';
import { PROXY_LAB, ProxyLab, SITE_IMAGE } from '../../support/proxy/proxy-lab.js';
import { requires } from '../../support/runner/requirements.js';
import { SmallNode } from '../../support/lab/small-node.js';
import { containersOf, converged } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const MIB = 2 ** 20;
const NODE_SIZE = { memoryBytes: 768 * MIB, pids: 1_400, cpus: 0.5 };
const PREVIEW = 'shop-pr-1';
const URL = 'http://shop.test';

/** Makes production the node's largest process, which the kernel would kill first. */
const BALLAST = `NODE_OPTIONS=--import=data:text/javascript,globalThis.ballast=Buffer.alloc(${350 * MIB},1)`;

/** Each wants more than the node has left, but is bounded in amount and time. */
const LOADS = {
  spin: "busybox timeout 120 sh -c 'echo spinning; while :; do :; done'; exec sleep 300",
  fork: '(for i in $$(busybox seq 1600); do sleep 300 & done); exec sleep 300',
  leak: 'exec busybox dd if=/dev/zero of=/dev/null bs=500M count=1',
};

/** A load begins only when the test has seen that its container is confined. */
const waitingFor = (load: string) => ({
  image: SITE_IMAGE,
  command: ['sh', '-c', `until [ -e /tmp/go ]; do sleep 1; done; ${load}`],
  stop_grace_period: '1s',
});

const PROJECT = {
  services: {
    web: {
      image: SITE_IMAGE,
      command: words('httpd -f -p 8080 -h /www'),
      stop_grace_period: '1s',
      deploy: {
        labels: {
          'com.swarmkit.host': 'shop.test:8080',
          'com.swarmkit.host.https': 'false',
          'com.swarmkit.host.check': 'false',
        },
        resources: { reservations: { memory: '1000g' } },
      },
    },
    ...Object.fromEntries(Object.entries(LOADS).map(([name, load]) => [name, waitingFor(load)])),
  },
};

requires(PROXY_LAB)('a preview beside production on a small node', () => {
  const lab = useLab();
  const step = useSteps();
  const files = lab.makeDirectory();
  let swarm: ProxyLab;
  let node: SmallNode;

  const door = () => ({ address: swarm.manager.namespace.address, ca: '' });

  async function containerOf(service: string): Promise<string> {
    const [container] = await containersOf(swarm.manager.docker, service);
    return container?.ID ?? expect.unreachable(service);
  }

  async function inspect(service: string, field: string): Promise<number> {
    return Number(await swarm.docker(`inspect --format {{.${field}}} ${await containerOf(service)}`));
  }

  async function startLoad(name: keyof typeof LOADS): Promise<void> {
    const service = `${PREVIEW}_${name}`;
    expect(node.confines(await inspect(service, 'State.Pid'))).toBe(true);
    await swarm.docker(`exec ${await containerOf(service)} touch /tmp/go`);
  }

  async function hasPrinted(name: keyof typeof LOADS, text: string): Promise<void> {
    const path = `/containers/${await containerOf(`${PREVIEW}_${name}`)}/logs?stdout=1&stderr=1`;
    const { engine } = swarm.manager.dockerd;
    await eventually(async () => expect((await engine.request('GET', path)).text).toContain(text), HEAVY);
  }

  beforeAll(async () => {
    swarm = await ProxyLab.start(lab, ['manager']);
    node = new SmallNode(swarm.manager.dockerd, NODE_SIZE);
    await swarm.enable();
    const route = '--label com.swarmkit.host=shop.test:8080 --label com.swarmkit.host.https=false';
    await swarm.createSite('shop', `${route} --env ${BALLAST}`);
    await eventually(async () => expect(await seenBy(door(), URL)).toMatchObject({ site: 'shop' }), HEAVY);
  }, 2 * STEP_TIMEOUT_MS);

  step('starts although it reserves more than the node has', async () => {
    await writeFile(`${files}/compose.yaml`, JSON.stringify(PROJECT));
    const said = await swarm.swarmctl(`stack deploy ${PREVIEW} --preview 1h --yes --file ${files}/compose.yaml`);
    expect(said).toContain('services.web.deploy.resources.reservations: left out of a preview');
  });

  step('answers every request while the preview spins, forks, leaks memory and is scaled to 300', async () => {
    const production = await containerOf('shop');
    const failed = await failedPosts('beside the preview', [door()], URL, async () => {
      await startLoad('spin');
      await hasPrinted('spin', 'spinning');

      await startLoad('fork');
      await hasPrinted('fork', "can't fork");
      expect(node.processes).toBeGreaterThan(1_000);
      expect(node.processes).toBeLessThan(NODE_SIZE.pids - 100);
      await swarm.docker(`service create --detach --no-resolve-image --name blog ${SITE_IMAGE} sleep 600`);
      await converged(swarm.manager.docker, 'blog', 1, HEAVY);

      await startLoad('leak');
      await eventually(
        async () => expect(await swarm.docker(`service ps --no-trunc ${PREVIEW}_leak`)).toContain('(137)'),
        HEAVY,
      );

      const tooMany = 'a preview can have 100 tasks';
      await expect(swarm.swarmctl(`service scale ${PREVIEW}_web=300 --detach`)).rejects.toThrow(tooMany);
      await expect(swarm.docker(`service scale --detach ${PREVIEW}_spin=300`)).rejects.toThrow(tooMany);
    });
    expect(failed).toEqual([]);
    expect(await containerOf('shop')).toBe(production);
    expect(await inspect('shop', 'HostConfig.CpuShares')).toBe(0);
    expect(await inspect(`${PREVIEW}_spin`, 'HostConfig.CpuShares')).toBe(16);
  });

  step('gets the memory limit of its grant with the next deployment', async () => {
    await swarm.swarmctl(`user add ci --role deploy --previews shop-pr-* --preview-memory 32m --out ${files}/ci`);
    await swarm.swarmctl(`stack deploy ${PREVIEW} web --preview 1h --yes --file ${files}/compose.yaml`);
    await eventually(async () => expect(await inspect(`${PREVIEW}_web`, 'HostConfig.Memory')).toBe(32 * MIB), HEAVY);
  });

  step('refuses a name that is too long, and an untracked env_file, before anything is built', async () => {
    const deploy = async (stack: string, services: object) => {
      await writeFile(`${files}/other.yaml`, JSON.stringify({ services }));
      return (await swarm.trySwarmctl(`stack deploy ${stack} --preview 1h --yes --verbose --file ${files}/other.yaml`))
        .stderr;
    };
    const build = { dockerfile_inline: 'FROM busybox' };
    const tooLong = await deploy('p'.repeat(40), { ['s'.repeat(30)]: { build } });
    expect(tooLong).toContain('its full name has 71 characters, and 63 are allowed');
    expect(tooLong).not.toContain('building');
    expect(await deploy('shop-pr-2', { web: { build, env_file: 'app.env' } })).toContain('write that file first');
  });
});

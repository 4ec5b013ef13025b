import { stat } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import type { Finding } from '../../../src/api/index.js';
import { readStateFile } from '../../../src/platform/network-process/saved-state.js';
import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import { startEngines, type PlacedEngine } from '../../support/engines/engines.js';
import { useLab } from '../../support/lab/lab.js';
import { BRISK, converged, nodeIs, runInside, SHORT_HEARTBEAT } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { eventually, PROBES, site } from '../../support/networks/probes.js';
import { PROXY_LAB, ProxyLab } from '../../support/proxy/proxy-lab.js';
import { pagesDuring, visit } from '../../support/proxy/visitors.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { installEarlier } from '../../support/traffic/builds.js';
import { Host } from '../../support/traffic/host.js';

const PORT = 8084;
/** Enough for each of four tasks to get several, because they take turns. */
const REQUESTS = 12;
/** The product's own limit for the keys of a removed node. */
const TEN_MINUTES = { timeoutMs: 600_000 };
const LONG = { timeout: 900_000 };

requires({ root: true, dockerd: true, netns: true, cli: true, earlierRelease: true })(
  'nodes that are down or removed',
  () => {
    const lab = useLab();
    let manager: Host;
    let current: Host;
    let older: Host;
    let stock: PlacedEngine;
    let docker: DockerCli;

    const urlAt = ({ namespace }: Host): string => `http://${namespace.address}:${PORT}/`;
    const create = (name: string, flags: string, text: string): Promise<string> =>
      docker.ok([
        ...words(`service create --detach --no-resolve-image --name ${name} --network back ${flags}`),
        ...BRISK,
        ...site(text),
      ]);
    /** Runs probes in the task of `client` on this engine. */
    const probe = async (engine: DockerCli, command: string): Promise<string> =>
      (await runInside(engine, { service: 'client' }, ['sh', '-c', `${PROBES}\n${command}`]))?.stdout.trim() ??
      'no client';
    const addressCount = (engine: DockerCli, name: string): Promise<string> =>
      probe(engine, `address ${name} | tr ' ' '\\n' | grep -c '^10\\.'`);
    const pagesAt = async (host: Host): Promise<readonly string[]> => {
      const pages = new Set<string>();
      for (let count = 0; count < REQUESTS; count++) pages.add((await visit(urlAt(host))).trim());
      return [...pages].sort();
    };
    const findings = async (): Promise<readonly Finding[]> => {
      const { stdout } = await runCommand(
        SWARMCTL,
        words(`--socket ${manager.swarmd.controlSocket} cluster doctor --json`),
        HEAVY,
      );
      return (JSON.parse(stdout) as { findings: Finding[] }).findings.filter(
        ({ code }) => code === 'removed-node-active',
      );
    };

    beforeAll(async () => {
      const network = await lab.network();
      const start = async (name: string, swarmd: string): Promise<Host> =>
        Host.start(lab, name, await network.namespace(), swarmd);
      [manager, current, older, [stock]] = await Promise.all([
        start('manager', SWARMD),
        start('current', SWARMD),
        installEarlier(lab).then((swarmd) => start('older', swarmd)),
        startEngines(lab, network, ['stock']),
      ]);
      ({ docker } = manager);
      await docker.ok(['swarm', 'init', '--advertise-addr', manager.namespace.address]);
      const token = await docker.ok(words('swarm join-token --quiet worker'));
      for (const worker of [current, older, stock]) {
        await worker.docker.ok(words(`swarm join --token ${token} ${manager.namespace.address}:2377`));
        await nodeIs(docker, worker.name, 'Ready');
      }
      await docker.ok(words('network create --driver overlay back'));
      await create('client', '--mode global', 'client');
      await create('api', `--mode global --publish ${PORT}:80 --env V=old --update-parallelism 0`, '$V');
      for (const name of ['client', 'api']) await converged(docker, name, 4, HEAVY);
      await eventually(async () => expect(await addressCount(docker, 'tasks.api')).toBe('4'), HEAVY);
    }, LONG.timeout);

    it('get no requests for tasks that an update has replaced while their swarmd is down', LONG, async () => {
      await docker.ok(['swarm', 'update', ...SHORT_HEARTBEAT]);
      await eventually(async () => expect(await pagesAt(manager)).toEqual(['old']), HEAVY);
      const pages = await pagesDuring([manager, current, older].map(urlAt), async () => {
        await Promise.all([current.swarmd.stop(), older.swarmd.kill()]);
        for (const { name } of [current, older]) await nodeIs(docker, name, 'Down', HEAVY);
        await eventually(async () => expect(await addressCount(docker, 'tasks.api')).toBe('2'));
      });
      expect(pages).toEqual(['old\n']);
      await docker.ok(words('swarm update --dispatcher-heartbeat 5s'));
      await docker.ok(words('service update --detach --no-resolve-image --env-add V=new api'));
      await eventually(async () => expect(await pagesAt(manager)).toEqual(['new']), HEAVY);
      for (const host of [current, older]) expect((await host.containers()).size).toBe(2);
    });

    it('get none for a removed service whose port and name others have now', LONG, async () => {
      await docker.ok(words('service rm api'));
      await create('shop', `--mode global --publish ${PORT}:80`, 'shop');
      await create('api', '--constraint node.hostname==stock', 'second');
      await eventually(async () => {
        expect(await pagesAt(manager)).toEqual(['shop']);
        expect([await addressCount(docker, 'api'), await addressCount(docker, 'tasks.api')]).toEqual(['1', '1']);
        expect(await probe(docker, 'for i in 1 2 3 4; do page $(address api); done | sort -u')).toBe('second');
      }, HEAVY);
      for (const host of [current, older]) await host.swarmd.startActive();
      for (const name of ['client', 'shop']) await converged(docker, name, 4, HEAVY);
      await eventually(async () => {
        expect(await addressCount(docker, 'tasks.shop')).toBe('4');
        for (const host of [manager, older]) expect(await pagesAt(host)).toEqual(['shop']);
      }, HEAVY);
    });

    it('stop their tasks after a removal, and lose their keys, without a lost request', LONG, async () => {
      const stolen = await keysOf(current);
      const pages = await pagesDuring([manager, older].map(urlAt), async () => {
        await docker.ok(words('node rm --force current'));
        await eventually(async () => {
          expect(await current.docker.ok(['info', '--format', '{{.Swarm.LocalNodeState}}: {{.Swarm.Error}}'])).toMatch(
            /^error: this node was removed from its swarm/,
          );
          expect([[...(await current.containers())], current.networkPids()]).toEqual([[], []]);
        }, HEAVY);
        await eventually(async () => {
          for (const host of [manager, older])
            expect((await keysOf(host)).filter((key) => stolen.includes(key))).toEqual([]);
        }, TEN_MINUTES);
      });
      expect(pages).toEqual(['shop\n']);
      // With the new keys, the gossip still passes in all directions.
      await create('later', '--mode global', 'later');
      await eventually(async () => {
        for (const one of [manager, older, stock]) expect(await addressCount(one.docker, 'tasks.later')).toBe('3');
      }, HEAVY);
      expect(await findings()).toEqual([]);
    });

    it('are ignored and named if they go on after a removal, and may join again', LONG, async () => {
      // Without its swarmd, nothing on the node learns of the removal.
      await older.swarmd.kill();
      await docker.ok(words('node rm --force older'));
      await eventually(async () => expect(await findings()).toMatchObject([{ subject: 'older' }]), HEAVY);
      expect(await addressCount(docker, 'tasks.shop')).toBe('2');
      expect((await older.containers()).size).toBe(3);
      await older.swarmd.start();
      const token = await docker.ok(words('swarm join-token --quiet worker'));
      for (const host of [current, older]) {
        await host.docker.ok(words('swarm leave --force'), HEAVY);
        await host.docker.ok(words(`swarm join --token ${token} ${manager.namespace.address}:2377`));
      }
      await eventually(async () => {
        expect(await addressCount(docker, 'tasks.shop')).toBe('4');
        expect(await findings()).toEqual([]);
      }, HEAVY);
    });
  },
);

requires(PROXY_LAB)('a node that is down behind the proxy', () => {
  const lab = useLab();

  it('serves a task only while that has no replacement, and its service exists', LONG, async () => {
    const swarm = await ProxyLab.start(lab, ['manager', 'worker']);
    const [manager, worker] = swarm.hosts as readonly [Host, Host];
    const sitesAt = async (name: string): Promise<readonly string[]> => {
      const url = `http://${manager.namespace.address}/`;
      const { stdout } = await runCommand('curl', [
        '-s',
        '-m',
        '5',
        '-H',
        `Host: ${name}`,
        '-H',
        'Connection: close',
        ...Array<string>(REQUESTS).fill(url),
      ]);
      return stdout.match(/(?<="site":")\w+/g) ?? [];
    };
    const serves = (name: string, sites: readonly string[]): Promise<void> =>
      eventually(async () => expect(await sitesAt(name)).toEqual(sites), HEAVY);
    const always = (text: string): readonly string[] => Array<string>(REQUESTS).fill(text);
    const routed = (name: string): string =>
      `--label com.swarmkit.host=${name}.example.test:8080 --label com.swarmkit.host.https=false`;
    await swarm.enable();
    await swarm.createSite('web', routed('web'), 2);
    await swarm.createSite('tied', `${routed('tied')} --constraint node.hostname==n2`);
    await serves('tied.example.test', always('tied'));

    await worker.swarmd.stop();
    await nodeIs(manager.docker, worker.name, 'Down', HEAVY);
    await swarm.docker('service update --detach --no-resolve-image --env-add SITE=new web');
    await serves('web.example.test', always('new'));
    await serves('tied.example.test', always('tied'));
    await swarm.docker('service rm tied');
    await serves('tied.example.test', []);
  });
});

/** The network keys that the host's network process uses. */
async function keysOf({ namespace }: Host): Promise<readonly string[]> {
  const { ino } = await stat(`/run/netns/${namespace.name}`);
  const state = readStateFile(`/run/swarmkit-ts/network-${ino}/state.json`);
  if (state === undefined) throw new Error(`no network process has run in ${namespace.name}`);
  return state.saved.spec.keys.map(({ key }) => key);
}

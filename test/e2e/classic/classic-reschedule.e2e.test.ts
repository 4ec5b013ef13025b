import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';

import { canceled, SILENT_LOGGER } from '../../../src/base/index.js';
import { ClassicCluster } from '../../../src/classic/cluster/index.js';
import { EngineSet } from '../../../src/classic/engines/index.js';
import { FILTERS } from '../../../src/classic/placement/index.js';
import { connectEngine, resolveHost } from '../../../src/platform/classic/classic-engine.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { CryptoRandom } from '../../../src/platform/random.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { etcdServer, zookeeperServer, type KeyStoreServer } from '../../support/classic/key-stores.js';
import { useLab } from '../../support/lab/lab.js';
import { ReplicatedManagers } from '../../support/classic/replicated-managers.js';
import { installedClis, missing, requires } from '../../support/runner/requirements.js';
import { waitFor } from '../../support/lab/wait.js';

const PORT = 2375;
const NEVER = new AbortController().signal;
/** Time limit for engine operations that take some seconds, or longer on a busy machine. */
const LONG_WAIT = { timeoutMs: 90_000 };

interface Listed {
  readonly Names: readonly string[];
  readonly State: string;
  readonly NetworkSettings: { readonly Networks: Readonly<Record<string, unknown>> };
}

requires({ root: true, dockerd: true, netns: true, cli: true })('a container with a reschedule policy', () => {
  const lab = useLab();
  const stop = new AbortController();
  const deps = { clock: new SystemClock(), random: new CryptoRandom(), log: SILENT_LOGGER };
  const engines = new EngineSet(
    { refreshMinMs: 1_000, refreshMaxMs: 2_000, failureRetry: 3 },
    {
      ...deps,
      connect: (addr) => connectEngine(addr),
      resolve: (host) => resolveHost(host),
      withOvercommit: (amount) => amount,
      outOfService: { load: async () => [], save: async () => undefined },
    },
  );
  const cluster = new ClassicCluster({ strategy: 'spread', filters: FILTERS }, { ...deps, engines });
  const dockerds = new Map<string, Dockerd>();
  let running: Promise<unknown>;
  let addrs: readonly string[];
  const canShareNetworks = missing({ etcd: true, clusterStore: true }).length === 0;
  /** Through which the engines share the network `fabric`, if they can. */
  let store: KeyStoreServer | undefined;

  const homeOf = (name: string): string => cluster.container(name)?.engine.view.name ?? '';
  /** The containers according to the engine itself, each as `web running backend,bridge`. */
  const listOf = async (name: string): Promise<readonly string[]> => {
    const listed = await dockerds.get(name)?.engine.json<readonly Listed[]>('GET', '/containers/json?all=1');
    return (listed ?? []).map(({ Names, State, NetworkSettings }) =>
      [Names[0]?.slice(1), State, Object.keys(NetworkSettings.Networks).toSorted().join()].join(' '),
    );
  };

  beforeAll(async () => {
    const network = await lab.network();
    if (canShareNetworks) {
      store = await etcdServer(lab.makeDirectory(), 'v2', { host: network.address });
      await store.start();
    }
    const shared =
      store === undefined ? [] : ['--cluster-store', `etcd://${store.address}`, '--cluster-advertise', 'eth0:2375'];
    addrs = await Promise.all(
      ['first', 'second'].map(async (name) => {
        const { name: netns, address } = await network.namespace();
        // No ports are published here, and writing firewall rules is slow with several engines.
        const args = ['--host', `tcp://${address}:${PORT}`, '--tls=false', '--iptables=false', ...shared];
        const dockerd = await lab.dockerd(name, { netns, args, engine: 'machine' });
        await dockerd.engine.json('POST', '/networks/create', { body: { Name: 'backend' } });
        await dockerd.engine.json('POST', '/networks/create', { body: { Name: 'metrics' } });
        dockerds.set(name, dockerd);
        return `${address}:${PORT}`;
      }),
    );
    // Each engine may have imported its own busybox, and a container moves only to the same image.
    const archive = `${lab.makeDirectory()}/busybox.tar`;
    for (const [at, dockerd] of [...dockerds.values()].entries()) {
      const command = at === 0 ? ['save', 'busybox', '--output'] : ['load', '--input'];
      await lab.cli(installedClis()[0]?.path ?? '', dockerd).ok([...command, archive]);
    }
    if (store !== undefined) {
      const fabric = { Name: 'fabric', Driver: 'overlay' };
      await dockerds.get('first')?.engine.json('POST', '/networks/create', { body: fabric });
    }
    running = Promise.allSettled([engines.run(stop.signal), cluster.watchdog.run(stop.signal)]);
    engines.setAddresses(addrs);
    await waitFor('both engines', () => engines.active.length === 2, LONG_WAIT);
  });
  afterAll(async () => {
    stop.abort(canceled('the test'));
    await running;
    await store?.stop();
  });

  it('moves with its name and networks when its engine dies, and is removed there later', async () => {
    const body = {
      Image: 'busybox',
      Cmd: ['sleep', '1000'],
      Env: ['reschedule:on-node-failure', 'COLOUR=blue'],
      HostConfig: { NetworkMode: 'backend', Memory: 64 * 1024 ** 2 },
    };
    const { id, engine } = await cluster.create('web', body, undefined, NEVER);
    const added = store === undefined ? ['metrics'] : ['fabric', 'metrics'];
    for (const name of added) {
      await engine.api.json({ method: 'POST', path: `/networks/${name}/connect`, body: { Container: id } }, NEVER);
    }
    await engine.api.json({ method: 'POST', path: `/containers/${id}/start` }, NEVER);
    await waitFor('the start', () => cluster.container('web')?.it.details.State.Running, LONG_WAIT);
    const swarmId = cluster.container('web')?.it.swarmId;
    const home = homeOf('web');
    const other = home === 'first' ? 'second' : 'first';
    const moved = `web running ${['backend', ...added].join()}`;

    await dockerds.get(home)?.kill();
    await waitFor('the new container', async () => (await listOf(other)).includes(moved), LONG_WAIT);
    await waitFor('the view of it', () => homeOf('web') === other, LONG_WAIT);
    expect(cluster.container('web')?.it).toMatchObject({
      swarmId,
      details: { Config: { Env: expect.arrayContaining(['COLOUR=blue']) }, HostConfig: { Memory: 64 * 1024 ** 2 } },
    });

    await dockerds.get(home)?.start();
    await waitFor('the end of the old one', async () => (await listOf(home)).length === 0, LONG_WAIT);
    expect(await listOf(other)).toEqual([moved]);
  });

  it('moves when its engine is drained', async () => {
    const home = homeOf('web');
    const other = home === 'first' ? 'second' : 'first';
    await waitFor('the other engine', () => engines.active.every(({ view }) => view.state === 'healthy'), LONG_WAIT);
    const before = await listOf(home);
    expect(await cluster.drain(home, NEVER)).toEqual({ moved: ['web'], stayed: [] });
    expect(await listOf(home)).toEqual([]);
    expect(await listOf(other)).toEqual(before);
  });

  it.runIf(canShareNetworks)('is still in the network that spans the engines', async () => {
    expect(await listOf(homeOf('web'))).toEqual(['web running backend,fabric,metrics']);
  });

  describe.each([
    ['etcd', 'etcd', { etcd: true }, (directory: string) => etcdServer(directory, 'v3')],
    ['ZooKeeper', 'zk', { zookeeper: true }, zookeeperServer],
  ] as const)('and three managers over %s', (name, scheme, requirements, create) => {
    it.runIf(missing(requirements).length === 0)('keep their state when the leader is killed', async () => {
      const store = await create(lab.makeDirectory('store'));
      onTestFinished(() => store.stop());
      await store.start();
      await using managers = await ReplicatedManagers.start(`${scheme}://${store.address}/${name}`, addrs, lab);
      const [leader, replica, other] = await managers.inOrder();
      const docker = lab.cli(installedClis()[0]?.path ?? '', replica);
      const ps = ['ps', '--all', '--filter', `name=${scheme}-`, '--format', '{{.Names}}'];
      await docker.ok(['run', '--detach', '--name', `${scheme}-before`, 'busybox', 'sleep', '1000']);
      await docker.engine.json('POST', '/engines/first/pause');

      await leader.program.kill();
      // Until the other managers notice the failure, they report that the leader is unreachable.
      await waitFor('the next leader', async () => {
        const { code, stderr } = await docker.run(['run', '--name', `${scheme}-after`, 'busybox', 'true']);
        if (code !== 0) expect(stderr).toMatch(/Unable to reach primary cluster manager/);
        return code === 0;
      });
      const [next] = await managers.inOrder();
      expect([replica, other]).toContain(next);
      for (const manager of [replica, other]) {
        const names = await lab.cli(installedClis()[0]?.path ?? '', manager).lines(ps);
        expect(names).toEqual([`second/${scheme}-after`, expect.stringContaining(`/${scheme}-before`)]);
      }
      await docker.ok(['rm', '--force', `${scheme}-before`, `${scheme}-after`]);
    });
  });
});

import { afterEach, assert, describe, expect, it, vi } from 'vitest';

import type { Upstream } from '../../../src/agent/exec/index.js';
import { nameOf, serviceNetworks, SwarmProxy, type Service } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { storedSettings } from '../../../src/features/proxy/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { SimController, SimExecutor } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../../../src/specs/abilities.js';
import { by } from '../../../src/store/index.js';
import { earlierProgram } from '../releases/earlier-program.js';
import { imageOf, operated } from '../harness/operated-swarm.js';

const ENABLE = 'proxy enable --acme-directory none';
const HOST = 'com.swarmkit.host';

interface TraefikFile {
  readonly http: {
    readonly routers: Record<string, { rule: string; service: string; entryPoints: string[]; middlewares?: string[] }>;
    readonly services?: Record<string, { loadBalancer: { servers: { url: string }[]; serversTransport: string } }>;
    readonly serversTransports?: Record<string, { maxIdleConnsPerHost: number }>;
    readonly middlewares: { status: { plugin: { answers: { version: string; backends: string } } } };
  };
}

afterEach(() => void vi.restoreAllMocks());

/** Managers whose proxies serve the file that they are given, and find only port 8080 open. */
async function begin(managers = 1) {
  const traefik = { isDeaf: false, files: new Map<string, TraefikFile>() };
  vi.spyOn(SimExecutor.prototype, 'controller').mockImplementation(function (this: SimExecutor, task, dependencies) {
    return Object.assign(new SimController(task, dependencies, this), {
      writeRoutes: async (text: string) => {
        if (!traefik.isDeaf || !traefik.files.has(task.id)) traefik.files.set(task.id, JSON.parse(text) as TraefikFile);
      },
      guardUpstreams: async (upstreams: readonly Upstream[]) => upstreams,
      access: async function* () {
        const { version = '', backends = '' } =
          traefik.files.get(task.id)?.http.middlewares.status.plugin.answers ?? {};
        const refused = backends.split(' ').filter((backend) => !backend.endsWith(':8080'));
        yield { case: 'data', value: Buffer.from([version, ...refused].join('\n')) } as const;
      },
    });
  });
  const cluster = new SimCluster({
    seed: 1,
    script: ({ spec }) => ({ startMs: imageOf(spec).startsWith('stuck') ? 3_600_000 : 500 }),
  });
  for (let at = 0; at < managers; at++) {
    const machine = at === 0 ? cluster.addManager() : cluster.addPeerManager();
    Object.assign(machine.executor.description.engine ?? {}, { labels: abilityLabels([CONTAINERS_ABILITY]) });
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
  }
  const run = (command: string, input = '') => {
    const shell = Object.assign(new TestWorld(), { clock: cluster.clock });
    shell.terminal.input = input;
    shell.connect = () => cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
    return cluster.wait(shell.run(command), 120_000);
  };
  const swarm = { ...operated(cluster), run };
  const stored = (name: string) => cluster.store.view((tx) => tx.find('service', by.name(name))[0]) as Service;
  const file = () => [...traefik.files.values()].at(-1)?.http;
  const create = (name: string, host: string, more = '') =>
    swarm.run(
      `service create --name ${name} --image a --label com.docker.stack.namespace=${name.split('_')[0]} --label ${HOST}=${host} ${more}`.trim(),
    );
  /** As a stock leader would. */
  const storeLabel = (name: string, value: string) =>
    cluster.wait(
      cluster.store.update((tx) => {
        const { spec, ...rest } = stored(name);
        assert(spec?.annotations);
        const annotations = { ...spec.annotations, labels: { ...spec.annotations.labels, [HOST]: value } };
        tx.update('service', { ...rest, spec: { ...spec, annotations } });
      }),
    );
  const routes = async () =>
    (await swarm.run('proxy status')).out.split('\n').filter((line) => line.startsWith('http'));
  const codes = async (seconds: number) => {
    await cluster.step(seconds * 1_000);
    return (await swarm.findings()).map(({ code }) => code).filter((code) => /^(host|proxy)-/.test(code));
  };
  return { ...swarm, traefik, stored, file, create, storeLabel, routes, codes };
}

it('runs nothing before it is enabled, and names what is wrong with its settings', async () => {
  const { cluster, run, create, service, stored } = await begin();
  expect((await create('shop_web', 'shop.test')).err).toContain('swarmctl proxy enable');
  await service('create --name nginx --image a --ports 80:80');
  for (const [flags, text] of [
    ['', "in use by service 'nginx'"],
    ['', '--http-port'],
    ['--http-port 443', 'two different ports'],
    ['--http-port x', 'must be a port'],
    ['--email ops', 'such as ops@example.org'],
    ['--trusted-proxies cloudflare', 'such as 192.0.2.0/24'],
    ['--proxy-protocol 2001:db8::1', 'IPv4 address or subnet'],
    ['--subnet 10.200.0.0/28', 'from 16 to 24'],
    ['--subnet 10.0.0.0/16', 'overlap network ingress'],
    ['--acme-directory http://ca.test', 'https://'],
    ['--acme-root nothing.pem', 'cannot read nothing.pem'],
  ]) {
    expect((await run(`${ENABLE} ${flags}`.trim())).err).toContain(text);
  }
  expect(cluster.store.view(storedSettings)).toBeUndefined();
  expect((await run(`${ENABLE} --http-port 81 --https-port 444 --trusted-proxies 192.0.2.0/24`)).code).toBe(0);
  const before = stored('swarm-proxy');
  await run('proxy enable --email ops@example.org');
  expect(stored('swarm-proxy')).toBe(before);
  expect((await create('shop_web', 'Shop.Test.:8080/api/')).err).toContain(
    'https://shop.test:444/api -> shop_web:8080',
  );
  await run('proxy enable --trusted-proxies none');
  expect((await run('proxy status')).out).toMatch(/Ports: 81, 444\nImage: traefik:v3.7\nE-mail: ops@example.org\n\n/);
});

it('is neither started nor moved to another network by an upgrade', async () => {
  const { cluster, run } = await begin();
  expect(await run('proxy enable --upgrade')).toMatchObject({ code: 0, err: '' });
  expect(cluster.store.view(storedSettings)).toBeUndefined();
  await run(ENABLE);
  const networkAfter = async (command: string) => {
    expect(await run(command)).toMatchObject({ code: 0 });
    return cluster.store.view(storedSettings)?.networkId;
  };
  const first = await networkAfter('cluster update --network-opt encrypted');
  expect(await networkAfter('proxy enable --upgrade')).toBe(first);
  expect(await networkAfter('proxy enable')).not.toBe(first);
});

it('refuses a wrong label with the remedy', async () => {
  const { run, create } = await begin();
  await run(ENABLE);
  for (const [host, text, more] of [
    ['https://shop.test', 'leave out the scheme'],
    ['192.0.2.1', 'no IP address; for example'],
    ['0x7f.1', 'no IP address'],
    ['shop_eu.test', 'NAME[:PORT][/PATH]'],
    ['shop.test:65536', 'from 1 to 65535'],
    ['shop.test/a:80', 'a path follows the port'],
    ['shop.test/{{x', 'letters, digits'],
    ['shop.test/../a', 'letters, digits'],
    ['*.shop.test', 'swarmctl certificate add'],
    ['shop.test', 'a job has no virtual address', '--mode replicated-job'],
    ['shop.test', 'in the network host', '--network host'],
    ['shop.test', 'true or false', `--label ${HOST}.https=never`],
    ['shop.test', 'true or false', `--label ${HOST}.sticky=cookie`],
    ['shop.test', 'names to redirect from', `--label ${HOST}.redirect=https://www.shop.test`],
    ['shop.test', 'is also in', `--label ${HOST}.redirect=shop.test`],
    ['*.shop.test', 'cannot be the target', `--label ${HOST}.redirect=shop.test`],
    ['shop.test', `ports from ${HOST} (80)`, `--label ${HOST}.http2=81`],
    ['shop.test', 'no secret of that name', `--label ${HOST}.auth=users`],
    ['shop.test', 'wrong place', `--container-label ${HOST}.auth=users`],
    ['shop.test', 'wrong place', `--container-label ${HOST}=other.test`],
  ] as const) {
    expect((await create('shop_web', host, more)).err).toContain(text);
  }
  expect((await create('shop_web', 'Bücher.test', `--label ${HOST}.https=false`)).err).toContain(
    'http://xn--bcher-kva.test ',
  );
});

describe('a name', () => {
  it('belongs to one stack, also in updates and rollbacks', async () => {
    const { cluster, run, create, routes } = await begin();
    await run(ENABLE);
    await create('old_web', 'shop.test', '--label com.swarmkit.stack.revisions=5');
    // A revision is recorded once the stack has been quiet.
    await cluster.step(60_000);
    await run(`service update old_web --add-label ${HOST}=old.example --lose PRINTED`);
    await cluster.step(60_000);
    await create('shop_web', 'shop.test');
    const taken = 'shop.test belongs to stack shop (service shop_web)';
    expect((await create('staging_web', 'SHOP.test./longer')).err).toContain(taken);
    expect((await create('staging_web', '*.test', `--label ${HOST}.https=false`)).err).toContain(taken);
    expect((await run(`service update old_web --add-label ${HOST}=shop.test`)).err).toContain(taken);
    expect((await create('staging_web', 'staging.test', `--label ${HOST}.redirect=shop.test`)).err).toContain(taken);
    expect((await run('service rollback old_web')).err).toContain(taken);
    expect((await run('stack rollback old --yes')).err).toContain(taken);
    expect((await create('shop_api', 'shop.test:81')).err).toContain('already routes to service shop_web');
    await create('shop_api', 'shop.test/api');
    expect(await routes()).toHaveLength(3);
  });

  it('stays with its service, whatever a stock leader has stored', async () => {
    const { run, create, service, storeLabel, routes, file, codes } = await begin();
    await run(ENABLE);
    await create('older_web', 'older.test:8080');
    await create('broken_web', 'broken.test:8080');
    await service('create --name plain --image a');
    await create('shop_web', 'shop.test:8080');
    await storeLabel('older_web', 'shop.test:8080/cart');
    await storeLabel('broken_web', 'broken.test/{{`');
    await storeLabel('plain', 'plain.test:8080');
    expect(await codes(5)).toEqual(['host-unrouted', 'host-unrouted']);
    const rules = () =>
      new Set(Object.values(file()?.routers ?? {}).flatMap(({ rule }) => rule.match(/^Host.*/) ?? []));
    expect(rules()).toEqual(new Set(['Host(`shop.test`)']));
    expect((await routes()).join()).toContain('belongs to stack shop');
    await run('proxy enable');
    await run(`service update older_web --add-label ${HOST}=older.test:8080`);
    expect(await codes(5)).toEqual([]);
    expect(rules().size).toBe(3);
  });
});

it('keeps a service in its network while it has the label, and follows the encryption', async () => {
  const { cluster, run, create, stored, codes } = await begin();
  const networks = () =>
    serviceNetworks(stored('shop_web').spec).map(({ target, aliases }) => {
      const network = cluster.store.view((tx) => tx.get('network', target));
      return [network && nameOf(network), ...aliases, ...Object.keys(network?.spec?.driverConfig?.options ?? {})];
    });
  await run(ENABLE);
  await create('shop_web', 'shop.test:8080');
  expect(networks()).toEqual([['swarm-proxy']]);
  await run(`service update shop_web --add-label ${HOST}= --lose PRINTED`);
  expect(networks()).toEqual([]);
  await run('service rollback shop_web');
  expect((await run('proxy disable')).err).toContain('shop.test would no longer answer');
  await run('proxy disable --force');
  expect(await codes(10)).toEqual(['host-unrouted']);
  await run('cluster update --network-opt encrypted');
  expect((await run('proxy enable')).err).toContain('docker network rm swarm-proxy');
  expect(networks()).toEqual([['swarm-proxy-2', 'encrypted']]);
  expect(await codes(10)).toEqual([]);
  expect((await run('network rm swarm-proxy')).code).toBe(0);
  await run('service rollback shop_web');
  expect(networks()).toEqual([['swarm-proxy-2', 'encrypted']]);
});

it('moves to a larger subnet once', async () => {
  const { run, create, file, codes } = await begin();
  await run(ENABLE);
  await create('shop_web', 'shop.test:8080');
  expect((await run('proxy enable --subnet 10.200.0.0/20')).err).toContain('move to a new network');
  expect(await codes(30)).toEqual([]);
  expect(file()?.middlewares.status.plugin.answers.backends).toMatch(/^10\.200\./);
  expect(await run('proxy enable --detach')).toMatchObject({ code: 0, err: '' });
});

describe('basic auth', () => {
  const AUTH = `--secret shop_users --label ${HOST}.auth=users`;

  async function withSecret(managers = 1) {
    const swarm = await begin(managers);
    await swarm.run(ENABLE);
    await swarm.run('secret create shop_users --label com.swarmkit.versions=3', 'ann:tea');
    const install = async (machine: SimCluster['manager'], program: typeof machine.program) => {
      await swarm.cluster.stop(machine);
      machine.program = program;
      swarm.cluster.start(machine);
      await swarm.cluster.step(30_000);
    };
    return { ...swarm, install };
  }

  it('locks the site while its secret is malformed, and never quotes the secret', async () => {
    const { run, create, codes, findings, routes } = await withSecret();
    expect((await create('shop_open', 'open.test:8080', `${AUTH} --ports 81:8080`)).err).toContain(
      'port 81 needs no password',
    );
    await run('service rm shop_open');
    await create('shop_web', 'shop.test:8080', AUTH);
    await run('secret update shop_users --file -', 'ann:$6$MARKER');
    expect(await codes(60)).toEqual(['host-locked']);
    const shown = JSON.stringify([await routes(), await findings(), await create('shop_api', 'api.test', AUTH)]);
    expect([shown.match(/unsupported hash/g)?.length, shown.includes('MARKER')]).toEqual([3, false]);
    expect((await run('service scale shop_web=2')).code).toBe(0);
    await run('secret update shop_users --file -', 'ann:milk');
    expect(await codes(60)).toEqual([]);
  });

  it('takes a secret in UTF-16 without a byte-order mark', async () => {
    const { run, create, codes } = await withSecret();
    await run('secret update shop_users --file -', Buffer.from('ann:milk\r\n', 'utf16le').toString('latin1'));
    expect((await create('shop_web', 'shop.test:8080', AUTH)).code).toBe(0);
    expect(await codes(60)).toEqual([]);
  });

  it('warns of a line from htpasswd -d', async () => {
    const { run, create } = await withSecret();
    await run('secret update shop_users --file -', 'bob:milkandhoneys\nann:rqXexS6ZhobKA');
    expect((await create('shop_web', 'shop.test:8080', AUTH)).err).toContain(
      'line 2 of the secret looks like a DES hash',
    );
  });

  it('stays in force while this release and the previous one lead in turn', async () => {
    const { cluster, create, file, install, routes } = await withSecret();
    const { manager } = cluster;
    await create('shop_web', 'shop.test:8080', AUTH);
    for (const program of [earlierProgram(), manager.program, earlierProgram()]) {
      await install(manager, program);
      const router = Object.values(file()?.routers ?? {}).find(({ entryPoints }) => entryPoints.includes('https'));
      expect(router?.middlewares?.join()).toMatch(/^auth-/);
      expect((await routes()).join()).toContain('shop_web with basic auth');
    }
  });
});

it('keeps connections to each task, except during an update and for sticky sessions', async () => {
  const { cluster, run, create, service, file } = await begin();
  const state = () => {
    const { servers, serversTransport = '' } = Object.values(file()?.services ?? {})[0]?.loadBalancer ?? {};
    return [servers?.length, file()?.serversTransports?.[serversTransport]?.maxIdleConnsPerHost];
  };
  await run(ENABLE);
  await create('shop_web', 'shop.test:8080', '--replicas 2');
  expect(state()).toEqual([2, 200]);
  await service('update shop_web --image b');
  await cluster.step(300);
  expect(state()).toEqual([1, -1]);
  await cluster.step(60_000);
  expect(state()).toEqual([2, 200]);
  await run(`service update shop_web --label-add ${HOST}.sticky=true`);
  expect(state()).toEqual([2, -1]);
});

it('sends HTTP/2 to the tasks themselves during an update, and not to one that stops', async () => {
  const { cluster, run, create, service, file } = await begin();
  const servers = () =>
    Object.values(file()?.services ?? {}).find((one) => one.loadBalancer.serversTransport)?.loadBalancer.servers ?? [];
  await run(ENABLE);
  await create('shop_web', 'shop.test:8080', `--replicas 3 --label ${HOST}.http2=true`);
  const before = servers();
  await service('update shop_web --image stuck');
  await cluster.step(300);
  expect([before.length, servers().length]).toEqual([3, 2]);
  expect(before).toEqual(expect.arrayContaining(servers()));
});

it('reaches old tasks on their corrected port and their protocol, through several failed releases', async () => {
  const { run, create, service, file, codes } = await begin();
  const servers = () =>
    Object.values(file()?.services ?? {})
      .flatMap(({ loadBalancer }) => loadBalancer.servers)
      .map(({ url }) => url.replace(/\/\/10\..*:/, ''));
  await run(ENABLE);
  await create('shop_web', 'shop.test:80', '--update-order start-first');
  await run(`service update shop_web --label-add ${HOST}=shop.test:8080`);
  for (const image of ['stuck1', 'stuck2']) {
    await service(`update shop_web --image ${image} --label-add ${HOST}=shop.test:9000 --label-add ${HOST}.http2=true`);
    expect([await codes(40), servers().at(-1)]).toEqual([[], 'http:8080']);
  }
  await run('service update shop_web --image b');
  expect(servers().at(-1)).toBe('h2c:9000');
});

it('reports a wrong port and a proxy that is behind, across leaders, until they are corrected', async () => {
  const { cluster, run, create, traefik, codes } = await begin(3);
  await run(ENABLE);
  // A single task could be lost with the leader, and its replacement gets a new grace period.
  await create('shop_web', 'shop.test', '--replicas 3');
  expect((await run('proxy status')).out).toContain('the service refuses connections to port 80');
  expect(await codes(40)).toEqual(['host-refused']);
  cluster.crash(cluster.manager, 'machine');
  expect(await codes(40)).toEqual(['host-refused']);
  traefik.isDeaf = true;
  expect((await run(`service update shop_web --add-label ${HOST}=shop.test:8080`)).err).toContain(
    'does not serve the routes yet',
  );
  expect(await codes(40)).toEqual(['proxy-behind', 'proxy-behind']);
  await run('service update swarm-proxy --force');
  expect(await codes(10)).toEqual([]);
});

it('refuses a constraint that leaves it no node, and only warns of one that it has already', async () => {
  const { cluster, run, stored } = await begin(2);
  const edge = `${ENABLE} --constraint node.labels.edge==true --detach`;
  const node = cluster.store.view((tx) => tx.find('node', by.all())[0]?.id);
  expect(await run(edge)).toMatchObject({ code: 1, err: expect.stringContaining('edge==true: no node meets it') });
  await run(ENABLE);
  const before = stored('swarm-proxy');
  expect((await run(edge)).code).toBe(1);
  await run(`node update ${node} --add-label edge=true`);
  await run(`node drain ${node} --now`);
  await cluster.step(1_000);
  expect(await run(edge)).toMatchObject({ code: 1, err: expect.stringContaining('are down, drained or paused') });
  expect(stored('swarm-proxy')).toBe(before);
  await run(`node activate ${node}`);
  expect(await run(edge)).toMatchObject({ code: 0, err: '' });
  await run(`node update ${node} --rm-label edge`);
  expect(await run(edge)).toMatchObject({ code: 0, err: expect.stringContaining('no node meets it') });
});

it('gives the keys only to nodes that have a task of the proxy', async () => {
  const { cluster, run } = await begin();
  await cluster.wait(cluster.addWorker().life?.node.ready ?? Promise.resolve());
  expect((await run(`${ENABLE} --constraint node.role==worker --detach`)).code).toBe(0);
  const channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  const parts = createClient(SwarmProxy, channel).followRoutes({}, { signal: NEVER });
  await expect(cluster.wait(parts[Symbol.asyncIterator]().next())).rejects.toThrow('has no task of the proxy');
});

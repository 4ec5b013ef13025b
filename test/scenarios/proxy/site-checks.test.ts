import { afterEach, assert, describe, expect, it, vi } from 'vitest';

import {
  containerOfSpec,
  create,
  Deployments,
  isRunnable,
  Mount_Type,
  NAMESPACE_LABEL,
  ServiceSpecSchema,
  withoutHealthReport,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { MAINTENANCE_STATUS } from '../../../src/features/proxy/model/url-checks.js';
import { revisionsOf } from '../../../src/features/stacks/model/index.js';
import { routeId } from '../../../src/features/proxy/model/site-states.js';
import { METRICS_URL, MONITORING_FLAGS } from '../../../src/features/proxy/model/traefik-monitoring.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { SimController, SimExecutor } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../../../src/specs/abilities.js';
import { by } from '../../../src/store/index.js';
import { imageOf, operated } from '../harness/operated-swarm.js';
import { RestoreSwarm } from '../backups/restore-swarm.js';

const ENABLE = 'proxy enable --acme-directory none';
const HOST = 'com.swarmkit.host';
const ROUTER = `https-${routeId({ name: 'shop.test', path: '', port: 80, isHttps: true })}@file`;

afterEach(() => void vi.restoreAllMocks());

/** Proxies whose checks get `status`, and which have all counted the same requests. */
function simulateTraefik() {
  const site = { status: (_backend = ''): number => 200, checked: [] as string[], counts: new Map<string, number>() };
  vi.spyOn(SimExecutor.prototype, 'controller').mockImplementation(function (this: SimExecutor, task, dependencies) {
    const controller = new SimController(task, dependencies, this);
    if (!imageOf(task.spec).startsWith('traefik')) return controller;
    let version = '';
    const linesAt = (url: string): readonly string[] => {
      const checked = new URL(url).searchParams.getAll('url');
      site.checked.push(...checked);
      if (checked.length > 0)
        return new URL(url).searchParams.getAll('backend').map((backend, at) => `${at} ${site.status(backend)}`);
      if (url !== METRICS_URL) return [version];
      const series = (code: string) =>
        `traefik_router_request_duration_seconds_count{code="${code}",router="${ROUTER}"}`;
      return ['# HELP', ...[...site.counts].map(([code, count]) => `${series(code)} ${count}`)];
    };
    return Object.assign(controller, {
      writeRoutes: async (text: string) => void (version = /"version":"(\w+)"/.exec(text)?.[1] ?? ''),
      access: async function* ({ value }: { readonly value?: unknown }) {
        const urls = (value as { command: string[] }).command.filter((word) => word.startsWith('http:'));
        yield { case: 'data', value: Buffer.from(urls.flatMap(linesAt).join('\n')) } as const;
      },
    });
  });
  return site;
}

interface Shop {
  readonly image?: string;
  readonly env?: string;
  readonly volume?: string;
  readonly secret?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

function itemsOf({ image = 'web:1', env = 'MODE=right', volume = 'shop_pg', secret, labels }: Shop) {
  const item = (name: string, value: object, own = {}) => {
    const annotations = { name, labels: { [NAMESPACE_LABEL]: 'shop', ...own } };
    const mode = { case: 'replicated', value: { replicas: 1n } } as const;
    const spec = create(ServiceSpecSchema, { annotations, mode, task: { runtime: { case: 'container', value } } });
    return { object: { case: 'service', value: spec } } as const;
  };
  const mounts = volume === '' ? [] : [{ type: Mount_Type.VOLUME, source: volume, target: '/var/lib/postgresql/data' }];
  const annotations = { name: 'shop_password', labels: { [NAMESPACE_LABEL]: 'shop', 'com.swarmkit.versions': '5' } };
  const file = { case: 'file', value: { name: 'password', uid: '0', gid: '0' } };
  const secrets = secret === undefined ? [] : [{ secretName: annotations.name, target: file }];
  return [
    ...secrets.map(
      () => ({ object: { case: 'secret', value: { annotations, data: Buffer.from(secret ?? '') } } }) as const,
    ),
    item('shop_db', { image: 'postgres', env: [env], mounts, secrets }),
    item('shop_web', { image, env: ['TOKEN=very-secret-token'] }, { [HOST]: 'shop.test', ...labels }),
  ];
}

/** The site answers 500 while the database has a wrong setting. */
async function begin(managers = 1) {
  const site = simulateTraefik();
  const cluster = new SimCluster({ seed: 1, script: () => ({ logs: ['cannot log in with very-secret-token'] }) });
  for (let at = 0; at < managers; at++) {
    const machine = at === 0 ? cluster.addManager() : cluster.addPeerManager();
    Object.assign(machine.executor.description.engine ?? {}, { labels: abilityLabels([CONTAINERS_ABILITY]) });
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
  }
  const stored = (name: string) => cluster.view((tx) => tx.find('service', by.name(name))[0]);
  site.status = () => (containerOfSpec(stored('shop_db')?.spec?.task)?.env[0]?.endsWith('wrong') ? 500 : 200);
  const socket = () => cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  const shell = Object.assign(new TestWorld(), { clock: cluster.clock });
  const run = (command: string) => cluster.wait(Object.assign(shell, { channel: socket() }).run(command), 900_000);
  const requestOf = (shop: Shop) => {
    const order = { id: `order${cluster.store.version}`, account: 'ann' };
    return ReadableStream.from([{ stack: 'shop', order, declared: { items: itemsOf(shop) } }]);
  };
  const submit = (shop: Shop) =>
    cluster.wait(createClient(Deployments, socket()).deployStack(requestOf(shop), { signal: NEVER }));
  const deploy = (shop: Shop = {}) => submit(shop).then(() => run('stack follow shop'));
  const plan = (shop: Shop) =>
    cluster.wait(createClient(Deployments, socket()).planStack(requestOf(shop), { signal: NEVER }));
  const revisions = async () => {
    await cluster.step(45_000);
    return cluster.view((tx) => revisionsOf(tx, 'shop')).map(({ state }) => state);
  };
  const findings = async (at = cluster.manager) =>
    (await operated(cluster).findings(at)).filter(({ code }) => /^(site|replica|deployment|stack)-/.test(code));
  /** Each proxy answers these numbers of requests in every second. */
  const serve = async (seconds: number, rates: Readonly<Record<number, number>> = {}) => {
    for (let second = 0; second < seconds; second++) {
      for (const [code, rate] of Object.entries(rates)) site.counts.set(code, (site.counts.get(code) ?? 0) + rate);
      await cluster.step(1_000);
    }
    return findings();
  };
  await run(ENABLE);
  return { site, cluster, stored, run, submit, deploy, plan, revisions, findings, serve };
}

const WRONG = { env: 'MODE=wrong' };
const PAUSES = { 'com.swarmkit.stack.on-failure': 'pause' };
const ROLLS_BACK = { 'com.swarmkit.stack.on-failure': 'rollback' };
const DOWN = { code: 'site-down', what: 'https://shop.test answers 500' };
const ERRORS = { code: 'site-errors', severity: 'warning', what: 'https://shop.test answers 500 to many requests' };
const ended = (code: number, text: string | RegExp) => ({ code, err: expect.stringMatching(text) });

it('reports no outage of a stopped site, nor after its start', async () => {
  const { site, run, deploy, serve, revisions } = await begin();
  await deploy();
  await revisions();
  await run('stack stop shop');
  site.status = () => 502;
  expect(await serve(180, { 502: 5 })).toEqual([]);
  await run('stack start shop');
  site.status = () => 200;
  for (let step = 0; step < 30; step++) expect(await serve(4, { 200: 1 })).toEqual([]);
  expect(await revisions()).toEqual(['good']);
});

it('has a new task wait only for ports that have worked, and only while other tasks serve', async () => {
  const { cluster, site, run, stored } = await begin();
  const awaitedAfter = async (command: string) => {
    expect((await run(`service ${command}`)).code).toBe(0);
    await cluster.step(20_000);
    const tasks = cluster.view((tx) => tx.find('task', by.service(stored('web')?.id ?? '')));
    return tasks.filter(isRunnable).flatMap(({ portWait }) => portWait?.ports ?? []);
  };
  site.status = () => 502;
  expect(await awaitedAfter(`create --name web --image a --replicas 2 --label ${HOST}=shop.test`)).toEqual([]);
  expect(await awaitedAfter('update web --force')).toEqual([]);
  site.status = () => 200;
  await awaitedAfter('scale web=1');
  expect(await awaitedAfter('update web --force')).toEqual([]);
  expect(await awaitedAfter('scale web=2')).toEqual([80]);
  expect(await awaitedAfter(`update web --force --label-add ${HOST}=shop.test:81`)).toEqual([81, 81]);
  expect(await awaitedAfter(`update web --force --label-add ${HOST}.check=false`)).toEqual([]);
});

describe('a deployment', () => {
  it('fails if a URL no longer works, and so does a rollback to it', async () => {
    const { deploy, run, revisions, findings } = await begin();
    expect(await deploy()).toMatchObject(ended(0, 'shop_web:80 answers 200'));
    expect(await revisions()).toEqual(['good']);
    expect(await deploy({ ...WRONG, labels: PAUSES })).toMatchObject(
      ended(1, /answers 500, but it worked before[^]*cannot log in[^]*--to 1/),
    );
    expect(await revisions()).toEqual(['good', 'failed']);
    expect(await findings()).toMatchObject([{ ...DOWN, why: expect.stringContaining('shop by ann (revision 2)') }]);
    expect(await run('stack rollback shop --yes')).toMatchObject(ended(0, 'answers 200'));
    expect(await findings()).toEqual([]);
    await revisions();
    expect(await run('stack rollback shop --to 2 --yes')).toMatchObject(ended(1, 'answers 500'));
    expect(await revisions()).toEqual(['good', 'failed', 'good', 'failed']);
  });

  it('does not tell of the outage that its rollback has ended', async () => {
    const { site, run, deploy, serve } = await begin();
    // The front page needs no database.
    site.status = () => 200;
    await deploy();
    await serve(300, { 200: 2 });
    await deploy(WRONG);
    expect(await serve(60, { 500: 2 })).toMatchObject([DOWN]);
    const rollback = await run('stack rollback shop --yes');
    expect(rollback).toMatchObject(ended(0, 'shop_web:80 answers 200'));
    expect(rollback.err).not.toContain('answers 500');
    // The counters still hold the failed requests.
    expect((await run('proxy status')).out).toContain('it answers 500');
  });

  it('is rolled back, although the routed service has not changed', async () => {
    const { site, deploy, revisions, findings } = await begin();
    await deploy();
    await revisions();
    expect(await deploy(WRONG)).toMatchObject(ended(1, 'is back on revision 1'));
    expect(await revisions()).toEqual(['good', 'failed', 'good']);
    expect(site.status()).toBe(200);
    expect(await findings()).toMatchObject([{ code: 'stack-went-back', why: expect.stringContaining('answers 500') }]);
  });

  it('is not blamed for a URL that was failing before', async () => {
    const { site, deploy, plan, revisions, serve } = await begin();
    const fix = { image: 'web:2', labels: ROLLS_BACK };
    await deploy({ labels: ROLLS_BACK });
    await revisions();
    site.status = () => 500;
    await serve(25, { 500: 1 });
    for (const shop of [fix, { labels: ROLLS_BACK }])
      expect(JSON.stringify((await plan(shop)).steps.map((step) => step.plan?.warnings))).toMatch(
        /shop.test has failed since .* UTC/,
      );
    expect(await deploy(fix)).toMatchObject(ended(0, 'warning: .* answers 500, and has failed since .* UTC, before'));
    expect(await revisions()).toEqual(['good', 'new']);
  });

  it('only warns of a maintenance page, and goes back to it from a broken release', async () => {
    const { site, deploy, revisions, stored } = await begin();
    const image = () => imageOf(stored('shop_web')?.spec?.task);
    site.status = () => ({ closed: MAINTENANCE_STATUS, broken: 500 })[image()] ?? 200;
    await deploy({ labels: ROLLS_BACK });
    await revisions();
    expect(await deploy({ image: 'closed', labels: ROLLS_BACK })).toMatchObject(
      ended(0, 'warning: .* 503 with Retry-After'),
    );
    expect(await revisions()).toEqual(['good', 'good']);
    expect(await deploy({ image: 'broken', labels: ROLLS_BACK })).toMatchObject(ended(1, 'is back on revision 2'));
    await revisions();
    expect(image()).toBe('closed');
  });

  it('fails again when it is repeated', async () => {
    const { deploy, revisions } = await begin();
    await deploy();
    await revisions();
    for (let attempt = 0; attempt < 2; attempt++) expect(await deploy(WRONG)).toMatchObject(ended(1, 'worked before'));
  });

  it('warns of a URL that never worked, and becomes good when that answers', async () => {
    const { site, deploy, revisions, findings } = await begin();
    expect(await deploy(WRONG)).toMatchObject(ended(0, 'warning: .* answers 500, and has never worked'));
    expect(await revisions()).toEqual(['new']);
    site.status = () => 401;
    expect(await revisions()).toEqual(['good']);
    expect(await findings()).toEqual([]);
  });

  it('waits for a slow start, and longer with the label', async () => {
    const { site, deploy, submit, run, serve } = await begin();
    await deploy();
    for (const [seconds, timeout] of [
      [150, ''],
      [300, '10m'],
    ] as const) {
      site.status = () => 502;
      await submit({ image: `web:${seconds}`, labels: { [`${HOST}.check-timeout`]: timeout } });
      expect(await serve(seconds, { 502: 1 })).toEqual([]);
      site.status = () => 302;
      expect(await run('stack follow shop --verbose')).toMatchObject(
        ended(0, /waiting for it to start[^]*answers 302/),
      );
    }
  });

  it('of a site that works takes less than a simulated second longer for its check', async () => {
    const { cluster, deploy } = await begin();
    const deployMs = async (check: string) => {
      const startMs = cluster.clock.monotonicMs();
      await deploy({ image: `web:${check}`, labels: { [`${HOST}.check`]: check } });
      return cluster.clock.monotonicMs() - startMs;
    };
    await deploy();
    const uncheckedMs = await deployMs('false');
    expect(await deployMs('true')).toBeLessThan(uncheckedMs + 1_000);
  });

  it('requests the path of the label, or nothing', async () => {
    const { site, deploy, revisions } = await begin();
    const checking = (value: string) => ({ labels: { [`${HOST}.check`]: value } });
    await expect(deploy(checking('health'))).rejects.toThrow('a path that begins with /');
    await expect(deploy({ labels: { [`${HOST}.check-timeout`]: '60' } })).rejects.toThrow('from 5s to 1h');
    expect(await deploy(checking('/health'))).toMatchObject(ended(0, 'https://shop.test/health answers 200'));
    expect(new Set(site.checked.splice(0))).toEqual(new Set(['https://shop.test/health']));
    expect((await deploy({ ...WRONG, ...checking('false') })).code).toBe(0);
    expect([(await revisions()).at(-1), site.checked]).toEqual(['good', []]);
  });

  it('only warns if no proxy can check, and says how an older proxy gets its counters', async () => {
    const { site, cluster, stored, deploy, run } = await begin();
    site.status = () => 0;
    expect(await deploy()).toMatchObject(ended(0, 'not checked, because no task of the proxy'));
    site.status = () => 200;
    const { id: serviceId, meta, spec } = structuredClone(stored('swarm-proxy')) ?? assert.fail();
    const container = containerOfSpec(spec?.task) ?? assert.fail();
    container.args = container.args.filter((flag) => !MONITORING_FLAGS.includes(flag));
    const request = { serviceId, serviceVersion: meta?.version, spec };
    await cluster.wait(cluster.control().updateService(request, { signal: NEVER }));
    expect(await deploy()).toMatchObject(ended(0, 'not checked.*proxy enable'));
    for (const command of ['proxy status', 'cluster doctor --verbose'])
      expect((await run(command)).out).toMatch(/counts no requests[^]*proxy enable/);
    await run('proxy enable');
    expect(await deploy()).toMatchObject(ended(0, 'answers 200'));
  });

  it('names in its plan a variable that the database reads only at its first start', async () => {
    const { deploy, plan } = await begin();
    const lost = async (shop: Shop) =>
      (await plan(shop)).steps
        .flatMap(({ losses }) => losses)
        .flatMap(({ name, text }) => (text.includes('first start') ? name : []));
    const [first, second] = [{ env: 'POSTGRES_PASSWORD=first' }, { env: 'POSTGRES_PASSWORD=second' }];
    expect(await lost(first)).toEqual([]);
    await deploy(first);
    expect(await lost(second)).toEqual(['shop_db.POSTGRES_PASSWORD']);
    for (const shop of [first, { env: 'TZ=UTC' }, { ...second, volume: 'shop_pg2' }, { ...second, volume: '' }])
      expect(await lost(shop)).toEqual([]);
    const env = 'POSTGRES_PASSWORD_FILE=/run/secrets/password';
    await deploy({ env, secret: 'first' });
    expect(await lost({ env, secret: 'first' })).toEqual([]);
    expect(await lost({ env, secret: 'second' })).toEqual(['shop_db.POSTGRES_PASSWORD_FILE']);
  });
});

describe('a running site', () => {
  it('is counted on all nodes without checks or writes, and is down on every manager until it works', async () => {
    const { site, cluster, deploy, run, serve, findings } = await begin(3);
    await deploy();
    await serve(60);
    const before = [cluster.store.version, site.checked.length];
    await serve(10, { 200: 100, 301: 2, 404: 1 });
    await serve(16);
    expect((await run('proxy status')).out).toMatch(/shop.test +3090 +3000 +60 +30 +0/);
    expect([cluster.store.version, site.checked.length]).toEqual(before);
    await serve(20, { 200: 100 });
    site.status = () => 500;
    const [finding] = await serve(55, { 500: 1, 404: 20 });
    expect(finding).toMatchObject({ ...DOWN, why: expect.stringMatching(/since .* UTC.*cannot log in with (?!very)/) });
    expect(withoutHealthReport(finding?.why ?? '')).not.toContain('cannot log in');
    for (const manager of cluster.machines.values()) expect(await findings(manager)).toMatchObject([DOWN]);
    await run('service scale shop_web=3');
    cluster.crash(cluster.manager, 'machine');
    expect(await serve(60)).toMatchObject([{ ...DOWN, sinceMs: finding?.sinceMs }]);
    site.status = () => 200;
    expect(await serve(20)).toEqual([]);
  });

  it('names a failing replica across leaders, but only while another works', async () => {
    const { site, cluster, stored, deploy, run, serve } = await begin(3);
    await deploy();
    await run('service scale shop_web=3');
    const tasks = cluster.view((tx) => tx.find('task', by.service(stored('shop_web')?.id ?? '')));
    const taskId = tasks[0]?.id ?? assert.fail();
    const failing = [{ code: 'replica-failing', taskId, what: expect.stringMatching(/^task shop_web.* answers 500$/) }];
    const breakOne = () => (site.status = (backend) => (backend?.endsWith(taskId) ? 500 : 200));
    await serve(20, { 200: 3 });
    breakOne();
    expect(await serve(30, { 200: 2, 500: 1 })).toMatchObject(failing);
    const leader = cluster.manager;
    await cluster.stop(leader);
    cluster.start(leader);
    for (const seconds of [5, 60]) expect(await serve(seconds, { 200: 3 })).toMatchObject(failing);
    site.status = () => 500;
    expect(await serve(70, { 500: 3 })).toMatchObject([DOWN]);
    breakOne();
    expect(await serve(50, { 200: 3 })).toMatchObject(failing);
    site.status = () => 200;
    expect(await serve(30, { 200: 3 })).toEqual([]);
    site.checked.length = 0;
    await serve(30, { 200: 3 });
    expect(site.checked).toEqual([]);
  });

  it('is not down for one broken page, a scanner or a short failure', async () => {
    const { site, deploy, serve } = await begin();
    await deploy();
    expect(await serve(90, { 500: 50, 404: 50 })).toEqual([]);
    expect(await serve(240, { 200: 2, 500: 50 })).toMatchObject([ERRORS]);
    site.status = () => 500;
    expect(await serve(10, { 200: 2, 500: 50 })).toMatchObject([ERRORS]);
    site.status = () => 200;
    await serve(45, { 200: 20 });
    site.status = () => 500;
    expect(await serve(90, { 200: 20, 500: 1 })).toEqual([]);
  });

  it('is down if its usual requests fail, although its front page needs no database', async () => {
    const { deploy, serve } = await begin();
    await deploy();
    await serve(300, { 200: 2 });
    expect(await serve(55, { 500: 2 })).toMatchObject([DOWN]);
    expect(await serve(400, { 500: 2 })).toMatchObject([DOWN]);
    expect(await serve(45, { 200: 2 })).toEqual([]);
  });
});

it('checks the URLs of a stack after a restore, and names the restore in the finding', async () => {
  const site = simulateTraefik();
  const swarm = await RestoreSwarm.start();
  const labels = abilityLabels([CONTAINERS_ABILITY]);
  Object.assign(swarm.cluster.addWorker().executor.description.engine ?? {}, { labels });
  await swarm.cluster.step(5_000);
  await swarm.succeed(`${ENABLE} --detach`);
  await swarm.deploy({ front: { volumes: [], labels: { [HOST]: 'shop.test' } } });
  expect(await swarm.run('data restore shop_pg --yes')).toMatchObject(ended(0, 'https://shop.test answers 200'));
  site.status = () => 500;
  expect(await swarm.run('data restore shop_pg --yes')).toMatchObject(ended(1, 'are restored, .* answers 500'));
  expect((await swarm.run('cluster doctor --json')).out).toContain('after the restore of shop_pg');
  site.status = () => 200;
  expect(await swarm.run('data restore shop_pg --undo --yes')).toMatchObject(ended(0, 'answers 200'));
});

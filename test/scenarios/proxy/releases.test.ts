import { afterEach, describe, expect, it, vi } from 'vitest';

import {
  containerOfSpec,
  create,
  Deployments,
  isRunnable,
  NAMESPACE_LABEL,
  Release_Step,
  ServiceSpecSchema,
  TaskState,
  taskState,
  UpdateConfig_UpdateOrder,
  type Task,
} from '../../../src/api/index.js';
import { DAY_MS, NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { deploymentRow } from '../../../src/dashboard/deployments.js';
import { MAINTENANCE_STATUS } from '../../../src/features/proxy/model/url-checks.js';
import {
  deploymentsOf,
  releasingDeployment,
  revisionsOf,
  UPDATE_RELEASES,
} from '../../../src/features/stacks/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../../../src/specs/abilities.js';
import { uptimeMs } from '../../../src/specs/replicas.js';
import { by } from '../../../src/store/index.js';
import { imageOf, operated } from '../harness/operated-swarm.js';
import { SimulatedTraefik, type Answer } from './simulated-traefik.js';

const { START, TRIAL, ROLLOUT, WATCH, DOUBT, WITHDRAWN, OVER } = Release_Step;
const { START_FIRST, STOP_FIRST } = UpdateConfig_UpdateOrder;

const TICK_MS = 100;
const GOOD: Answer = { status: 200 };
const ERROR: Answer = { status: 500 };
const MISSING: Answer = { status: 404 };
const COUNTS = /\d+ of \d+ requests failed in the new version, \d+ of \d+ in the old/;
const PAUSES = { 'com.swarmkit.stack.on-failure': 'pause' };

afterEach(() => void vi.restoreAllMocks());

interface Shop {
  readonly replicas?: number;
  readonly managers?: number;
  readonly rate?: number;
  readonly hasMigration?: boolean;
  readonly migration?: string;
  readonly web?: string;
  readonly database?: string;
  readonly order?: UpdateConfig_UpdateOrder;
  readonly labels?: Readonly<Record<string, string>>;
  /** More of the web service's container. */
  readonly container?: object;
}

function itemsOf(image: string, shop: Shop) {
  const { replicas = 1, order = START_FIRST, labels, hasMigration, database = 'redis' } = shop;
  const item = (name: string, container: object, count: number, own = {}, update = {}) => {
    const spec = create(ServiceSpecSchema, {
      annotations: { name, labels: { [NAMESPACE_LABEL]: 'shop', ...own } },
      mode: { case: 'replicated', value: { replicas: BigInt(count) } },
      task: { runtime: { case: 'container', value: container } },
      update: { parallelism: 1n, ...update },
      rollback: { parallelism: 1n, ...update },
    });
    return { object: { case: 'service', value: spec } } as const;
  };
  const migration = create(ServiceSpecSchema, {
    annotations: { name: 'shop_migrate', labels: { [NAMESPACE_LABEL]: 'shop' } },
    mode: { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 1n } },
    task: { runtime: { case: 'container', value: { image: shop.migration ?? image } } },
  });
  const after = hasMigration && { 'com.swarmkit.after': 'migrate' };
  return [
    ...(hasMigration ? [{ object: { case: 'service', value: migration } } as const] : []),
    item('shop_db', { image: database }, 1),
    item(
      shop.web ?? 'shop_web',
      { image, ...shop.container },
      replicas,
      { 'com.swarmkit.host': 'shop.test', ...after, ...labels },
      { order },
    ),
    item('shop_worker', { image }, 1),
  ];
}

/** A shop that has served `web:1` for a minute. Clients send requests whenever time passes. */
async function begin(shop: Shop = {}) {
  const { managers = 1, rate = 10 } = shop;
  const random = new SeededRandom(1);
  const seen = { isOpen: false, failed: 0, started: [] as string[] };
  const app = {
    ofNew: (_task: Task, _isCheck: boolean): Answer => GOOD,
    ofOld: (): Answer => GOOD,
    script: (_task: Task): SimScript => ({}),
  };
  const script = (task: Task): SimScript => ({
    startMs: 1_000,
    shutdownMs: 1_000,
    ...(task.jobIteration && { runMs: 1_000 }),
    logs: ['TypeError in cart.js'],
    onStart: () => seen.started.push(`${task.serviceAnnotations?.name} ${imageOf(task.spec)}`),
    ...app.script(task),
  });
  const cluster = new SimCluster({ seed: 1, script });
  const traefik = new SimulatedTraefik(cluster);
  traefik.application = (task, isCheck) => (imageOf(task.spec) === 'web:1' ? app.ofOld() : app.ofNew(task, isCheck));
  for (let at = 0; at < managers; at++) {
    const machine = at === 0 ? cluster.addManager() : cluster.addPeerManager();
    Object.assign(machine.executor.description.engine ?? {}, { labels: abilityLabels([CONTAINERS_ABILITY]) });
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
  }
  const socket = () => cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  const shell = Object.assign(new TestWorld(), { clock: cluster.clock });
  const until = async (isDone: () => boolean, limitMs = 1_200_000): Promise<void> => {
    for (let leftMs = limitMs; !isDone(); leftMs -= TICK_MS) {
      expect(leftMs).toBeGreaterThan(0);
      const count = seen.isOpen ? Math.floor((rate * TICK_MS) / 1_000 + random.float()) : 0;
      for (let sent = 0; sent < count; sent++) if (traefik.request('shop.test').status >= 500) seen.failed++;
      await cluster.step(TICK_MS);
    }
  };
  const pass = (ms: number): Promise<void> => {
    const endMs = cluster.clock.monotonicMs() + ms;
    return until(() => cluster.clock.monotonicMs() >= endMs);
  };
  const settled = async <T>(work: Promise<T>): Promise<T> => {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => (isSettled = true));
    await until(() => isSettled);
    return work;
  };
  const run = (command: string) => settled(Object.assign(shell, { channel: socket() }).run(command));
  const submit = (image: string, changes: Shop = {}) => {
    const order = { id: `order${cluster.store.version}`, account: 'ci' };
    const items = itemsOf(image, { ...shop, ...changes });
    const requests = ReadableStream.from([{ stack: 'shop', order, declared: { items, prune: true } }]);
    return settled(createClient(Deployments, socket()).deployStack(requests, { signal: NEVER }));
  };
  const deploy = (image: string, changes?: Shop) => submit(image, changes).then(() => run('stack follow shop'));
  const tasksOf = (name: string): readonly Task[] =>
    cluster
      .view((tx) => tx.find('task', by.service(tx.find('service', by.name(name))[0]?.id ?? '')))
      .filter(isRunnable);
  const images = (name = 'shop_web'): string =>
    tasksOf(name)
      .map(({ spec }) => imageOf(spec))
      .sort()
      .join(' ');
  const record = () => cluster.view((tx) => releasingDeployment(deploymentsOf(tx, 'shop')));
  const release = () => record()?.services.find(({ name }) => name === 'shop_web')?.release;
  const reach = (step: Release_Step) => until(() => release()?.step === step);
  const findings = async () =>
    (await operated(cluster).findings(cluster.manager)).filter(({ code }) =>
      /^(deployment|stack|release|replica|update)-|^site-errors/.test(code),
    );
  const revisions = () => cluster.view((tx) => revisionsOf(tx, 'shop')).map(({ state }) => state);
  const failsAThird = (): Answer => (random.float() < 1 / 3 ? ERROR : GOOD);
  const kill = (task: Task | undefined): void => {
    for (const { executor } of cluster.machines.values()) executor.lose(task?.id ?? '');
  };
  const killLeader = async (): Promise<void> => {
    const { manager } = cluster;
    cluster.crash(manager, 'process');
    await until(() => cluster.leader !== undefined);
    cluster.start(manager);
  };
  await run('proxy enable --acme-directory none');
  await deploy('web:1');
  seen.isOpen = true;
  await pass(60_000);
  seen.started.length = 0;
  const looks = { tasksOf, images, record, release, findings, revisions };
  const faults = { failsAThird, kill, killLeader };
  return { ...looks, ...faults, cluster, traefik, app, seen, until, pass, reach, run, submit, deploy };
}

const times = (count: number, image: string): string => Array.from({ length: count }, () => image).join(' ');

describe.each([1, 3])('with %d replicas', (replicas) => {
  it('a release that fails a third of the requests is undone, with the same counts everywhere', async () => {
    const { app, seen, deploy, run, images, record, findings, revisions, failsAThird } = await begin({
      replicas,
      rate: 30,
    });
    app.ofNew = failsAThird;
    const { code, err } = await deploy('web:2');
    const [counts = 'no counts'] = COUNTS.exec(err) ?? [];
    expect(err).toMatch(/web: \d+ of \d+ requests failed[^]*TypeError in cart.js[^]*shop is back on revision 1/);
    expect([code, images(), images('shop_worker')]).toEqual([1, times(replicas, 'web:1'), 'web:1']);
    expect(seen.started).toEqual(['shop_web web:2']);
    expect(seen.failed).toBeLessThan(30);
    expect(revisions().slice(0, 2)).toEqual(['good', 'failed']);
    expect((await run('stack history shop')).err).toContain(`revision 2, shop_web: ${counts}`);
    expect(await findings()).toMatchObject([{ code: 'stack-went-back', why: expect.stringContaining(counts) }]);
    const deployment = record();
    expect(deployment && deploymentRow(deployment).services).toContainEqual(
      expect.objectContaining({ reason: counts }),
    );
  });

  it('a sound release fails no request, and its watch ends', async () => {
    const { seen, deploy, images, reach, release, revisions } = await begin({ replicas, rate: 2 });
    const { code, err } = await deploy('web:2');
    expect([code, images(), images('shop_worker')]).toEqual([0, times(replicas, 'web:2'), 'web:2']);
    expect(err).toMatch(/web: not judged: \d+ requests?; watched until .*\d\d:\d\d/);
    await reach(OVER);
    expect(release()).toMatchObject({ doubts: [], newVersion: { errors: 0 } });
    expect([seen.failed, revisions()]).toEqual([0, ['good', 'good']]);
  });

  it.each([500, 404])('a release whose URL answers %d gets no request', async (status) => {
    const { app, seen, deploy, images } = await begin({ replicas });
    app.ofNew = () => ({ status });
    const { err } = await deploy('web:2');
    expect(err).toContain(`shop.test answers ${status} in the new version, but works in the old`);
    expect(err).toMatch(/com.swarmkit.host.check [^]*back on revision 1/);
    expect([seen.failed, images()]).toEqual([0, times(replicas, 'web:1')]);
  });

  it.each([
    ['fail', (failsAThird: () => Answer) => failsAThird, COUNTS],
    ['are slow', () => () => ({ status: 200, seconds: 3 }), /requests took over 1 s in the new version, 0 of/],
  ])('a release is undone if its requests %s after the command has returned', async (_how, answers, why) => {
    const { app, seen, deploy, images, until, pass, findings, revisions, failsAThird } = await begin({ replicas });
    expect(await deploy('web:2')).toMatchObject({ code: 0 });
    await pass(120_000);
    app.ofNew = answers(failsAThird);
    await until(() => images() === times(replicas, 'web:1'), 120_000);
    await pass(60_000);
    expect([images('shop_worker'), revisions()]).toEqual(['web:1', ['good', 'failed', 'good']]);
    expect(await findings()).toMatchObject([{ code: 'stack-went-back', why: expect.stringMatching(why) }]);
    expect(seen.failed).toBeLessThan(150);
  });

  it.each([START, TRIAL, WATCH])('an outage of both versions from step %d undoes nothing', async (step) => {
    const { app, submit, images, reach, pass, release, findings } = await begin({ replicas });
    await submit('web:2');
    await reach(step);
    Object.assign(app, { ofNew: () => ERROR, ofOld: () => ERROR });
    await pass(200_000);
    Object.assign(app, { ofNew: () => GOOD, ofOld: () => GOOD });
    await pass(120_000);
    expect([images(), release()?.step, await findings()]).toEqual([times(replicas, 'web:2'), WATCH, []]);
  });
});

it('compares nothing without traffic, and keeps the old task at most 3 s longer with it', async () => {
  const durationAt = async (rate: number): Promise<number> => {
    const { cluster, submit, until, images, release } = await begin({ rate });
    const startMs = cluster.clock.monotonicMs();
    await submit('web:2');
    await until(() => images() === 'web:2');
    expect(release()?.isCompared).toBe(rate > 0);
    return cluster.clock.monotonicMs() - startMs;
  };
  const quietMs = await durationAt(0);
  expect((await durationAt(10)) - quietMs).toBeLessThanOrEqual(3_000);
});

it('does not wait for requests that have stopped', async () => {
  const { cluster, seen, submit, reach } = await begin();
  await submit('web:2');
  seen.isOpen = false;
  await reach(TRIAL);
  const startMs = cluster.clock.monotonicMs();
  await reach(WATCH);
  expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(3_000);
});

it('fails no request for a new version that needs time after it listens', async () => {
  const { cluster, app, seen, deploy, images } = await begin({ replicas: 3 });
  app.ofNew = (task) => (uptimeMs(task, cluster.clock.nowMs()) < 20_000 ? { status: 503 } : GOOD);
  expect(await deploy('web:2')).toMatchObject({ code: 0 });
  expect([seen.failed, images()]).toEqual([0, times(3, 'web:2')]);
});

it('does not return to a version that fails requests since the migration', async () => {
  const { app, deploy, images, failsAThird } = await begin({ rate: 100, hasMigration: true });
  let count = 0;
  app.ofOld = () => (++count % 15 === 0 ? ERROR : GOOD);
  app.ofNew = (_task, isCheck) => (isCheck || failsAThird() === ERROR ? GOOD : ERROR);
  expect((await deploy('web:2')).err).toMatch(/not rolled back: the old version of web has failed \d+ of \d+ requests/);
  expect(images()).toBe('web:1 web:2');
});

it('compares replicas that stop first', async () => {
  const { app, seen, deploy, images, failsAThird } = await begin({ replicas: 3, rate: 30, order: STOP_FIRST });
  app.ofNew = failsAThird;
  expect((await deploy('web:2')).err).toMatch(COUNTS);
  expect([images(), seen.started]).toEqual([times(3, 'web:1'), ['shop_web web:2', 'shop_web web:1']]);
});

it.each([START_FIRST, STOP_FIRST])('holds a sticky release at two new tasks, in the order %d', async (order) => {
  const labels = { 'com.swarmkit.host.sticky': 'true' };
  const { app, seen, deploy, images, failsAThird } = await begin({ replicas: 4, rate: 30, labels, order });
  app.ofNew = (_task, isCheck) => (isCheck ? GOOD : failsAThird());
  expect((await deploy('web:2')).err).toMatch(COUNTS);
  expect(images()).toBe(times(4, 'web:1'));
  expect(seen.started.filter((one) => one.endsWith('web:2'))).toEqual(['shop_web web:2', 'shop_web web:2']);
});

describe('if the checks of a new task get lost', () => {
  const LOST: Answer = { status: 0 };

  it('it gets no request while those of an old task pass', async () => {
    const { app, seen, deploy, images } = await begin();
    app.ofNew = (_task, isCheck) => (isCheck ? LOST : { status: 504 });
    const { err } = await deploy('web:2');
    expect([seen.failed, images()]).toEqual([0, 'web:1']);
    expect(err).toContain('does not answer within 10 s in the new version');
  });

  it('it is released if those of an old task get lost too', async () => {
    const { app, deploy, images } = await begin();
    Object.assign(app, { ofNew: () => LOST, ofOld: () => LOST });
    expect([(await deploy('web:2')).code, images()]).toEqual([0, 'web:2']);
  });
});

it('releases a service whose front page is missing in both versions', async () => {
  const { app, deploy, images, release } = await begin();
  Object.assign(app, { ofNew: () => ({ status: 404 }), ofOld: () => ({ status: 404 }) });
  expect(await deploy('web:2')).toMatchObject({ code: 0 });
  expect([images(), release()?.haveBothFailed]).toEqual(['web:2', false]);
});

it('gives a domain back to the service that a broken one with another name has replaced', async () => {
  const { app, deploy, images } = await begin();
  app.ofNew = () => ERROR;
  expect((await deploy('web:2', { web: 'shop_www' })).err).toContain('shop is back on revision 1');
  expect([images(), images('shop_www'), images('shop_worker')]).toEqual(['web:1', '', 'web:1']);
});

describe('another port in the label', () => {
  const update = 'service update shop_web --label com.swarmkit.host=shop.test:8008';

  it('is refused for the tasks that serve the site, until the outage is named', async () => {
    const { run } = await begin();
    const { code, err } = await run(update);
    expect([code, err]).toEqual([1, expect.stringMatching(/shop.test[^]*from port 80 to 8008/)]);
    expect(await run(`${update} ${/--lose \S+/.exec(err)?.[0]}`)).toMatchObject({ code: 0 });
  });

  it('is accepted with a new version', async () => {
    const { run } = await begin();
    expect(await run(`${update} --image web:2`)).toMatchObject({ code: 0 });
  });

  it('is accepted for a site that fails', async () => {
    const { app, run, pass } = await begin();
    app.ofOld = () => ({ status: 502 });
    await pass(30_000);
    expect(await run(`${update} --detach`)).toMatchObject({ code: 0 });
  });
});

describe('another domain in the label', () => {
  const update = (hosts: string): string =>
    `service update shop_web --detach --label com.swarmkit.host.https=false --label com.swarmkit.host=${hosts}`;

  it('is refused in place of one that works, until the loss is named', async () => {
    const { run, submit } = await begin();
    const remedy =
      /the domain shop.test[^]*list both in com.swarmkit.host \(shop.test:80,shpo.test:80\)[^]*--lose shop.test@/;
    await expect(submit('web:2', { labels: { 'com.swarmkit.host': 'shpo.test' } })).rejects.toThrow(remedy);
    const { code, err } = await run(update('shpo.test'));
    expect([code, err]).toEqual([1, expect.stringMatching(remedy)]);
    expect(await run(`${update('shpo.test')} ${/--lose \S+/.exec(err)?.[0]}`)).toMatchObject({ code: 0 });
  });

  it.each([
    ['one of two', 'shop.test,www.shop.test'],
    ['one that is never checked', 'shop.test,*.shop.test'],
    ['a redirected one', 'shop.test --label com.swarmkit.host.redirect=www.shop.test'],
  ])('is refused if it drops %s', async (_what, hosts) => {
    const { run, pass } = await begin();
    expect(await run(update(hosts))).toMatchObject({ code: 0 });
    await pass(10_000);
    expect(await run(update('shop.test --label com.swarmkit.host.redirect='))).toMatchObject({
      code: 1,
      err: expect.stringMatching(/removes the domain \S+shop.test[^]*--lose/),
    });
  });

  it.each([
    ['a redirect', 'shop.test', 'store.test --label com.swarmkit.host.redirect=shop.test'],
    ['a wildcard', 'shop.test,a.shop.test', 'shop.test,*.shop.test'],
    ['a shorter path', 'shop.test,api.test/v1/cart', 'shop.test,api.test/v1'],
  ])('is accepted if %s still serves the old one', async (_what, before, after) => {
    const { run, pass } = await begin();
    await run(update(before));
    await pass(10_000);
    expect(await run(update(after))).toMatchObject({ code: 0 });
  });

  it('is accepted in place of one that has never worked', async () => {
    const { app, run, pass } = await begin({ rate: 0 });
    app.ofOld = () => ERROR;
    await run(update('shop.test,shpo.test'));
    await pass(10_000);
    expect(await run(update('shop.test'))).toMatchObject({ code: 0 });
  });
});

describe.each<[string, Shop]>([
  ['stops first', { order: STOP_FIRST }],
  ['has no visitors', { rate: 0 }],
  ['is sticky', { labels: { 'com.swarmkit.host.sticky': 'true' } }],
])('one replica that %s', (_what, shop) => {
  it('goes back if its page is missing in the new version, also at a second try', async () => {
    const { app, deploy, images, revisions } = await begin(shop);
    app.ofNew = () => MISSING;
    for (let tries = 0; tries < 2; tries++) {
      const { code, err } = await deploy('web:2');
      expect([code, images()]).toEqual([1, 'web:1']);
      expect(err).toMatch(
        /shop.test answers 404, but it worked before[^]*com.swarmkit.host.check [^]*back on revision/,
      );
    }
    expect(revisions()[1]).toBe('failed');
  });

  it.each([
    ['it', 'web:2'],
    ['another service', 'web:1'],
  ])('is not blamed for a page that has gone unnoticed before %s is deployed', async (_which, image) => {
    const { app, deploy } = await begin(shop);
    Object.assign(app, { ofNew: () => MISSING, ofOld: () => MISSING });
    expect(await deploy(image, { database: 'redis:2' })).toMatchObject({ code: 0 });
  });
});

describe('a missing page that is not compared', () => {
  it('stays failed with failure_action: pause', async () => {
    const { app, deploy, pass, revisions } = await begin({ order: STOP_FIRST, labels: PAUSES });
    app.ofNew = () => MISSING;
    expect(await deploy('web:2')).toMatchObject({ code: 1 });
    await pass(60_000);
    expect(revisions()).toEqual(['good', 'failed']);
    expect(await deploy('web:2')).toMatchObject({ code: 1 });
  });

  it('goes back if the new task answers before the leader hears that it runs', async () => {
    const { app, traefik, deploy, images } = await begin({ order: STOP_FIRST });
    app.script = () => ({ startMs: 10_000 });
    traefik.checkDelayMs = 5_000;
    traefik.isReached = (task) => [TaskState.STARTING, TaskState.RUNNING].includes(taskState(task));
    app.ofNew = () => MISSING;
    expect([(await deploy('web:2')).code, images()]).toEqual([1, 'web:1']);
  });

  it('may go if it is no longer checked', async () => {
    const { app, deploy } = await begin({ order: STOP_FIRST });
    app.ofNew = () => MISSING;
    expect(await deploy('web:2', { labels: { 'com.swarmkit.host.check': 'false' } })).toMatchObject({ code: 0 });
  });

  it('fails neither a rollback to a version without it, nor the next release', async () => {
    const { app, deploy, run, pass, images } = await begin({ order: STOP_FIRST });
    expect(await deploy('web:2')).toMatchObject({ code: 0 });
    app.ofOld = () => MISSING;
    expect(await run('stack rollback shop --yes')).toMatchObject({ code: 0 });
    await pass(10_000);
    app.ofNew = () => MISSING;
    expect([(await deploy('web:3')).code, images()]).toEqual([0, 'web:3']);
  });
});

describe('a new task that stops the old one first, and is not healthy in the time that its check allows', () => {
  const ALLOWED_MS = 15_000;
  const container = (...env: string[]) => ({ env, labels: { 'com.swarmkit.first-start': 'patient' } });
  const envOf = ({ spec }: Task): string => containerOfSpec(spec)?.env.join() ?? '';

  async function stoppingFirst(healthyMsOf: (task: Task) => number) {
    const world = await begin({ order: STOP_FIRST, container: container(), rate: 1 });
    world.app.script = (task) =>
      task.serviceAnnotations?.name === 'shop_web'
        ? { firstStart: { healthyMs: healthyMsOf(task), allowedMs: ALLOWED_MS } }
        : {};
    return world;
  }

  it('goes back within a minute if only settings have changed', async () => {
    const { deploy, seen, tasksOf } = await stoppingFirst((task) => (envOf(task) === '' ? 1_000 : DAY_MS));
    const { err } = await deploy('web:1', { container: container('DB_HOST=bd') });
    expect(err).toMatch(/has never been healthy[^]*back on revision 1/);
    expect(tasksOf('shop_web').map(envOf)).toEqual(['']);
    expect(seen.failed).toBeLessThan(60);
  });

  it('may be as slow as the last one', async () => {
    const { deploy } = await stoppingFirst(() => 200_000);
    expect(await deploy('web:2')).toMatchObject({ code: 0 });
    expect(await deploy('web:2', { container: container('MODE=fast') })).toMatchObject({ code: 0 });
  });

  it.each<[string, string, Shop]>([
    ['a new image', 'web:2', {}],
    ['another command', 'web:1', { container: { ...container(), args: ['migrate-and-serve'] } }],
    ['a variable that asks for that', 'web:1', { container: container('RUN_MIGRATIONS=1') }],
    ['a new image of its database', 'web:1', { container: container('MODE=fast'), database: 'redis:2' }],
  ])('may migrate for minutes with %s', async (_what, image, changes) => {
    const { deploy } = await stoppingFirst(() => 500_000);
    expect(await deploy(image, changes)).toMatchObject({ code: 0 });
  });
});

it.each([
  ['fail', { status: 504 }],
  ['get lost', { status: 0 }],
])('calls a version good only after its watch, if the checks of both versions %s', async (_how, overloaded) => {
  const { cluster, app, submit, reach, pass, revisions } = await begin({ rate: 2 });
  Object.assign(app, { ofNew: () => overloaded, ofOld: () => overloaded });
  await submit('web:2');
  await reach(WATCH);
  // Lost checks are skipped after 30 s, whereas failing ones would fail the deployment in the end.
  await pass(overloaded.status === 0 ? 45_000 : 0);
  Object.assign(app, { ofNew: () => GOOD, ofOld: () => GOOD });
  await pass(90_000);
  expect(revisions()).toEqual(['good', 'new']);
  expect(cluster.view((tx) => revisionsOf(tx, 'shop')).at(-1)?.hasRun).toBe(true);
  await reach(OVER);
  await pass(10_000);
  expect(revisions()).toEqual(['good', 'good']);
});

it('records no revision for a rollback that changes nothing', async () => {
  const { app, deploy, run, revisions } = await begin();
  app.ofNew = () => ERROR;
  await deploy('web:2');
  for (const flags of ['', ' --to 1', ' --to 3'])
    expect(await run(`stack rollback shop --yes${flags}`)).toMatchObject({ code: 0 });
  expect(revisions()).toHaveLength(3);
});

it('does not count maintenance pages', async () => {
  const { app, deploy, images, pass, release } = await begin();
  app.ofNew = () => ({ status: MAINTENANCE_STATUS });
  expect(await deploy('web:2')).toMatchObject({ code: 0 });
  await pass(120_000);
  expect([images(), release()?.doubts]).toEqual(['web:2', []]);
});

it.each([
  ['scaling', ['service scale shop_web=2'], 2],
  ['a restart', ['service restart shop_web'], 1],
  ['a restart of the stack', ['stack restart shop --yes'], 1],
  ['a deployment that changes nothing', ['deploy'], 1],
  ['both', ['service scale shop_web=2', 'deploy'], 2],
  ['several of them', ['deploy', 'service scale shop_web=2', 'deploy'], 2],
])('goes on watching after %s', async (_what, commands, replicas) => {
  const { app, deploy, run, images, pass, failsAThird } = await begin();
  await deploy('web:2');
  for (const command of commands) await (command === 'deploy' ? deploy('web:2') : run(command));
  await pass(60_000);
  app.ofNew = failsAThird;
  await pass(120_000);
  expect([images(), images('shop_worker')]).toEqual([times(replicas, 'web:1'), 'web:1']);
});

it('starts no old task for a service that is stopped during its watch', async () => {
  const { deploy, run, pass, release, seen, findings } = await begin();
  await deploy('web:2');
  await run('stack stop shop --yes');
  await pass(120_000);
  expect([release()?.doubts, await findings()]).toEqual([[], []]);
  expect(seen.started).not.toContain('shop_web web:1');
});

describe('a deployment of other services during the watch', () => {
  it.each([
    ['one', [{ database: 'redis:2' }]],
    ['several', [{ database: 'redis:3' }, { database: 'redis:2' }, { database: 'redis:2' }]],
    ['one that is undone', [{ database: 'redis:2' }, { database: 'crash' }]],
  ])('does not end it, and stays when the release is undone: %s', async (_what, changes) => {
    const { app, deploy, images, pass, revisions, findings, failsAThird } = await begin({ hasMigration: true });
    app.script = ({ spec }) => (imageOf(spec) === 'crash' ? { runMs: 100, exitCode: 1 } : {});
    await deploy('web:2');
    for (const change of changes) await pass(40_000).then(() => deploy('web:2', change));
    await pass(40_000);
    app.ofNew = failsAThird;
    await pass(180_000);
    expect([images(), images('shop_worker'), images('shop_db')]).toEqual(['web:1', 'web:1', 'redis:2']);
    expect(new Set(revisions().slice(1, -1))).toEqual(new Set(['failed']));
    expect(await findings()).toMatchObject([{ code: 'stack-went-back', why: expect.stringMatching(COUNTS) }]);
  });

  it('starts no old task on the schema of a further migration', async () => {
    const { app, seen, deploy, pass, findings, failsAThird } = await begin({ hasMigration: true });
    await deploy('web:2');
    await deploy('web:2', { migration: 'migrate:3' });
    app.ofNew = (_task, isCheck) => (isCheck ? GOOD : failsAThird());
    await pass(180_000);
    expect(seen.started).not.toContain('shop_web web:1');
    expect(await findings()).toMatchObject([{ code: 'site-errors' }]);
  });
});

describe('a bad version that is replaced during its watch', () => {
  async function doubted() {
    const world = await begin({ rate: 3 });
    await world.deploy('web:2');
    await world.pass(60_000);
    world.app.ofNew = (_task, isCheck) => (isCheck ? GOOD : world.failsAThird());
    await world.reach(DOUBT);
    return world;
  }

  it('is not good, and no way back', async () => {
    const { app, deploy, run, images, revisions, pass } = await doubted();
    app.ofNew = () => GOOD;
    expect(await deploy('web:3')).toMatchObject({ code: 0 });
    await pass(60_000);
    expect(revisions()).toEqual(['good', 'new', 'good']);
    await run('stack rollback shop --yes');
    expect(images()).toBe('web:1');
  });

  it('is not what its successor is measured by', async () => {
    const { submit, images, pass, release } = await doubted();
    await submit('web:3');
    expect(release()?.usual?.errorShare).toBe(0);
    await pass(240_000);
    expect([images(), images('shop_worker')]).toEqual(['web:1', 'web:1']);
  });
});

describe('a version to which the swarm goes back during its watch', () => {
  /** Deploys web:2 and a version that fails. Afterwards, the requests of web:2 get this answer. */
  async function restored(failing: string, answer: Answer, shop?: Shop) {
    const world = await begin(shop);
    const { app, seen, deploy, images, until, pass } = world;
    app.script = ({ spec, jobIteration }) =>
      imageOf(spec) === 'web:crash' && jobIteration === undefined ? { runMs: 100, exitCode: 1 } : {};
    app.ofNew = ({ spec }) => (imageOf(spec) === 'web:error' ? ERROR : GOOD);
    expect(await deploy('web:2')).toMatchObject({ code: 0 });
    expect(await deploy(failing)).toMatchObject({ code: 1 });
    await until(() => images() === 'web:2');
    await pass(20_000);
    seen.started.length = 0;
    app.ofNew = () => answer;
    await pass(180_000);
    return world;
  }

  it.each(['web:crash', 'web:error'])('is undone too if it fails after %s', async (failing) => {
    const { images, findings } = await restored(failing, ERROR);
    expect([images(), images('shop_worker')]).toEqual(['web:1', 'web:1']);
    expect(await findings()).toMatchObject([{ code: 'stack-went-back', why: expect.stringMatching(COUNTS) }]);
  });

  it('stays if it is sound', async () => {
    const { images, reach, revisions } = await restored('web:error', GOOD);
    await reach(OVER);
    expect([images(), revisions().at(-1)]).toEqual(['web:2', 'good']);
  });

  it('gets no older task beside it on the schema of a further migration', async () => {
    const { seen } = await restored('web:error', ERROR, { hasMigration: true });
    expect(seen.started).not.toContain('shop_web web:1');
  });
});

it('measures no release by the slow answers of one that was undone, although a revert came in between', async () => {
  const { app, deploy, images, until, pass } = await begin();
  app.ofNew = () => ({ status: 200, seconds: 3 });
  for (const image of ['web:2', 'web:3']) {
    expect(await deploy(image)).toMatchObject({ code: 0 });
    await until(() => images() === 'web:1', 240_000);
    await pass(60_000);
    expect(await deploy('web:1')).toMatchObject({ code: 0 });
  }
});

it('calls a version good again when its doubt has ended', async () => {
  const { app, deploy, pass, reach, revisions, failsAThird } = await begin();
  await deploy('web:2');
  await pass(60_000);
  app.ofNew = failsAThird;
  await reach(DOUBT);
  app.ofNew = () => GOOD;
  await pass(1_000);
  expect(revisions()).toEqual(['good', 'new']);
  await reach(WATCH);
  await pass(10_000);
  expect(revisions()).toEqual(['good', 'good']);
});

describe("with Docker's defaults", () => {
  it('a bad update stays, is reported until its errors end, and is not good meanwhile', async () => {
    const world = await begin({ managers: 3 });
    const { app, run, pass, images, findings, revisions, failsAThird } = world;
    app.ofNew = (_task, isCheck) => (isCheck ? GOOD : failsAThird());
    expect(await run('service update shop_web --image web:2')).toMatchObject({ code: 0 });
    await pass(120_000);
    const reported = [{ code: 'site-errors', why: expect.stringContaining('after the deployment of shop') }];
    expect(await findings()).toMatchObject(reported);
    expect([images(), revisions()]).toEqual(['web:2', ['good', 'new']]);
    await world.killLeader();
    for (let look = 0; look < 8; look++) {
      await pass(20_000);
      expect(await findings()).toMatchObject(reported);
    }
    app.ofNew = () => GOOD;
    await pass(60_000);
    expect([await findings(), revisions()]).toEqual([[], ['good', 'good']]);
  });

  it('errors that begin long after an update are reported, and leave its revision good', async () => {
    const { app, run, pass, findings, revisions, failsAThird } = await begin({ rate: 1 });
    await run('service update shop_web --image web:2');
    await pass(1_000_000);
    app.ofNew = (_task, isCheck) => (isCheck ? GOOD : failsAThird());
    await pass(180_000);
    expect(await findings()).toMatchObject([{ code: 'site-errors' }]);
    expect(revisions()).toEqual(['good', 'good']);
  });
});

describe.each([1, 3])('a single update with failure_action: rollback and %d replicas', (replicas) => {
  const update = (image: string): string => `service update shop_web --image ${image} --update-on-failure rollback`;

  it('is compared, and goes back to its previous spec', async () => {
    const { app, seen, run, pass, images, findings, failsAThird } = await begin({ replicas, rate: 30 });
    app.ofNew = failsAThird;
    expect(await run(update('web:2'))).toMatchObject({ code: 1, err: expect.stringMatching(COUNTS) });
    await pass(60_000);
    expect([images(), seen.started]).toEqual([times(replicas, 'web:1'), ['shop_web web:2']]);
    expect(seen.failed).toBeLessThan(30);
    expect(await findings()).toMatchObject([{ code: 'update-rolled-back', why: expect.stringMatching(COUNTS) }]);
    app.ofNew = () => GOOD;
    expect(await run(update('web:2'))).toMatchObject({ code: 0 });
    expect(images()).toBe(times(replicas, 'web:2'));
  });

  it('is watched by the next leader too', async () => {
    const world = await begin({ replicas, managers: 3 });
    const { app, run, pass, images, revisions, failsAThird } = world;
    expect(await run(update('web:2'))).toMatchObject({ code: 0 });
    await pass(60_000);
    await world.killLeader();
    app.ofNew = failsAThird;
    await pass(180_000);
    expect([images(), revisions()]).toEqual([times(replicas, 'web:1'), ['good', 'failed', 'good']]);
  });

  it.each([
    ['service restart shop_web', 0],
    ['service update shop_web --force', 0],
    ['stack restart shop --yes', 0],
    [`service scale shop_web=${replicas + 1}`, 1],
  ])('is still watched after %s', async (command, added) => {
    const { app, run, pass, images, failsAThird } = await begin({ replicas });
    await run(update('web:2'));
    await pass(60_000);
    expect(await run(command)).toMatchObject({ code: 0 });
    await pass(60_000);
    app.ofNew = failsAThird;
    await pass(180_000);
    expect(images()).toBe(times(replicas + added, 'web:1'));
  });

  it('is no longer undone by the rollback of a restart once its watch is over', async () => {
    const { run, pass, images } = await begin({ replicas, rate: 1 });
    await run(update('web:2'));
    await pass(1_000_000);
    for (const command of ['restart', 'rollback']) await run(`service ${command} shop_web`);
    expect(images()).toBe(times(replicas, 'web:2'));
  });

  it('survives an outage of both versions, and leaves no record', async () => {
    const { cluster, app, run, pass, images } = await begin({ replicas, rate: 2 });
    const records = () => cluster.view((tx) => UPDATE_RELEASES.all(tx)).length;
    await run(update('web:2'));
    Object.assign(app, { ofNew: () => ERROR, ofOld: () => ERROR });
    await pass(100_000);
    expect(records()).toBe(1);
    Object.assign(app, { ofNew: () => GOOD, ofOld: () => GOOD });
    await pass(900_000);
    expect([images(), records()]).toEqual([times(replicas, 'web:2'), 0]);
  });
});

it('keeps comparing a service without a stack whose update is repeated', async () => {
  const { app, seen, run, pass, images, failsAThird } = await begin({ replicas: 3, rate: 30 });
  await run(`service update shop_web --label-rm ${NAMESPACE_LABEL} --update-on-failure rollback`);
  await pass(30_000);
  app.ofNew = (_task, isCheck) => (isCheck ? GOOD : failsAThird());
  for (let count = 0; count < 3; count++) {
    await run('service update shop_web --image web:2 --detach');
    await pass(2_000);
  }
  await pass(60_000);
  expect([images(), seen.started]).toEqual([times(3, 'web:1'), ['shop_web web:2']]);
});

it.each([
  ['has a volume', ['--volume files:/files']],
  ['has got another setting since', ['', '--label team=shop']],
])('only reports the later errors of a single update if its service %s', async (_what, [first = '', ...later]) => {
  const { app, run, pass, images, findings, failsAThird } = await begin({ replicas: 3, rate: 3 });
  await run(`service update shop_web --image web:2 --update-on-failure rollback ${first}`.trim());
  await pass(30_000);
  for (const flags of later) await run(`service update shop_web ${flags}`);
  app.ofNew = (_task, isCheck) => (isCheck ? GOOD : failsAThird());
  await pass(180_000);
  expect(images()).not.toContain('web:1');
  expect(await findings()).toMatchObject([{ code: 'site-errors' }]);
});

describe('with failure_action: pause', () => {
  it('a bad release stops, gets no requests, and alerts', async () => {
    const { app, seen, deploy, images, pass, findings, failsAThird } = await begin({ rate: 30, labels: PAUSES });
    app.ofNew = failsAThird;
    expect(await deploy('web:2')).toMatchObject({
      code: 1,
      err: expect.stringContaining('stack rollback shop --to 1'),
    });
    await pass(2_000);
    const { failed } = seen;
    await pass(60_000);
    expect([seen.failed, images(), images('shop_worker')]).toEqual([failed, 'web:1 web:2', 'web:1']);
    expect(await findings()).toMatchObject([{ why: expect.stringMatching(COUNTS) }]);
    expect(await deploy('web:2')).toMatchObject({ code: 1 });
    app.ofNew = () => GOOD;
    expect(await deploy('web:3')).toMatchObject({ code: 0 });
    expect([images(), images('shop_worker'), await findings()]).toEqual(['web:3', 'web:3', []]);
  });

  it('a version that has failed is rolled out by force', async () => {
    const { app, deploy, run, pass, images, failsAThird } = await begin({ rate: 30, labels: PAUSES });
    app.ofNew = failsAThird;
    await deploy('web:2');
    expect(await run('service update shop_web --force')).toMatchObject({ code: 0 });
    await pass(30_000);
    expect([images(), images('shop_worker')]).toEqual(['web:2', 'web:2']);
  });

  it('later errors start no old task and blame no replica, but alert until they end', async () => {
    const { app, seen, deploy, pass, findings, release, failsAThird } = await begin({
      replicas: 3,
      rate: 2,
      labels: PAUSES,
    });
    await deploy('web:2');
    app.ofNew = failsAThird;
    await pass(1_000_000);
    expect(seen.started).not.toContain('shop_web web:1');
    for (let look = 0; look < 10; look++) {
      await pass(15_000);
      expect(await findings()).toMatchObject([{ code: 'release-doubted', why: expect.stringMatching(COUNTS) }]);
    }
    app.ofNew = () => GOOD;
    await pass(240_000);
    expect([await findings(), release()?.step]).toEqual([[], OVER]);
  });
});

describe('while a service that the deployment leaves alone keeps crashing', () => {
  async function troubled(shop?: Shop) {
    const world = await begin(shop);
    world.app.script = (task) => (imageOf(task.spec) === 'redis' ? { runMs: 25_000, exitCode: 1 } : {});
    world.kill(world.tasksOf('shop_db')[0]);
    await world.pass(60_000);
    expect(world.revisions()).toEqual(['failed']);
    return world;
  }

  it.each([{ rate: 0.3 }, { hasMigration: true }])('a bad release is undone, with %j', async (shop) => {
    const { app, deploy, images, pass } = await troubled(shop);
    app.ofNew = (_task, isCheck) => (isCheck ? GOOD : ERROR);
    await deploy('web:2');
    await pass(300_000);
    expect([images(), images('shop_worker')]).toEqual(['web:1', 'web:1']);
  });

  it('a rollback leads to the version before', async () => {
    const { deploy, run, images, pass } = await troubled();
    await deploy('web:2');
    await pass(60_000);
    await deploy('web:3');
    await run('stack rollback shop --yes');
    expect(images()).toBe('web:2');
  });

  it('a version whose requests fail is still no way back', async () => {
    const { app, deploy, pass, revisions } = await troubled();
    app.ofOld = () => ERROR;
    await pass(120_000);
    await deploy('web:2');
    expect(revisions()[0]).toBe('failed');
  });
});

it('rolls back to a chosen revision that has run and then failed, although the migration is newer', async () => {
  const { app, deploy, run, images, pass, kill, tasksOf, revisions } = await begin({ hasMigration: true });
  app.script = (task) => (imageOf(task.spec) === 'redis' ? { runMs: 25_000, exitCode: 1 } : {});
  kill(tasksOf('shop_db')[0]);
  await pass(60_000);
  app.script = () => ({});
  await deploy('web:2', { database: 'redis:2' });
  expect(revisions()[0]).toBe('failed');
  expect(await run('stack rollback shop --to 1 --yes')).toMatchObject({ code: 0 });
  expect(images()).toBe('web:1');
});

it('restarts a routed task that exits with 0, also without a restart policy, and undoes its release', async () => {
  const { app, deploy, images, pass } = await begin({ labels: { 'com.swarmkit.restart': 'unless-completed' } });
  const isNew = (task: Task) => task.serviceAnnotations?.name === 'shop_web' && imageOf(task.spec) === 'web:2';
  app.script = (task) => (isNew(task) ? { runMs: 25_000, exitCode: 0 } : {});
  expect(await deploy('web:2')).toMatchObject({ code: 0 });
  await pass(300_000);
  expect(images()).toBe('web:1');
});

describe('crashes during the watch', () => {
  const crashing = (name: string, image?: string) => (task: Task) =>
    task.serviceAnnotations?.name === name && imageOf(task.spec) === (image ?? imageOf(task.spec))
      ? { runMs: 15_000, exitCode: 1 }
      : {};

  it.each(['shop_web', 'shop_worker'])('of %s undo the release', async (name) => {
    const { app, deploy, images, pass, findings } = await begin({ rate: 0 });
    app.script = crashing(name, 'web:2');
    expect(await deploy('web:2')).toMatchObject({ code: 0 });
    await pass(240_000);
    expect([images(), images('shop_worker')]).toEqual(['web:1', 'web:1']);
    expect(await findings()).toMatchObject([
      { why: expect.stringContaining(`${name}: the new version keeps crashing`) },
    ]);
  });

  it('undo nothing if the old version crashes too', async () => {
    const { app, deploy, images, pass, release } = await begin({ rate: 0 });
    app.script = crashing('shop_web');
    await deploy('web:2');
    await pass(600_000);
    expect([images(), release()?.failure]).toEqual(['web:2', 0]);
  });

  it('undo nothing while the database is down', async () => {
    const { app, deploy, images, pass, tasksOf, kill } = await begin({ rate: 0 });
    await deploy('web:2');
    await pass(10_000);
    app.script = (task) => (task.serviceAnnotations?.name === 'shop_web' ? {} : { runMs: 2_000, exitCode: 1 });
    for (const name of ['shop_db', 'shop_worker']) kill(tasksOf(name)[0]);
    await pass(240_000);
    expect(images('shop_worker')).toBe('web:2');
  });
});

describe.each([
  ['sound', 'web:2', [START, TRIAL, ROLLOUT, WATCH]],
  ['bad', 'web:1', [START, TRIAL, WITHDRAWN]],
  ['bad later', 'web:1', [DOUBT, WITHDRAWN]],
] as const)('a release that is %s', (kind, image, steps) => {
  const cases = steps.flatMap((step) =>
    (['the leader', 'web:1', 'web:2'] as const).map((victim) => [victim, Release_Step[step], step] as const),
  );
  it.each(cases)('ends in one version if %s is killed in the step %s', async (victim, _name, step) => {
    const managers = victim === 'the leader' ? 3 : 1;
    const world = await begin({ replicas: 3, managers });
    const { app, submit, reach, pass, images, tasksOf, failsAThird, kill } = world;
    if (kind === 'bad') app.ofNew = failsAThird;
    await submit('web:2');
    if (kind === 'bad later') {
      await reach(WATCH);
      app.ofNew = failsAThird;
    }
    await reach(step);
    if (step === DOUBT) await pass(3_000);
    if (victim === 'the leader') await world.killLeader();
    else kill(tasksOf('shop_web').find(({ spec }) => imageOf(spec) === victim));
    await pass(200_000);
    // A new task that is killed while its update is monitored fails the deployment, as any crash does.
    const [first = ''] = victim === 'web:2' && kind === 'sound' ? images().split(' ') : [image];
    expect([images(), images('shop_worker')]).toEqual([times(3, first), first]);
  });
});

it.each(['the leader', 'an old task'])('leaves one new task if %s is killed during a hold', async (victim) => {
  const world = await begin({ replicas: 3, managers: 3, rate: 30 });
  const { app, seen, submit, until, pass, release, images, tasksOf, failsAThird, kill } = world;
  app.ofNew = failsAThird;
  await submit('web:2');
  await until(() => release()?.isHeld === true);
  if (victim === 'the leader') await world.killLeader();
  else kill(tasksOf('shop_web').findLast(({ spec, slot }) => imageOf(spec) === 'web:1' && slot === 3n));
  await pass(120_000);
  expect([images(), seen.started.filter((one) => one.endsWith('web:2'))]).toEqual([
    times(3, 'web:1'),
    ['shop_web web:2'],
  ]);
});

import { clone } from '@bufbuild/protobuf';
import { assert, describe, expect, it } from 'vitest';

import {
  containerOfSpec,
  ContainerSpec_PullOptionsSchema,
  create,
  imageOfSpec,
  ServiceSpecSchema,
  TaskState,
  taskState,
  withPullOptions,
  Control,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../src/api/index.js';
import { aborted, NEVER, sleep } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../../../src/specs/abilities.js';
import { by } from '../../../src/store/index.js';
import { STOCK } from '../releases/stock-program.js';
import { operated } from '../harness/operated-swarm.js';

const WEB = 'create --name web --image a.org/shop/web:1';

function passwordIn(auth = ''): string | undefined {
  return auth === ''
    ? undefined
    : (JSON.parse(Buffer.from(auth, 'base64url').toString()) as { password: string }).password;
}

function passwordOf({ spec }: Task): string | undefined {
  return spec?.runtime.case === 'container' ? passwordIn(spec.runtime.value.pullOptions?.registryAuth) : undefined;
}

/** A swarm, a registry that wants its password for `a.org/shop`, and a helper that knows it. */
async function begin(managers = 1, abilities = [CONTAINERS_ABILITY]) {
  const registry = {
    password: 'MARKER-1',
    helperMs: 0,
    helperCode: 0,
    rejections: 0,
    seen: new Map<string, string | undefined>(),
  };
  const cluster = new SimCluster({
    seed: 1,
    script: (task) => {
      const image = imageOfSpec(task.spec);
      registry.seen.set(image, passwordOf(task));
      if (image.endsWith(':crash')) return { runMs: 100, exitCode: 1 };
      if (registry.rejections-- > 0) return { prepareError: 'bind source path does not exist' };
      const isRefused = image.startsWith('a.org/shop/') && passwordOf(task) !== registry.password;
      return { prepareMs: 500, ...(isRefused ? { prepareError: 'No such image' } : {}) };
    },
  });
  cluster.web.helpers = () => async (_name, _server, signal) => {
    await sleep(cluster.clock, registry.helperMs, signal);
    return { exitCode: registry.helperCode, output: JSON.stringify({ Username: 'ci', Secret: registry.password }) };
  };
  for (let at = 0; at < managers; at++) {
    const machine = at === 0 ? cluster.addManager() : cluster.addPeerManager();
    Object.assign(machine.executor.description.engine ?? {}, { labels: abilityLabels(abilities) });
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
  }
  const login = (args: string, input = '') => {
    const shell = new TestWorld();
    shell.terminal.input = input;
    shell.channel = cluster.network.host(cluster.serving[managers - 1]?.host ?? '').dialSocket(CONTROL_SOCKET);
    return cluster.wait(shell.run(`registry login ${args}${input === '' ? '' : ' -u ci --password-stdin'}`));
  };
  const tasks = () => cluster.store.view((tx) => tx.find('task', by.all()));
  const running = (image: string) =>
    tasks().filter(
      (task) =>
        taskState(task) === TaskState.RUNNING &&
        task.desiredState === TaskState.RUNNING &&
        imageOfSpec(task.spec).endsWith(image),
    );
  const runs = (image: string, count = 1) => cluster.until(() => running(image).length === count, 60_000, image);
  return { ...operated(cluster), registry, login, tasks, running, runs };
}

describe('a login with a password', () => {
  it('reaches the tasks under the longest prefix, until they have their image', async () => {
    const { cluster, login, service, registry, run, tasks, runs } = await begin();
    await login('a.org', 'MARKER-all');
    expect((await login('https://A.org/shop/', '\uFEFFMARKER-1\r\n')).out).toBe('a.org/shop\n');
    const expected = { 'a.org/shop/web': 'MARKER-1', 'a.org/shopping': 'MARKER-all', 'a.org:5000/shop/web': undefined };
    for (const [at, image] of Object.keys(expected).entries()) await service(`create --name s${at} --image ${image}`);
    await runs('', 3);
    expect(Object.fromEntries(registry.seen)).toEqual(expected);
    const held = [...cluster.manager.controllers.values()].map(({ task }) => task);
    expect([...held, ...tasks()].map(passwordOf)).toEqual(Array.from({ length: 6 }));
    const { out } = await run('registry ls --json');
    expect(JSON.parse(out)).toMatchObject([{ services: ['s1'] }, { prefix: 'a.org/shop', services: ['s0'] }]);
    expect(out).not.toContain('MARKER');
    expect((await run('secret ls -q')).out).toBe('');

    await run('registry logout A.org/');
    await service('update s1 --replicas 2');
    await runs('shopping', 2);
    expect(registry.seen.get('a.org/shopping')).toBeUndefined();
    expect((await run('registry logout a.org')).err).toContain('no login for a.org');
  });

  it.each(['stop-first', 'start-first'])('lets a paused %s update go on once it is right', async (order) => {
    const { cluster, login, service, run, runs, running } = await begin();
    await service(`create --name web --image public --replicas 3 --update-parallelism 1 --update-order ${order}`);
    await runs('public', 3);
    await login('a.org', 'wrong');
    await service('update web --image a.org/shop/web:2');
    await cluster.step(40_000);
    expect((await run('service inspect web')).out).toContain('paused');
    await run('cluster hold');
    await login('a.org', 'MARKER-1');
    await cluster.step(20_000);
    expect(running('web:2')).toHaveLength(1);
    await run('cluster release');
    await runs('web:2', 3);

    await service('update web --image a.org/shop/web:crash --update-delay 2s');
    await cluster.step(10_000);
    await login('a.org', 'MARKER-1');
    await cluster.step(20_000);
    expect(running('web:2')).toHaveLength(2);
  });

  it('is not taken for a new one when its helper fails, so an update that paused for another reason stays so', async () => {
    const { cluster, login, service, run, runs, running, registry } = await begin();
    await service('create --name web --image public --replicas 3 --update-parallelism 1');
    await runs('public', 3);
    await login('a.org --helper cloud');
    await cluster.step(5_000);
    registry.rejections = 1;
    await service('update web --image a.org/shop/web:2');
    await cluster.step(40_000);
    registry.helperCode = 1;
    await cluster.step(360_000);
    expect((await run('registry ls --json')).out).toMatch(/"last_?[eE]rror": ?"[^"]/);
    expect((await run('service inspect web')).out).toContain('paused');
    expect(running('web:2')).toHaveLength(1);
  });

  it('is suggested to a task that lacks it, and refused with a reason', async () => {
    const { cluster, login, service, run, runs } = await begin();
    await service(WEB);
    await cluster.step(2_000);
    expect((await run('task why web.1')).out).toContain('requires a login: swarmctl registry login a.org');
    expect((await login('a.org')).err).toContain('give --username');
    expect((await login('a.org -u ci')).err).toContain('--password-stdin');
    expect((await login('a.org', '\n')).err).toContain('password: must have');
    expect((await login('a.org --helper ../x')).err).toContain('helper: must have');
    await login('a.org', 'MARKER-1');
    await runs('web:1');
  });

  it('reaches no node that runs processes', async () => {
    const { login, service, registry, runs } = await begin(1, []);
    await login('docker.io', 'MARKER-1');
    await service('create --name web --image none');
    await runs('none');
    expect([...registry.seen]).toEqual([['none', undefined]]);
  });

  it('warns of a manager that knows no logins', async () => {
    const { cluster, login, service, after } = await begin();
    cluster.program = STOCK;
    cluster.addPeerManager();
    await cluster.step(5_000);
    expect((await login('a.org', 'x')).err).toContain('while m2 leads: it runs stock Docker');
    await service(`${WEB} --replicas 0`);
    expect(await after(1)).toContainEqual(expect.stringContaining('for web, nodes pull without the login for a.org'));
  });
});

describe("a service's own login", () => {
  const OWN = 'a.org/shop/web:1';
  /** Long enough for an update to complete. */
  const MONITOR_MS = 10_000;
  const LOGINS = {
    'that names its registry': { username: 'ci', password: 'MARKER-1', serveraddress: 'https://A.org/v2/' },
    'that names no registry': { Username: 'ci', password: 'MARKER-1' },
  };

  function withImage(spec: ServiceSpec | undefined, image: string): ServiceSpec {
    const changed = clone(ServiceSpecSchema, create(ServiceSpecSchema, spec));
    Object.assign(containerOfSpec(changed.task) ?? {}, { image });
    return changed;
  }

  async function withLogin(fields: object) {
    const swarm = await begin();
    const { cluster, service, runs } = swarm;
    const stored = () => cluster.store.view((tx) => tx.find('service', by.name('web')))[0] as Service;
    /** Writes past the Control service, as a stock leader would. */
    const store = (change: (old: Service) => Partial<Service>) =>
      cluster.wait(cluster.store.update((tx) => tx.update('service', { ...stored(), ...change(stored()) })));
    await service(`create --name web --image ${OWN} --replicas 0`);
    const login = create(ContainerSpec_PullOptionsSchema, { registryAuth: btoa(JSON.stringify(fields)) });
    await store(({ spec }) => ({ spec: spec && withPullOptions(spec, login) }));
    await service('update web --replicas 1');
    await runs(OWN);
    return { ...swarm, store, stored };
  }

  it.each(Object.entries(LOGINS))('%s stays there through updates and rollbacks', async (_, fields) => {
    const { cluster, service, registry, runs, stored } = await withLogin(fields);
    const control = createClient(Control, cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET));
    for (const image of ['a.org/shop/db:2', 'b.org/web:3', 'a.org/shop/web:4', 'a.org:5000/web:5']) {
      const { id: serviceId, meta, spec } = stored();
      const request = { serviceId, serviceVersion: meta?.version, spec: withImage(spec, image) };
      await cluster.wait(control.updateService(request, { signal: NEVER }));
      await runs(image);
      await cluster.step(MONITOR_MS);
    }
    expect(containerOfSpec(stored().spec?.task)?.pullOptions).toBeUndefined();
    await service('rollback web');
    await runs('web:4');
    expect([...registry.seen].filter(([, password]) => password !== undefined).map(([image]) => image)).toEqual([
      OWN,
      'a.org/shop/db:2',
      'a.org/shop/web:4',
    ]);
  });

  it.each(Object.entries(LOGINS))('%s is not sent with another image that is stored already', async (_, fields) => {
    const { cluster, service, registry, runs, running, store, stored } = await withLogin(fields);
    await store(({ spec, specVersion, meta }) => ({
      spec: withImage(spec, 'b.org/web:2'),
      specVersion: meta?.version,
      previousSpec: spec,
      previousSpecVersion: specVersion,
    }));
    await runs('web:2');
    expect(registry.seen.get('b.org/web:2')).toBeUndefined();

    await cluster.step(MONITOR_MS);
    const [first] = running('web:2');
    await service('update web --replicas 2');
    await runs('web:2', 2);
    expect(containerOfSpec(stored().spec?.task)?.pullOptions).toBeUndefined();
    expect(running('web:2').map(({ id }) => id)).toContain(first?.id);
    await service('rollback web');
    expect(containerOfSpec(stored().spec?.task)?.pullOptions).toBeUndefined();
  });
});

describe('a login with a helper', () => {
  it('is asked anew by a new leader, which touches no started task', async () => {
    const { cluster, login, service, registry, runs } = await begin(3);
    await login('a.org --helper cloud');
    await service(`${WEB} --replicas 3`);
    await runs('web:1', 3);
    const others = cluster.serving.filter((machine) => machine !== cluster.manager);
    const started = others.flatMap(({ controllers }) => [...controllers.values()]);
    const before = started.map(({ task }) => task);
    Object.assign(registry, { password: 'MARKER-2', helperMs: 3_000 });
    const follower = others[0]?.life?.node;
    assert(follower !== undefined);
    expect(passwordIn(await cluster.wait(follower.registryAuth('a.org/web', NEVER)))).toBe('MARKER-2');
    cluster.crash(cluster.manager, 'machine');
    await cluster.step(45_000);
    await runs('web:1', 3);
    expect(registry.seen.get('a.org/shop/web:1')).toBe('MARKER-2');
    expect(started.map(({ task }, at) => task === before[at])).toEqual([true, true]);
    expect(cluster.errors).toEqual([]);
  });

  it('delays only the tasks that need it, also across a restart', async () => {
    const { cluster, login, service, registry, run, runs, tasks, reboot } = await begin();
    registry.helperMs = 8_000;
    await login('a.org --helper cloud');
    await service(WEB);
    await service('create --name other --image public');
    await runs('public');
    expect((await run('task why web.1')).out).toContain('once docker-credential-cloud has answered');
    await runs('web:1');
    await login('a.org --helper cloud');
    await service('create --name late --image a.org/shop/late');
    await cluster.step(1_000);
    await reboot();
    await cluster.step(5_000);
    await runs('late');
    expect(tasks().map(taskState)).not.toContain(TaskState.REJECTED);
  });

  it('keeps the last token while the helper fails, and says so', async () => {
    const { cluster, login, service, registry, runs, after } = await begin();
    await login('a.org --helper cloud');
    await cluster.step(100);
    const { helpers } = cluster.web;
    cluster.web.helpers = () => (_name, _server, signal) => aborted(signal).then(() => ({ exitCode: 1, output: '' }));
    expect((await login('a.org --helper typo')).err).toContain('works on no manager (m1: docker-credential-typo');
    expect(await after(305)).toEqual([expect.stringContaining('not renewed: docker-credential-cloud: no answer')]);
    await service(WEB);
    await runs('web:1');
    cluster.web.helpers = helpers;
    registry.password = 'MARKER-2';
    expect(await after(40)).toEqual([]);
    await service('update web --replicas 2');
    await runs('web:1', 2);
  });

  it('names the managers that lack the program', async () => {
    const { cluster, login } = await begin(2);
    const { helpers } = cluster.web;
    cluster.web.helpers = (name) => (name === 'm2' ? () => Promise.reject(new Error('is missing')) : helpers(name));
    const { code, err } = await login('a.org --helper docker-credential-cloud');
    expect([code, err]).toEqual([0, expect.stringContaining('while m2 leads: docker-credential-cloud: is missing')]);
  });
});

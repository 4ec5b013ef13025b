import { describe, expect, it } from 'vitest';

import {
  create,
  createdMs,
  Deployments,
  isOnNode,
  nameOf,
  NodeRole,
  NodeSchema,
  statusMs,
  type Task,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { deploymentsOf, revisionsOf } from '../../../src/features/stacks/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { shopSpec, type Images } from '../../dialogues/deployments.test-helper.js';
import { imageOf, operated } from '../harness/operated-swarm.js';

const SHOP = '--label com.docker.stack.namespace=shop';
const ALL = ['db.1 db:1', 'web.1 web:1'];

const SCRIPTS: Readonly<Record<string, SimScript>> = {
  'db:1': { startMs: 15_000 },
  'web:1': { shutdownMs: 5_000, logs: ['hello'] },
  good: { runMs: 3_000, exitCode: 0 },
  bad: { runMs: 300, exitCode: 1 },
  missing: { prepareError: 'no such image' },
};

/** The stack `shop`, in which `web` starts after `migrate`, and that after `db`. */
async function begin() {
  const cluster = new SimCluster({ seed: 1, script: ({ spec }) => SCRIPTS[imageOf(spec)] ?? {} });
  await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
  const socket = () => cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  const run = (command: string) =>
    cluster.wait(Object.assign(new TestWorld(), { clock: cluster.clock, channel: socket() }).run(command), 600_000);
  const ok = async (command: string): Promise<string> => {
    const { code, out, err } = await run(command);
    expect(code, err).toBe(0);
    return out + err;
  };
  const submit = (images: Images) => {
    const items = Object.entries({ db: 'db:1', migrate: 'good', web: 'web:1', ...images }).map(([name, image]) => ({
      object: { case: 'service' as const, value: shopSpec(name, image) },
    }));
    const request = { stack: 'shop', order: { id: `order${cluster.store.version}` }, declared: { items } };
    return cluster.wait(
      createClient(Deployments, socket()).deployStack(ReadableStream.from([request]), { signal: NEVER }),
    );
  };
  const deploy = (images: Images = {}) => submit(images).then(() => run('stack follow shop'));
  const tasks = (name = '') =>
    cluster
      .view((tx) => tx.find('task', by.all()))
      .filter((task) => task.serviceAnnotations?.name.startsWith(`shop_${name}`))
      .sort((a, b) => createdMs(a) - createdMs(b));
  const label = ({ serviceAnnotations, slot, spec }: Task) =>
    `${serviceAnnotations?.name.slice(5)}.${slot} ${imageOf(spec)}`;
  const live = (name = '') => tasks(name).filter(isOnNode).map(label).sort();
  await deploy();
  await cluster.step(45_000);
  return { ...operated(cluster), run, ok, submit, deploy, tasks, live };
}

describe('a stopped stack', () => {
  it('keeps its logs and its history through a reboot, and raises no finding', async () => {
    const { cluster, ok, live, after, reboot } = await begin();
    const history = () =>
      cluster.view((tx) => [revisionsOf(tx, 'shop').map(({ state }) => state), deploymentsOf(tx, 'shop').length]);
    expect(await ok('stack stop shop')).toMatch(/db +stopped/);
    expect(await ok('stack logs shop web')).toContain('hello');
    await reboot();
    expect([await after(180), live()]).toEqual([[], []]);
    expect(await ok('service ls')).toMatch(/shop_web .*0\/1 \(stopped\)/);
    expect(await ok('stack ls')).toContain('3 (2 stopped)');
    expect(await ok('stack ps shop')).toContain('shop_web.1');
    await ok('stack start shop --detach');
    for (let step = 0; step < 20; step++) expect(await after(2)).toEqual([]);
    expect([live(), history()]).toEqual([ALL, [['good'], 1]]);
  });

  it('is started by a deployment, without the old version, and is no target of a rollback', async () => {
    const { ok, deploy, tasks, live } = await begin();
    await ok('stack stop shop');
    expect(await deploy({ web: 'web:2' })).toMatchObject({ code: 0 });
    expect(tasks('web').map(({ spec }) => imageOf(spec))).toEqual(['web:1', 'web:2']);
    await ok('stack stop shop');
    await ok('stack rollback shop');
    expect(live()).toEqual(ALL);
  });

  it('starts no version after a failed migration', async () => {
    const { ok, deploy, tasks } = await begin();
    await ok('stack stop shop');
    expect(await deploy({ web: 'web:2', migrate: 'bad' })).toMatchObject({ code: 1 });
    expect(tasks('web').slice(1)).toMatchObject([{ wait: { service: 'shop_migrate' } }]);
  });

  it('ends the deployment that it interrupts, and is started by an unchanged one', async () => {
    const { run, ok, submit, deploy, live, after } = await begin();
    await submit({ web: 'web:2' });
    await ok('stack stop shop');
    expect(await run('stack follow shop')).toMatchObject({ code: 1, err: expect.stringContaining('it was stopped') });
    expect([await after(180), live('web')]).toEqual([[], []]);
    expect(await deploy({ web: 'web:2' })).toMatchObject({ code: 0 });
    expect(live()).toEqual(['db.1 db:1', 'web.1 web:2']);
  });

  it('stays stopped when a service is changed by hand, and says how to start it', async () => {
    const { run, ok, live } = await begin();
    await ok('stack stop shop');
    expect(await ok('service scale shop_web=2')).toContain('until you run swarmctl stack start shop shop_web');
    expect((await run('stack exec shop web true')).err).toContain(
      'is stopped: start it with swarmctl stack start shop web',
    );
    expect(live()).toEqual([]);
    await ok('stack start shop web');
    expect(live()).toEqual([...ALL, 'web.2 web:1']);
  });

  it.each(['--mode global', '--restart-condition none', '--mode global --restart-condition none'])(
    'stops and starts a service with %s',
    async (flags) => {
      const { cluster, ok, live, after } = await begin();
      await ok(`service create --name shop_agent --image agent ${flags} ${SHOP}`);
      await ok('stack stop shop agent');
      await ok(`node update ${cluster.view((tx) => tx.find('node', by.all()))[0]?.id} --add-label a=b`);
      expect([await after(120), live()]).toEqual([[], ALL]);
      await ok('stack start shop');
      expect(live('agent')).toHaveLength(1);
    },
  );

  it('suspends cron jobs, and neither makes up for their times nor reports them', async () => {
    const { cluster, ok, service, after } = await begin();
    const runs = () => cluster.view((tx) => tx.find('service', by.namePrefix('shop_report-'))).map(nameOf);
    await service(
      `create --name shop_report --image good --replicas 0 --label com.swarmkit.cron=*/5\t*\t*\t*\t* ${SHOP}`,
    );
    await ok('stack stop shop');
    expect([await after(610 - (cluster.clock.nowMs() % 300_000) / 1_000), runs()]).toEqual([[], []]);
    expect(await ok('service ls')).toMatch(/shop_report .*stopped/);
    await ok('service run shop_report');
    await ok('stack start shop');
    expect([await after(60), runs().length]).toEqual([[], 1]);
    expect([await after(300), runs().length]).toEqual([[], 2]);
  });
});

describe('stack restart', () => {
  it('stops dependents first and starts them last, without its client, and runs no job again', async () => {
    const { cluster, ok, tasks, live } = await begin();
    await ok('stack restart shop --detach');
    await cluster.step(60_000);
    const times = [tasks('web')[0], ...tasks('db'), tasks('web')[1]].map((task) => statusMs(task as Task));
    expect(times).toEqual(times.toSorted((a, b) => a - b));
    expect([live(), tasks('migrate').length]).toEqual([ALL, 1]);
  });

  it('brings back the old version while the new one waits for a failed migration', async () => {
    const { cluster, ok, deploy, live } = await begin();
    await deploy({ web: 'web:2', migrate: 'bad' });
    await ok('stack restart shop');
    await cluster.step(60_000);
    expect(live()).toEqual(ALL);
  });

  it('refuses to give up the tasks that have outlived a failed update', async () => {
    const { run, deploy, live } = await begin();
    await deploy({ web: 'missing' });
    expect((await run('stack restart shop')).err).toContain('nothing was restarted: shop_web would start with');
    expect(live()).toEqual(expect.arrayContaining(ALL));
  });
});

it('tries a service again that has given up, and fails if it does', async () => {
  const { run, tasks } = await begin();
  await run(`service create --name shop_once --image bad --restart-condition none ${SHOP}`);
  expect([(await run('stack start shop once')).code, tasks('once').length]).toEqual([1, 2]);
});

it('refuses a stop that a stock manager would undo', async () => {
  const { cluster, run } = await begin();
  const older = create(NodeSchema, {
    id: 'old',
    role: NodeRole.MANAGER,
    spec: { desiredRole: NodeRole.MANAGER },
    description: { hostname: 'old', engine: {} },
  });
  await cluster.wait(cluster.store.update((tx) => tx.create('node', older)));
  expect((await run('stack stop shop')).err).toMatch(/manager old runs .* which ignores a stop/);
});

it('refuses wrong operands, and names what a stop leaves running', async () => {
  const { run, ok } = await begin();
  expect((await run('stack stop shop wbe')).err).toContain('it has db, migrate, web');
  expect((await run('stack stop shop migrate')).err).toContain('it is a job');
  expect((await run('stack exec --index 2 shop web true')).err).toContain('has no running replica 2');
  expect((await run('stack port-forward shop db 0.0.0.0:1:2')).code).toBe(2);
  expect(await ok('stack stop shop db')).toContain('keep running: shop_web');
});

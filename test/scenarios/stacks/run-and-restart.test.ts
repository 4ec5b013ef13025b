import { describe, expect, it } from 'vitest';

import { containerOfSpec, isOnNode, TaskState, taskState, unhealthyText } from '../../../src/api/index.js';
import { canceled } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { operated } from '../harness/operated-swarm.js';

// The command loads it on demand, which would take real time while virtual time runs.
import '../../../src/features/compose/client/run-inactive.js';

const inStack = (stack: string): string => `--label com.docker.stack.namespace=${stack}`;
const SHOP = inStack('shop');

/** By the first argument of a task. */
const SCRIPTS: Readonly<Record<string, SimScript>> = {
  seed: { runMs: 300, exitCode: 0, logs: ['one', 'two'], logPeriodMs: 200 },
  crash: { runMs: 300, exitCode: 3 },
  broken: { prepareError: 'no such image' },
  sick: { startError: unhealthyText({ test: ['CMD', 'check'], exitCode: 1, output: 'no database' }) },
  stubborn: { shutdownMs: 8_000 },
};

/** A swarm with the stack `shop`, and `shop_eu` beside it. Its nodes do not wait for the client of a command. */
async function begin() {
  const cluster = new SimCluster({
    seed: 1,
    script: ({ spec }) => SCRIPTS[containerOfSpec(spec)?.args[0] ?? ''] ?? {},
  });
  await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
  const { service, after } = operated(cluster);
  const start = (command: string, columns?: number) => {
    const shell = Object.assign(new TestWorld(), { clock: cluster.clock });
    shell.terminal.input = 'data';
    shell.terminal.columns = columns;
    shell.channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
    return { ended: shell.run(command), interrupt: () => shell.interrupt.abort(canceled('swarmctl')) };
  };
  const run = (command: string, columns?: number) => cluster.wait(start(command, columns).ended, 120_000);
  await run(`network create --name shop_default --driver overlay ${SHOP}`);
  await run(`secret create shop_key ${SHOP}`);
  await run(`config create shop_conf ${SHOP}`);
  const uses = '--network shop_default --secret shop_key --volume shop_pg:/data --label com.swarmkit.data=stay';
  await service(`create --name shop_db --image db --args stubborn ${uses} ${SHOP}`);
  await service(
    `create --name shop_report --image r --args seed --replicas 0 --label com.swarmkit.cron=@daily ${SHOP}`,
  );
  await service(`create --name shop_eu_db --image db ${inStack('shop_eu')}`);
  await cluster.step(2_000);
  const names = (table: 'service' | 'secret' | 'config' | 'network') =>
    cluster.store
      .view((tx) => tx.find(table, by.namePrefix('shop')))
      .map(({ spec }) => spec?.annotations?.name ?? '')
      .sort();
  const live = () => cluster.store.view((tx) => tx.find('task', by.all())).filter(isOnNode);
  return { cluster, service, after, start, run, names, live };
}

const SERVICES = ['shop_db', 'shop_eu_db', 'shop_report'];

describe('stack ps and stack logs', () => {
  it('cover the runs of cron jobs, and no other stack', async () => {
    const { run } = await begin();
    await run('service run shop_report');
    const { out } = await run('stack ps shop');
    expect(out.match(/shop_[a-z_]+/g)?.sort()).toEqual(['shop_db', 'shop_report']);
    expect((await run('stack logs shop')).out).toMatch(
      /^shop_report-\S+ \(ended\)❯ one\nshop_report-\S+ \(ended\)❯ two\n$/,
    );
    expect((await run('stack logs shop db')).out).toBe('');
  });

  it('leave runs of cron jobs out of tables at a terminal, and say how to see them', async () => {
    const { run } = await begin();
    for (let runs = 0; runs < 3; runs++) await run('service run shop_report');
    const runsIn = async (command: string) => {
      const { out, err } = await run(command, 200);
      return [new Set(out.match(/shop_report-[\w-]+/g)).size, err];
    };
    expect(await runsIn('service ls')).toEqual([0, 'not listed: 3 runs of cron jobs; see swarmctl service ls --all\n']);
    expect(await run('stack ps shop', 200)).toMatchObject({
      out: expect.stringMatching(/^Service .*\ndb +running .*\nreport +complete .*\n$/),
      err: 'not listed: 2 runs of cron jobs; see swarmctl stack ps shop --all\n',
    });
    for (const command of ['service ls --all', 'service ls --json', 'stack ps shop --all'])
      expect(await runsIn(command)).toEqual([3, '']);
    expect(new Set((await run('service ls')).out.match(/shop_report-[\w-]+/g)).size).toBe(3);
    expect(JSON.parse((await run('stack ps shop --json')).out)).toHaveLength(4);
    expect((await run('service ls --quiet')).out.match(/\S+/g)).toHaveLength(6);
    expect((await run('stack ps shop --quiet')).out.match(/\S+/g)).toHaveLength(4);
  });

  it.each([
    ['stack ps sho', 1, 'stack sho not found: see swarmctl stack ls'],
    ['stack logs shop web', 1, 'stack shop has no service web: it has db, report'],
    ['stack run shop eu_db', 1, 'stack shop has no service eu_db'],
    ['stack run shop -T db', 2, '-T: options go before the stack'],
    ['stack run -w app shop db', 2, '--workdir app: must be absolute'],
    ['service run shop_db ls', 2, 'see swarmctl stack run'],
    ['service restart shop_report', 1, 'start a run with swarmctl service run shop_report'],
  ])('%s is refused', async (command, code, text) => {
    expect(await (await begin()).run(command)).toMatchObject({ code, err: expect.stringContaining(text) });
  });
});

describe('stack rm', () => {
  const KEPT =
    /kept volume shop_pg on \S+; to delete its data: docker volume rm shop_pg there, then swarmctl data forget shop_pg\n$/;

  it('ends when the tasks have, and names the volume that stays', async () => {
    const { run, names, live } = await begin();
    const { code, out } = await run('stack rm shop --verbose');
    expect([code, out]).toEqual([0, expect.stringMatching(KEPT)]);
    expect(live().map(({ serviceAnnotations }) => serviceAnnotations?.name)).toEqual(['shop_eu_db']);
    expect((['service', 'secret', 'config', 'network'] as const).flatMap(names)).toEqual(['shop_eu_db']);
    expect(await run('stack rm shop')).toMatchObject({
      code: 0,
      err: expect.stringMatching(/^stack shop has nothing to remove\n/),
    });
  });

  it('goes on after an interrupt, and still waits for the tasks', async () => {
    const { cluster, start, run, names, live } = await begin();
    const first = start('stack rm shop');
    await cluster.step(1_000);
    first.interrupt();
    expect(await cluster.wait(first.ended)).toMatchObject({ code: 130, err: expect.stringContaining('stack rm shop') });
    expect(await run('stack rm shop --timeout 1s')).toMatchObject({ code: 1, err: expect.stringContaining('shop_db') });
    expect(await run('stack rm shop --verbose')).toMatchObject({ code: 0, out: expect.stringMatching(KEPT) });
    expect([live().length, names('network')]).toEqual([1, []]);
  });

  it('names what another service still uses, and removes the rest', async () => {
    const { run, service, names } = await begin();
    await service('create --name other --image a --replicas 0 --secret shop_key --volume shop_pg:/data');
    const { code, out, err } = await run('stack rm shop');
    expect([code, names('secret'), names('network')]).toEqual([1, ['shop_key'], []]);
    expect(err).toMatch(/secret shop_key stays: .*other/);
    expect(out).toContain('which service other uses');
  });

  it('does not wait for a node that is down', async () => {
    const { cluster, run, service } = await begin();
    const worker = cluster.addWorker();
    await service(`create --name shop_web --image a --constraint node.role==worker ${SHOP}`);
    await cluster.step(10_000);
    cluster.crash(worker, 'machine');
    expect(await run('stack rm shop')).toMatchObject({ code: 0, err: expect.stringContaining('is down, and may run') });
  });
});

it('doctor shows what a failing health check has printed', async () => {
  const { service, after } = await begin();
  await service('create --name web --image a --args sick');
  expect(await after(70)).toEqual([expect.stringContaining('health check "check" ended with 1: no database')]);
});

describe('service restart', () => {
  it('ends when all tasks are new', async () => {
    const { run, live } = await begin();
    const before = live().map(({ id }) => id);
    expect((await run('service restart shop_db shop_eu_db')).code).toBe(0);
    expect(live().map((task) => [before.includes(task.id), taskState(task)])).toEqual([
      [false, TaskState.RUNNING],
      [false, TaskState.RUNNING],
    ]);
  });
});

describe('stack run', () => {
  it.each([
    ['seed', { code: 0, out: 'one\ntwo\n' }],
    ['crash', { code: 3, err: expect.stringMatching(/gets no input\n$/) }],
    ['broken', { code: 1, err: 'swarmctl: the command failed: no such image\n' }],
  ])('runs %s on the volume of a running service, and removes its job', async (command, outcome) => {
    const { run, names } = await begin();
    expect(await run(`stack run shop db -- ${command}`)).toMatchObject(outcome);
    expect(names('service')).toEqual(SERVICES);
  });

  it('is listed and no problem while it runs, and is removed after an interrupt', async () => {
    const { cluster, start, run, after, names } = await begin();
    const command = start('stack run shop db sh');
    expect(await after(120)).toEqual([]);
    expect((await run('stack ps shop')).out).toMatch(/shop_db-run-\w+ .*RUNNING/);
    expect((await run('data ls')).out).not.toContain('-run-');
    command.interrupt();
    expect([(await cluster.wait(command.ended)).code, names('service')]).toEqual([130, SERVICES]);
  });

  it('of no service, as in a restore, is removed by the leader too', async () => {
    const { cluster, service, names } = await begin();
    const job = '--image a --mode replicated-job --restart-condition none --args seed';
    await service(`create --name shop_up2-restore ${job} --label com.swarmkit.one-off.of=`);
    await service(`create --name shop_plain ${job}`);
    const jobs = () => names('service').filter((name) => !SERVICES.includes(name));
    await cluster.step(5 * 60_000);
    expect(jobs()).toEqual(['shop_plain', 'shop_up2-restore']);
    await cluster.step(7 * 60_000);
    expect(jobs()).toEqual(['shop_plain']);
  });

  it('is removed by the leader if its client is gone, but not while it runs, unless its service goes', async () => {
    const { cluster, service, run, after, names } = await begin();
    const job = '--image a --mode replicated-job --restart-condition none --label com.swarmkit.one-off.of=shop_db';
    await service(`create --name shop_db-run-ended --args crash ${job}`);
    await service(`create --name shop_db-run-runs ${job}`);
    await service(`create --name shop_db-run-waits --constraint node.role==none ${job}`);
    const jobs = () => names('service').flatMap((name) => name.split('-run-')[1] ?? []);
    expect([await after(300), jobs()]).toEqual([[], ['ended', 'runs', 'waits']]);
    await cluster.step(7 * 60_000);
    expect(jobs()).toEqual(['runs', 'waits']);
    await cluster.step(60 * 60_000);
    expect(jobs()).toEqual(['runs']);
    await run('service rm shop_db');
    expect(jobs()).toEqual([]);
  });
});

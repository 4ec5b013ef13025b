import { rmSync, utimesSync, writeFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { create as createMessage, ServiceSchema, StoredLogs } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { SWARM_KEYS_PREFIX } from '../../../src/features/backups/model/swarm-repository.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { begin, SHOP, textsOf } from './logging-swarm.js';
import { operated } from '../harness/operated-swarm.js';

it.each([true, false])(
  'searches both streams of all nodes in order of time (the worker stores: %s)',
  async (workerStores) => {
    const { print, logs, now, ok } = await begin({ workerStores });
    await print('web', 'a.1');
    const since = now();
    await print('db', 'e.2', 'a3');
    await print('web', 'e.4');
    const until = now();
    await print('web', 'a5');
    expect(await logs()).toBe('a.1 e.2 a3 e.4 a5');
    expect(await logs(`--since ${since} --until ${until}`)).toBe('e.2 a3 e.4');
    expect(textsOf((await ok('service logs shop_web --grep .')).err)).toBe('e.4');
    expect(await logs('--grep .')).toBe('a.1 e.2 e.4');
    expect(await logs('--grep . --tail 1')).toBe('e.2 e.4');
    expect(await logs(`web --tail 1 --until ${since}`)).toBe('a.1');
    await ok('stack rm shop');
    expect(await logs()).toBe(workerStores ? 'a.1 e.2 a3 e.4 a5' : 'e.2 a3');
  },
);

it('keeps each line once through a crash, and names the lines that were rotated meanwhile', async () => {
  const { cluster, worker, print, logs, log, ok } = await begin();
  const during = async (outage: () => Promise<void>) => {
    cluster.crash(worker, 'process');
    await outage();
    cluster.start(worker);
    await cluster.step(2_000);
  };
  await print('web', 'a', 'a', 'e');
  await logs();
  await print('web', 'unstored');
  await during(() => print('web', 'unread'));
  expect(await ok('stack logs shop')).toMatchObject({ out: 'a a e unstored unread', err: '' });
  await during(async () => {
    await print('web', 'lost');
    log('web').rotate();
    await print('web', 'z');
  });
  const { out, err } = await ok('stack logs shop');
  expect(out).toBe('a a e unstored unread z');
  expect(err).toMatch(/lines of shop_web.1 may be missing between .* was rotated/);
});

it('names the lines that an engine skips in a flood', async () => {
  const { cluster, log, ok } = await begin();
  const web = log('web');
  for (let line = 0; line < 600; line++) web.print('x'.repeat(16_000));
  await cluster.step(600);
  web.print('lost');
  await cluster.step(10);
  web.rotate();
  web.print('last');
  await cluster.step(5_000);
  expect(await ok('stack logs shop --grep st')).toMatchObject({ out: 'last', err: expect.stringContaining('rotated') });
});

it.each([
  ['', 'a1 a2 b3 a4 b5'],
  ['--tail 1', 'b3 a4 b5'],
  ['--tail 0', 'a4 b5'],
  ['--grep a', 'a1 a2 a4'],
])('follows new lines after the stored ones: %s', async (flags, expected) => {
  const { cluster, print, start, ok } = await begin();
  await print('web', 'a1');
  await ok('service restart shop_web');
  await print('web', 'a2', 'b3');
  const follower = start(`stack logs shop -f ${flags}`);
  await cluster.step(2_000);
  await print('web', 'a4', 'b5');
  follower.interrupt();
  expect(textsOf((await cluster.wait(follower.ended)).out)).toBe(expected);
});

it('names a node that is down, and deletes the logs with the volumes', async () => {
  const { cluster, worker, print, logs, run, ok } = await begin();
  await print('web', 'w');
  await print('db', 'd');
  await ok('stack rm shop');
  expect(await logs('web')).toBe('w');
  cluster.crash(worker, 'machine');
  await cluster.step(30_000);
  const err = expect.stringContaining(`node ${worker.name} is down`);
  expect(await ok('stack logs shop')).toMatchObject({ out: 'd', err });
  expect(await ok('stack rm shop --volumes --yes')).toMatchObject({ err });
  cluster.start(worker);
  await cluster.step(5_000);
  expect(await logs()).toBe('w');
  await ok('stack rm shop --volumes --yes');
  expect(await run('stack logs shop')).toMatchObject({ code: 1, err: expect.stringContaining('stack shop not found') });
});

it('reads containers while the disk is full, catches up afterwards, and names what was lost', async () => {
  const { disk, print, logs, ok } = await begin();
  await print('web', 'a');
  await logs();
  disk.hasSpace = false;
  await print('web', 'b');
  await print('db', 'lost');
  expect(await logs()).toBe('a b lost');
  await ok('service rm shop_db');
  disk.hasSpace = true;
  await ok('stack rm shop');
  expect(await ok('stack logs shop')).toMatchObject({
    out: 'a b',
    err: expect.stringMatching(/shop_db.1 .* free space/),
  });
});

it('stores the runs of a cron job, and nothing of a service with the label', async () => {
  const { cluster, create, print, logs, ok } = await begin();
  await create('private', '--container-label com.swarmkit.logs=off');
  await create('report', `--replicas 0 --container-label ${SHOP} --label com.swarmkit.cron=@yearly`);
  await ok('service update shop_report --label-add com.swarmkit.cron.run=now --detach');
  await print('private', 'p');
  await print('report', 'r');
  expect(await logs()).toBe('p r');
  await ok('stack rm shop');
  await cluster.step(5_000);
  expect([await logs(), await logs('report')]).toEqual(['r', 'r']);
});

it("leaves a job with the swarm's keys to the live logs, which check the reader", async () => {
  const { cluster, create, print, logs, ok } = await begin();
  const { out: secretId } = await ok('secret create keys');
  const secrets = [{ secretId, secretName: `${SWARM_KEYS_PREFIX}1` }];
  const job = createMessage(ServiceSchema, {
    id: 'job',
    spec: {
      annotations: { name: 'shop_backup', labels: { 'com.docker.stack.namespace': 'shop' } },
      task: { runtime: { case: 'container', value: { image: 'a', secrets } } },
      mode: { case: 'replicated', value: { replicas: 1n } },
    },
  });
  await cluster.wait(cluster.store.update((tx) => tx.create('service', job)));
  await cluster.step(2_000);
  await print('backup', 'snapshots');
  const { searchLogs } = createClient(
    StoredLogs,
    cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET),
  );
  const pages = await cluster.wait(Array.fromAsync(searchLogs({ stack: 'shop' }, { signal: NEVER })));
  expect([pages.flatMap(({ lines }) => lines), await logs()]).toEqual([[], 'snapshots']);
  await ok('service rm shop_backup');
  await create('backup', '--replicas 1');
  expect(await logs()).toBe('');
});

it('deletes old lines, but shows them while their container has them', async () => {
  const { cluster, print, logs, ok } = await begin();
  await ok('cluster update --keep-logs 1m --keep-logs-size 2GiB');
  expect((await ok('cluster inspect')).out).toContain('1m, up to 2 GiB');
  await print('web', 'old');
  await cluster.step(125_000);
  await print('web', 'new');
  expect(await logs()).toBe('old new');
  await ok('stack rm shop');
  expect(await ok('stack logs shop --since 1h')).toMatchObject({ out: 'new', err: expect.stringContaining('only 1m') });
});

it.each(['jumps', 'is wrong after a reboot'])('deletes no line by a clock that %s', async (fault) => {
  const { cluster, worker, print, logs, ok } = await begin();
  await print('web', 'kept');
  await ok('stack rm shop');
  await cluster.step(70_000);
  if (fault !== 'jumps') cluster.crash(worker, 'machine');
  worker.jumpClock(15 * 86_400_000);
  if (fault !== 'jumps') cluster.start(worker);
  await cluster.step(70_000);
  worker.jumpClock(-worker.clockJumpMs);
  await cluster.step(30_000);
  expect(await logs()).toBe('kept');
});

it('stores each line once if the clock is set back before swarmd restarts', async () => {
  const { cluster, worker, print, logs, ok } = await begin();
  await cluster.step(400_000);
  await print('web', 'a', 'e1');
  cluster.clock.jump(-300_000);
  await print('web', 'b');
  await logs();
  cluster.crash(worker, 'process');
  await print('web', 'c', 'e2');
  cluster.start(worker);
  await cluster.step(5_000);
  await ok('stack rm shop');
  expect((await logs()).split(' ').sort()).toEqual(['a', 'b', 'c', 'e1', 'e2']);
});

it('reports a damaged file until it is deleted', async () => {
  const { cluster, store, directory, print, ok } = await begin();
  const { after } = operated(cluster);
  await store.close();
  writeFileSync(`${directory}/worker`, 'no database');
  utimesSync(`${directory}/worker`, 0, new Date(cluster.clock.nowMs()));
  await print('web', 'a');
  expect(await ok('stack logs shop')).toMatchObject({ out: 'a', err: expect.stringContaining('was damaged') });
  expect(await after(85)).toEqual([expect.stringContaining('has lost its stored logs')]);
  rmSync(`${directory}/worker.damaged`);
  expect(await after(85)).toEqual([]);
});

it('refuses bad input, and warns of a number without a unit', async () => {
  const { run } = await begin();
  expect(await run('stack logs shop --since 12')).toMatchObject({
    code: 0,
    err: expect.stringContaining('12m or 12h'),
  });
  for (const [command, text] of Object.entries({
    'stack logs shop --since 8h --until 12h': 'since must be an earlier time than until',
    'stack logs shop --until 1h --follow': '--follow',
    'stack logs shop --grep=': 'write the text',
    'stack logs shop wbe': 'has no service wbe',
    'cluster update --keep-logs 14': 'such as 12h or 14d',
    'cluster update --keep-logs-size 5': 'at least 1MiB',
    'service create --name a --image a --container-label com.swarmkit.logs=never --detach': 'must be true or false',
  })) {
    const { code, err } = await run(command);
    expect([code > 0, err]).toEqual([true, expect.stringContaining(text)]);
  }
});

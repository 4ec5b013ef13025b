import { assert, describe, expect, it } from 'vitest';

import {
  containerOfSpec,
  create,
  Mount_Type,
  nameOf,
  NAMESPACE_LABEL,
  ServiceSpecSchema,
  Tunnels,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { trustFindings } from '../../../src/features/backups/manager/index.js';
import { jobEnvironment, jobLabels, RESTIC_IMAGE, usesSwarmKeys } from '../../../src/features/backups/model/index.js';
import { withoutOpenRuns } from '../../../src/features/backups/model/open-runs.js';
import { ENTRYPOINT } from '../../../src/features/backups/model/script.js';
import { dataRecord, putDataRecord } from '../../../src/features/data/model/index.js';
import { createClient, openTask } from '../../../src/rpc/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { CALL, deployUser, KEYS, SET, swarm } from './repository-swarm.js';

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];

describe('the swarm backs itself up', () => {
  it('at once, after a change, under a new leader, and not while nothing changes', async () => {
    const { cluster, storage, run, setKeys, newest, all } = await swarm(3);
    expect(await run('cluster backup')).toMatchObject({ code: 2, err: expect.stringContaining('--to') });
    setKeys(Buffer.from(`\ufeff${KEYS.replaceAll('\n', '\r\n')}`, 'utf16le'));
    expect(await run([...SET.split(' '), '--schedule', '@daily'])).toMatchObject({
      code: 0,
      err: expect.stringMatching(
        /Keep \/home\/prod.recovery in a safe place outside the swarm.*node add HOST --restore/s,
      ),
    });
    await cluster.step(3 * MINUTE_MS);
    expect([storage.states.length, all('service')]).toEqual([1, []]);
    await run('service create --name web --image web --detach');
    cluster.crash(cluster.manager, 'machine');
    await cluster.step(2 * MINUTE_MS);
    expect((await newest()).store.services.map(nameOf)).toContain('web');
    expect(storage.states).toHaveLength(2);
    expect(await run('cluster backup --off')).toMatchObject({ code: 0 });
    expect(all('secret').map(nameOf)).toEqual(['com.swarmkit.backup/key']);
  });

  it('changes nothing for a wrong password, and overwrites no other file', async () => {
    const { cluster, shell, run, setKeys, all } = await swarm();
    setKeys(KEYS.replace('sesame', 'barley'));
    const startMs = cluster.clock.nowMs();
    expect(await run(SET)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/^[^\n]*correct RESTIC_PASSWORD[^\n]*\n$/),
    });
    expect(cluster.clock.nowMs() - startMs).toBeLessThan(30_000);
    expect([all('secret'), all('service'), await shell.disk.exists('/home/prod.recovery')]).toEqual([[], [], false]);
    setKeys(KEYS);
    await shell.disk.writeFileAtomic('/home/prod.recovery', Buffer.from(KEYS), 0o600);
    expect(await run(SET)).toMatchObject({ code: 2, err: expect.stringContaining('does not belong to this swarm') });
    expect(await run('cluster backup --schedule @daily')).toMatchObject({
      code: 1,
      err: expect.stringContaining('--to'),
    });
  });

  it('on its schedule, and reports a failure until the keys are corrected, with the same recovery key', async () => {
    const { cluster, storage, shell, run, setKeys, codes } = await swarm();
    await run([...SET.split(' '), '--schedule', '*/5 * * * *']);
    const recovery = String(Buffer.from(await shell.disk.readFile('/home/prod.recovery')));
    await cluster.step(10.5 * MINUTE_MS);
    expect(storage.states).toHaveLength(3);
    const later = cluster.store.view((tx) => trustFindings(tx, cluster.clock.nowMs() + HOUR_MS));
    expect(later).toMatchObject([{ code: 'swarm-backup-overdue' }]);
    storage.password = 'barley';
    await cluster.step(6 * MINUTE_MS);
    expect(await codes()).toEqual(['swarm-backup-failed']);
    setKeys(recovery.replace('sesame', 'barley'));
    expect(await run(SET)).toMatchObject({ code: 0 });
    expect(await codes()).toEqual([]);
    expect(String(Buffer.from(await shell.disk.readFile('/home/prod.recovery')))).toBe(
      recovery.replace('sesame', 'barley'),
    );
  });

  it('reads another share of the repository at each check, reports damage, and prunes it', async () => {
    const { cluster, storage, run, codes } = await swarm();
    await run([...SET.split(' '), '--schedule', '@yearly']);
    expect(await run('cluster backup --check')).toMatchObject({ code: 0, out: expect.stringContaining('part 1/13') });
    storage.isDamaged = true;
    cluster.clock.jump(7 * 24 * HOUR_MS);
    await cluster.step(HOUR_MS + MINUTE_MS);
    expect(await codes()).toContain('repository-check-failed');
    storage.isDamaged = false;
    await run('cluster backup --check');
    expect(await codes()).not.toContain('repository-check-failed');
    expect(storage.shares).toEqual(['1/13', '2/13', '2/13']);
    expect(storage.expiries).toEqual([expect.stringMatching(/^forget .*--keep-hourly=24/), 'prune']);
  });
});

/** A backup job without a restic.env, as a user could write it. */
function job(name: string, series: { host?: string; path?: string }, container: object = {}) {
  const { host = 'shop', path = '/data/files' } = series;
  const settings = {
    host,
    path,
    volume: 'shop_files',
    schedule: '@yearly',
    keep: '--keep-last=1',
    allowsChanges: false,
    turn: 0,
  };
  const env = Object.entries(jobEnvironment(settings)).map((entry) => entry.join('='));
  const mounts = [{ type: Mount_Type.VOLUME, source: 'shop_files', target: path }];
  const value = { image: RESTIC_IMAGE, command: ENTRYPOINT, args: ['backup'], mounts, ...container };
  return create(ServiceSpecSchema, {
    annotations: { name, labels: { ...jobLabels(settings), [NAMESPACE_LABEL]: 'shop', 'com.swarmkit.data': 'stay' } },
    mode: { case: 'replicated', value: { replicas: 0n } },
    task: { runtime: { case: 'container', value: { ...value, env: ['RESTIC_PASSWORD_COMMAND=env', ...env] } } },
  });
}

it("lets the role deploy use the swarm's repository, and neither get its keys nor another series", async () => {
  const { cluster, storage, start, run, all, newest } = await swarm();
  await run(SET);
  const { channel, control, asUser, logsOf } = await deployUser(cluster);
  const other = { type: Mount_Type.VOLUME, source: 'shop_bin', target: '/usr/bin' };
  const mounts = [{ type: Mount_Type.VOLUME, source: 'shop_files', target: '/data/files' }, other];
  for (const spec of [
    job(
      'shop_changed',
      {},
      { image: 'mine', command: ['sh', '-c', 'env', 'swarmkit-backup'], mounts, hosts: ['10.0.0.9 s3'] },
    ),
    job('shop_forged', { host: 'blog' }),
    job('shop_over', { path: '/usr/bin' }),
    job('shop_shell', {}, { command: ['sh'], args: [] }),
  ]) {
    await cluster.wait(control.createService({ spec }, CALL));
    await asUser(`service run ${nameOf({ spec })} --detach`);
  }
  await cluster.step(5_000);
  const [keyed, ...more] = storage.tasks.filter(
    ({ spec, serviceAnnotations }) => usesSwarmKeys(spec) && serviceAnnotations?.name.startsWith('shop'),
  );
  assert(keyed);
  const container = containerOfSpec(keyed.spec);
  expect([keyed.serviceAnnotations?.name, more]).toEqual([expect.stringMatching(/^shop_changed-/), []]);
  expect(container).toMatchObject({
    image: RESTIC_IMAGE,
    command: ENTRYPOINT,
    hosts: [],
    mounts: [{ target: '/data/files' }],
  });
  expect(container?.env.filter((entry) => !entry.startsWith('BACKUP_'))).toEqual([]);

  const restored = withoutOpenRuns((await run('cluster backup').then(newest)).store);
  expect(restored.services.map(nameOf).filter((name) => name.startsWith('shop_changed'))).toEqual(['shop_changed']);

  const exec = { case: 'exec' as const, value: { command: ['env'] } };
  await expect(cluster.wait(openTask(createClient(Tunnels, channel), keyed.id, exec, NEVER))).rejects.toThrow('secret');
  const thief = job('shop_thief', {}, { secrets: container?.secrets });
  await expect(cluster.wait(control.createService({ spec: thief }, CALL))).rejects.toThrow('secret');
  const runName = keyed.serviceAnnotations?.name;
  for (const command of [
    `service update ${runName} --image mine --detach`,
    `service run ${runName} -- env`,
    'cluster backup',
    'cluster backup --check',
    'data snapshots shop_files',
    'data export shop_files',
  ]) {
    expect((await asUser(command)).code, command).not.toBe(0);
  }
  expect(await logsOf(keyed.serviceId)).toEqual(['own line']);
  const checking = start('cluster backup --check');
  await cluster.step(3_000);
  const check = all('service').find((service) => nameOf(service).startsWith('swarmkit-check-'));
  assert(check);
  await expect(logsOf(check.id)).rejects.toThrow('needs the role admin');
  await cluster.wait(checking);
  expect((await run('cluster backup --off')).err).toContain("backup jobs use the swarm's repository (shop_changed");
});

it('notes a database without a backup, which leaves the swarm well, until that is dismissed', async () => {
  const { cluster, run } = await swarm();
  await run('service create --name db --image db --label com.swarmkit.data=stay --volume pg:/pg --detach');
  await cluster.step(5_000);
  await cluster.wait(
    cluster.store.update((tx) => {
      const record = dataRecord(tx, 'pg');
      assert(record);
      putDataRecord(tx, new SeededRandom(1), { ...record, database: 'PostgreSQL' });
    }),
  );
  expect(await run('cluster doctor --verbose')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^The swarm is healthy.*Note: the PostgreSQL database in volume pg has no backup/s),
  });
  expect(await run('cluster dismiss no-backup:pg')).toMatchObject({ code: 0 });
  expect((await run('cluster doctor --verbose')).out).not.toContain('has no backup');
});

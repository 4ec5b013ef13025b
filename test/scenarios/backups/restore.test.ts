import { describe, expect, it } from 'vitest';

import {
  create,
  Mount_Type,
  MountSchema,
  Restore_State,
  SecretReferenceSchema,
  SwarmRepositorySchema,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { restores } from '../../../src/features/backups/manager/restore-records.js';
import { BACKUP_FAILURES, putSwarmRepository } from '../../../src/features/backups/model/index.js';
import { packed, partTarget } from '../../../src/features/data/model/sent-files.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { SeededRandom } from '../../../src/sim/random.js';
import { FOLDERS_LABEL } from '../../../src/specs/labels.js';
import { by } from '../../../src/store/index.js';
import { filesOf, RestoreSwarm, SHOP } from './restore-swarm.js';

const RESTORE = 'data restore shop_pg --yes';
const failed = (words: string | RegExp) => ({ code: 1, err: expect.stringMatching(words) });

function asideOn({ executor }: SimMachine): readonly string[] | undefined {
  return [...executor.localVolumes.volumes].find(([name]) => name.includes('.swarmkit-old-'))?.[1].files;
}

/** Some of the old files have left the volume, and some have not. */
function isHalfSwapped(swarm: RestoreSwarm): boolean {
  return Boolean(asideOn(swarm.home)?.length) && swarm.files('shop_pg', swarm.home).length > 0;
}

describe('a restore on the node of the volume', () => {
  it('asks, keeps the name and the old files, and goes back and forth', async () => {
    const swarm = await RestoreSwarm.start();
    const old = swarm.files('shop_pg');
    expect(await swarm.run('data restore shop_pg')).toMatchObject({ code: 2, err: expect.stringContaining('--yes') });
    expect(await swarm.run('data restore shop_pg', 'n')).toMatchObject(
      failed(/snapshot ab, .*postgres dump[^]*shop_db/),
    );
    expect([swarm.files('shop_pg'), swarm.extras()]).toEqual([old, []]);

    const { code, out, err } = await swarm.run('data restore shop_pg', 'y');
    expect([code, out]).toEqual([0, 'shop_pg is restored on w2, as of 2026-01-02T03:00:00.000Z\n']);
    expect(err).toContain('swarmctl data restore shop_pg --undo');
    expect([swarm.found('shop_pg'), asideOn(swarm.home)]).toEqual([filesOf('ab'), old]);
    expect(swarm.extras()).toEqual(['shop_pg.swarmkit-old']);
    expect((await swarm.run('service ls')).out).not.toMatch(/restore|snapshots/);

    const restored = swarm.files('shop_pg');
    await swarm.succeed('data restore shop_pg --undo --yes');
    expect([swarm.found('shop_pg'), asideOn(swarm.home)]).toEqual([old, restored]);
    await swarm.succeed('data restore shop_pg --undo --yes');
    expect(swarm.found('shop_pg')).toEqual(restored);
    for (const name of swarm.home.executor.localVolumes.volumes.keys()) {
      if (name.includes('.swarmkit-old-')) swarm.home.executor.localVolumes.volumes.delete(name);
    }
    expect(await swarm.run('data restore shop_pg --undo --yes')).toMatchObject(failed('were removed from w2'));
    await swarm.cluster.step(60_000);
    expect([swarm.cluster.view(restores), swarm.cluster.errors]).toEqual([[], []]);
  });

  it('stops no task if the load fails, or is cancelled, and a test never does', async () => {
    const swarm = await RestoreSwarm.start();
    const starts = swarm.starts.length;
    expect((await swarm.succeed('data restore --stack shop --test')).out).toMatch(/ab of shop_pg .*loaded[^]*ba of/);
    swarm.fill = { runMs: 1_000, exitCode: BACKUP_FAILURES.notLoaded.exitCode };
    expect(await swarm.run(RESTORE)).toMatchObject(failed(/could not load the dump.*no volume was changed/));
    expect(await swarm.run('data restore shop_pg --test')).toMatchObject(failed('could not load the dump'));
    swarm.fill = {};
    await swarm.succeed(`${RESTORE} --detach`);
    await swarm.cluster.step(3_000);
    expect(await swarm.run(`${RESTORE} --snapshot aa`)).toMatchObject(failed('is being restored'));
    expect((await swarm.succeed('data restore shop_pg --cancel')).out).toContain('was cancelled');
    await swarm.cluster.step(10_000);
    expect([swarm.starts.length, swarm.extras()]).toEqual([starts, []]);
  });

  it('names the remedy for each mistake, and changes nothing', async () => {
    const swarm = await RestoreSwarm.start();
    const starts = swarm.starts.length;
    swarm.snapshots.push({ id: 'cc', key: 'pg', tags: ['dump:mysql'] });
    for (const [command, words] of Object.entries({
      '': 'name the volumes',
      'shop_pg --stack shop': 'name the volumes',
      '--stack shp': 'there is no stack shp',
      shop_p: 'these have one: shop_pg, shop_uploads',
      shop_cache: 'has no backup job',
      shop_pg: 'but service shop_db runs PostgreSQL',
      'shop_pg --undo': 'no restore has replaced',
      'shop_pg --cancel': 'no restore of shop_pg is in progress',
      'shop_pg --test --as new': 'cannot be used with --as',
      'shop_pg shop_uploads --snapshot aa': 'restore it on its own',
      'shop_uploads --node w3': 'used together with shop_cache',
      'shop_pg --snapshot aa --node m1': 'shop_db could not run on m1',
      '--stack shop --from live': '--from live: it has no snapshot',
    })) {
      const { code, err } = await swarm.run(`data restore ${command} --yes`);
      expect([command, code > 0, err]).toEqual([command, true, expect.stringContaining(words)]);
    }
    expect([swarm.starts.length, swarm.extras()]).toEqual([starts, []]);
  });

  it('passes on what the load has left out, and exports only dumps', async () => {
    const swarm = await RestoreSwarm.start();
    swarm.fill = { runMs: 1_000, logs: ['other output\n', 'warning: not restored: CREATE INDEX near\n'] };
    const { err } = await swarm.succeed(RESTORE);
    expect(err).toContain('warning: shop_pg: not restored: CREATE INDEX near');
    expect(err).not.toContain('other output');
    expect(await swarm.run('data export shop_uploads')).toMatchObject(failed('holds files, and no dump'));
  });

  it("takes another swarm's snapshot only by name, and says so", async () => {
    const swarm = await RestoreSwarm.start();
    swarm.snapshots = [{ id: 'cc', key: 'pg', host: 'shop@other' }];
    expect((await swarm.succeed('data snapshots shop_pg')).out).toMatch(/cc .* files +shop@other/);
    expect(await swarm.run(RESTORE)).toMatchObject(failed('add --from shop@other'));
    const { err } = await swarm.succeed('data restore --stack shop --from shop@other --yes');
    expect(err).toMatch(/from another stack or swarm: shop@other[^]*shop_uploads stays as it is/);
    expect(swarm.found('shop_pg')).toEqual(filesOf('cc'));
  });

  it("gives a copy without backups another stack's files from the swarm's repository", async () => {
    const swarm = await RestoreSwarm.start(1, { ...SHOP, old: { volumes: ['old_cache'] } });
    const { store } = swarm.cluster;
    const settings = create(SwarmRepositorySchema, { image: 'restic', schedule: '@yearly', secretName: 'keys' });
    settings.secretId = store.view((tx) => tx.find('secret', by.name('keys')))[0]?.id ?? '';
    await swarm.cluster.wait(store.update((tx) => putSwarmRepository(tx, new SeededRandom(1), settings)));
    swarm.snapshots = [{ id: 'cc', key: 'cache', host: 'live@other' }];
    const { err } = await swarm.succeed('data restore --stack shop --from live --yes');
    expect([swarm.found('shop_cache'), err]).toEqual([filesOf('cc'), expect.stringContaining('old_cache stays')]);
    expect(err.replaceAll(/\s+/g, ' ')).toContain('has the current files, and will be set aside');
  });
});

describe('a restore after the loss of a node', () => {
  it('brings back the lost volumes of a stack, names those without a backup, and can go back', async () => {
    const swarm = await RestoreSwarm.start();
    await swarm.succeed(`data assign shop_logs --node ${swarm.spare.name} --yes`);
    await swarm.deploy({ log: { volumes: ['logs'] } });
    expect((await swarm.succeed('data restore --stack shop --yes')).out).toContain('has lost no volume');
    const [logs, old] = [swarm.files('shop_logs'), ['shop_pg', 'shop_cache'].map((volume) => swarm.files(volume))];
    // Its tasks keep running.
    swarm.cluster.crash(swarm.home, 'process');
    // The node does not count as down yet.
    const refused = await swarm.run('data restore --stack shop --yes');
    expect(refused).toMatchObject(failed(/shop_cache has NO BACKUP, and starts EMPTY[^]*add --allow-empty/));
    await swarm.succeed('data restore --stack shop --yes --allow-empty');
    expect(['pg', 'uploads', 'cache'].map((key) => swarm.found(`shop_${key}`))).toEqual([
      filesOf('ab'),
      filesOf('ba'),
      [],
    ]);
    expect(swarm.files('shop_logs')).toEqual(logs);
    expect(await swarm.run('data restore --stack shop --undo --yes')).toMatchObject(failed('w2, which is down'));

    swarm.cluster.start(swarm.home);
    await swarm.until('the old tasks to stop', () => swarm.home.executor.running().length === 0);
    await swarm.cluster.step(10_000);
    expect(swarm.home.executor.localVolumes.volumes.get('shop_pg')).toMatchObject({
      files: old[0],
      stamp: { movedTo: swarm.machineOf('shop_pg').name },
    });
    await swarm.succeed('data restore --stack shop --undo --yes');
    expect([swarm.found('shop_pg'), swarm.found('shop_cache'), swarm.machineOf('shop_pg')]).toEqual([
      ...old,
      swarm.home,
    ]);
  });

  it('takes the whole group along, also if the node was removed', async () => {
    const labels = { 'com.swarmkit.group': 'all' };
    const services = {
      db: { volumes: ['pg'], labels },
      web: { volumes: ['uploads'], labels },
      side: { volumes: [], labels },
    };
    const swarm = await RestoreSwarm.start(1, services);
    await swarm.lose(swarm.home);
    await swarm.succeed('node rm --force w2');
    await swarm.succeed(`${RESTORE} --node ${swarm.spare.name}`);
    expect([swarm.found('shop_uploads'), swarm.spare.executor.running().length]).toEqual([filesOf('ba'), 3]);
  });

  it('switches nothing if the node comes back meanwhile', async () => {
    const swarm = await RestoreSwarm.start();
    await swarm.lose(swarm.home);
    swarm.fill = { runMs: 30_000 };
    const command = swarm.begin(RESTORE);
    await swarm.until('the restore', () => swarm.restore !== undefined);
    swarm.cluster.start(swarm.home);
    expect(await command.end()).toMatchObject(failed('w2 is back with volume shop_pg'));
    expect([swarm.machineOf('shop_pg').name, swarm.extras()]).toEqual(['w2', []]);
  });
});

describe('a restore after the mount of a database has changed', () => {
  const mountAt = (swarm: RestoreSwarm, target: string) =>
    swarm.change('shop_db', (container) => (container.mounts = container.mounts.map((one) => ({ ...one, target }))));
  const isLeft = async (swarm: RestoreSwarm) => (await swarm.succeed('data ls')).out.includes('left by');

  it('ends the finding with a dump, and remembers the mount that each set of files needs', async () => {
    const swarm = await RestoreSwarm.start();
    const seen: boolean[] = [];
    for (const step of [
      () => mountAt(swarm, '/var/lib/postgresql'),
      () => swarm.succeed(RESTORE),
      () => swarm.succeed(`${RESTORE} --undo`),
      () => swarm.succeed(`${RESTORE} --undo`),
      () => mountAt(swarm, '/var/lib/postgresql/data'),
      () => swarm.succeed(`${RESTORE} --undo`),
    ]) {
      await step();
      seen.push(await isLeft(swarm));
    }
    expect(seen).toEqual([true, false, true, false, true, false]);
  });

  it('keeps the finding with a snapshot of files', async () => {
    const swarm = await RestoreSwarm.start();
    await mountAt(swarm, '/var/lib/postgresql');
    await swarm.succeed(`${RESTORE} --snapshot aa`);
    expect(await isLeft(swarm)).toBe(true);
  });
});

describe('a lost volume of a project without a backup', () => {
  /** Archives of the file app.ini, as release 0.11.0 has sent them. */
  const SETTING =
    'Ck9KIq/4uHHT6AOP+s6qCRgtc7qxSC4MTPRR3QTEtm2PHIBbeyJwYXRoIjoiYXBwLmluaSIsImtpbmQiOiJmaWxlIiwibW9kZSI6NDIwLCJzaXplIjozfV0KYT0xAw==';
  const PLACEHOLDER =
    'WPcclK1pZhXfnxCSSw2JTMmmIR+Gh/3XBJv0xVNKnMAPG4BbeyJwYXRoIjoiYXBwLmluaSIsImtpbmQiOiJmaWxlIiwibW9kZSI6NDIwLCJzaXplIjowfV0KAw==';
  const rows = { path: 'db.json', kind: 'file', mode: 0o644, size: 2, isTracked: false } as const;
  const UNTRACKED = Buffer.from(packed([{ ...rows, read: () => Buffer.from('[]') }], 1_000) ?? []).toString('base64');

  it.each([
    ['file.db.json', 'always', 1, 'has NO BACKUP, and starts with ONLY the deployed files', UNTRACKED],
    ['file.app.ini', 'always', 0, 'gets the deployed file again', SETTING],
    ['file.app.ini', 'always', 1, 'has NO BACKUP, and starts EMPTY', PLACEHOLDER],
    ['file.app.ini', 'once', 1, 'has NO BACKUP, and starts with ONLY the deployed files', SETTING],
    ['folder.data', 'always', 1, 'has NO BACKUP, and starts with ONLY the deployed files', SETTING],
  ] as const)('%s, sent %s, gives the exit code %i: it %s', async (key, sending, code, words, archive) => {
    const swarm = await RestoreSwarm.start(1, { db: { volumes: ['pg'] }, web: { volumes: ['uploads'] } });
    const source = `shop_${key}`;
    const spec = { annotations: { name: 'sent' }, data: Buffer.from(archive, 'base64') };
    const { secret } = await swarm.cluster.wait(swarm.cluster.control().createSecret({ spec }, { signal: NEVER }));
    await swarm.change('shop_web', ({ labels, mounts, secrets }) => {
      const target = { case: 'file', value: { name: partTarget(source, sending, 0), uid: '0', gid: '0' } } as const;
      labels[FOLDERS_LABEL] = source;
      mounts.push(create(MountSchema, { type: Mount_Type.VOLUME, source, target: '/sent' }));
      secrets.push(create(SecretReferenceSchema, { secretId: secret?.id ?? '', secretName: 'sent', target }));
    });
    await swarm.lose(swarm.home);
    const result = await swarm.run('data restore --stack shop --yes');
    expect(result).toMatchObject({ code, err: expect.stringContaining(`./${key.replace(/^\w+\./, '')} ${words}`) });
    expect([result.out.includes('EMPTY'), swarm.machineOf(source) === swarm.home]).toEqual([false, code === 1]);
  });
});

it('ends the failures of a version that could not open the files from before the restore', async () => {
  const swarm = await RestoreSwarm.start();
  swarm.service = { runMs: 500, exitCode: 1 };
  await swarm.change('shop_db', ({ env }) => env.push('NEW=1'));
  expect((await swarm.run('cluster doctor')).out).toContain('shop_db');
  swarm.fill = { runMs: 3_000, onStart: () => void (swarm.service = {}) };
  await swarm.succeed(RESTORE);
  for (const waitMs of [0, 70_000]) {
    await swarm.cluster.step(waitMs);
    expect((await swarm.run('cluster doctor')).out).not.toMatch(/paused|rollback|keep failing|is down/);
  }
});

describe('a restore that is disturbed', () => {
  it.each([
    [20_000, 0],
    [100_000, 1],
  ])('says what the load of a dump may wait for, if that takes %i ms, %i times', async (runMs, count) => {
    const swarm = await RestoreSwarm.start();
    swarm.snapshots.push(
      { id: 'ac', key: 'pg', tags: ['run:1', 'beside-dump'] },
      { id: 'ad', key: 'pg', tags: ['run:1', 'dump:postgres'] },
    );
    swarm.fill = { runMs };
    const { err } = await swarm.run(`${RESTORE} --method dump`);
    expect(err.match(/which has no network.*--cancel, and restore with --method files/g) ?? []).toHaveLength(count);
  });

  it('goes on when its client leaves, and the same command follows it, or tells its result', async () => {
    const swarm = await RestoreSwarm.start();
    swarm.fill = { runMs: 20_000 };
    const first = swarm.begin(RESTORE);
    await swarm.until('the restore', () => first.terminal.err.includes('filling'));
    expect(await first.interrupt()).toMatchObject({ code: 130, err: expect.stringContaining('the restore continues') });
    const second = swarm.begin(RESTORE);
    await swarm.until('the command to follow', () => second.terminal.err.includes('following'));
    await second.interrupt();
    await swarm.cluster.step(40_000);
    expect(swarm.found('shop_pg')).toEqual(filesOf('ab'));
    expect((await swarm.succeed(RESTORE)).err).toContain('this restore has ended');
    expect(swarm.extras()).toEqual(['shop_pg.swarmkit-old']);
  });

  it('stops a backup that reads the old files, and lets it run again', async () => {
    const swarm = await RestoreSwarm.start();
    swarm.backupMs = 20_000;
    const backup = swarm.begin('data backup shop_pg');
    await swarm.succeed(RESTORE);
    expect([swarm.found('shop_pg')?.slice(0, 3), (await backup.end()).out]).toEqual([
      filesOf('ab'),
      'shop_pg is backed up\n',
    ]);
  });

  it('survives the loss of the leader at every step', async () => {
    const swarm = await RestoreSwarm.start(3);
    const { cluster } = swarm;
    const old = swarm.files('shop_pg');
    const starts = swarm.starts.length;
    await swarm.succeed(`${RESTORE} --detach`);
    const steps: Record<string, () => boolean> = {
      start: () => true,
      filled: () => swarm.restore?.volumes[0]?.jobId === '',
      hold: () => swarm.restore?.state === Restore_State.SWITCHING,
      'old files leave': () => isHalfSwapped(swarm),
      'new files arrive': () => swarm.files('shop_pg', swarm.home).includes(filesOf('ab')[0] ?? ''),
      end: () => swarm.restore?.state === Restore_State.DONE,
    };
    for (const [step, isReached] of Object.entries(steps)) {
      await swarm.until(step, isReached);
      const leader = cluster.manager;
      cluster.crash(leader, 'machine');
      cluster.start(leader);
    }
    await cluster.step(30_000);
    await swarm.succeed(RESTORE);
    expect(swarm.starts.slice(starts).map(({ files }) => files)).toEqual([filesOf('ab')]);
    expect([asideOn(swarm.home), swarm.extras()]).toEqual([old, ['shop_pg.swarmkit-old']]);
  });

  it('waits for a node that fails between two files, and starts no task on half of them', async () => {
    const swarm = await RestoreSwarm.start();
    const [old, starts] = [swarm.files('shop_pg'), swarm.starts.length];
    const command = swarm.begin(RESTORE);
    await swarm.until('the swap', () => isHalfSwapped(swarm));
    await swarm.lose(swarm.home);
    expect(command.terminal.err).toContain('waiting: node w2 is down');
    expect(await swarm.run('data assign shop_pg --node w3 --yes')).toMatchObject(failed('is being restored'));
    swarm.cluster.start(swarm.home);
    expect(await command.end()).toMatchObject({ code: 0 });
    const found = swarm.starts.slice(starts).filter(({ volume }) => volume === 'shop_pg');
    expect([found.map(({ files }) => files), asideOn(swarm.home)]).toEqual([[filesOf('ab')], old]);
  });

  it('starts no task on half of the files after it was cancelled, and can be repeated elsewhere', async () => {
    const swarm = await RestoreSwarm.start();
    const before = swarm.found('shop_pg');
    await swarm.succeed(`${RESTORE} --detach`);
    await swarm.until('the swap', () => isHalfSwapped(swarm));
    await swarm.lose(swarm.home);
    expect((await swarm.succeed('data restore shop_pg --cancel')).out).toContain(
      'the rest are in shop_pg.swarmkit-old',
    );
    swarm.cluster.start(swarm.home);
    await swarm.cluster.step(30_000);
    expect(swarm.found('shop_pg')).toBe(before);
    await swarm.succeed(`${RESTORE} --node w3`);
    expect(swarm.found('shop_pg')).toEqual(filesOf('ab'));
  });

  it.each([Restore_State.FILLING, Restore_State.SWITCHING])(
    'leaves the volume where it is if the other node fails in state %i',
    async (state) => {
      const swarm = await RestoreSwarm.start();
      const old = swarm.files('shop_pg');
      const command = swarm.begin(`${RESTORE} --node w3`);
      await swarm.until('that state', () => swarm.restore?.state === state && swarm.extras().length > 0);
      await swarm.lose(swarm.spare);
      if (state === Restore_State.FILLING) await swarm.succeed('data restore shop_pg --cancel');
      expect(await command.end()).toMatchObject(failed('no volume was changed'));
      swarm.cluster.start(swarm.spare);
      await swarm.cluster.step(30_000);
      expect([swarm.files('shop_pg', swarm.home).slice(0, old.length), swarm.extras()]).toEqual([old, []]);
      expect(swarm.home.executor.running()).toHaveLength(2);
    },
  );
});

it('lists snapshots and restores a copy under an older leader, and says what else needs an upgrade', async () => {
  const swarm = await RestoreSwarm.start();
  swarm.isLeaderOlder = true;
  expect((await swarm.succeed('data snapshots shop_uploads')).out).toMatch(/ba .*files +shop\n/);
  expect((await swarm.succeed('data restore shop_uploads --as new --node w3')).out).toBe('new is on w3\n');
  expect(swarm.files('new')).toEqual(filesOf('ba'));
  expect(await swarm.run(RESTORE)).toMatchObject(failed('upgrade the managers'));
  swarm.fill = {};
  const command = swarm.begin('data restore shop_uploads --as new2 --node w3');
  await swarm.cluster.step(5_000);
  expect(await command.interrupt()).toMatchObject({ code: 130, err: expect.stringContaining('may be half filled') });
});

import { describe, expect, it } from 'vitest';

import { Control, create, Mount_Type, ServiceSpecSchema } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { HOOK, statesIn } from '../../../src/features/alerts/manager/world.test-helper.js';
import { BACKUP_FAILURES } from '../../../src/features/backups/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { operated } from '../harness/operated-swarm.js';

const GOOD: SimScript = { runMs: 2_000 };
const SCHEDULE = ['data', 'backup', 'files', '--secret', 'keys', '--schedule', '*/10 * * * *'];

const stored = (id: string, day: number, state: string) => ({
  id,
  time: `2026-01-0${day}T03:00:00.123456789+01:00`,
  hostname: 'swarm',
  paths: ['/data/files'],
  tags: [state, 'volume:files'],
});

const SNAPSHOTS = JSON.stringify([
  stored('bb', 3, 'unfinished'),
  stored('a1', 1, 'complete'),
  stored('a2', 2, 'complete'),
]);

const failing = (kind: keyof typeof BACKUP_FAILURES): SimScript => ({
  ...GOOD,
  exitCode: BACKUP_FAILURES[kind].exitCode,
});

/** A manager, and a worker whose service mounts the labelled volume `files`, as `docker stack deploy` leaves it. */
async function swarm() {
  // By the script's first argument.
  const scripts: Record<string, SimScript> = {
    backup: GOOD,
    restore: GOOD,
    snapshots: { ...GOOD, logs: [SNAPSHOTS.slice(0, 50), SNAPSHOTS.slice(50)] },
  };
  const cluster = new SimCluster({
    seed: 1,
    script: ({ spec }) => (spec?.runtime.case === 'container' && scripts[spec.runtime.value.args[0] ?? '']) || {},
  });
  await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
  const worker = cluster.addWorker();
  await cluster.wait(worker.life?.node.ready ?? Promise.resolve());
  const dial = () => cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  const shell = (): TestWorld => Object.assign(new TestWorld(), { connect: dial, clock: cluster.clock });
  const run = (command: string | readonly string[], input = '') => {
    const world = shell();
    world.terminal.input = input;
    return cluster.wait(world.run(command));
  };
  const volumeOptions = { labels: { 'com.swarmkit.backup': '@daily' } };
  const mounts = [{ type: Mount_Type.VOLUME, source: 'files', target: '/files', volumeOptions }];
  const spec = create(ServiceSpecSchema, {
    annotations: { name: 'web' },
    mode: { case: 'replicated', value: { replicas: 1n } },
    task: {
      runtime: { case: 'container', value: { image: 'web', mounts } },
      placement: { constraints: ['node.role==worker'] },
    },
  });
  const control = createClient(Control, dial());
  await cluster.wait(control.createService({ spec }, { signal: NEVER }));
  await cluster.wait(
    control.createSecret({ spec: { annotations: { name: 'keys' }, data: Buffer.from('x') } }, { signal: NEVER }),
  );
  await cluster.step(5_000);
  const after = async (minutes: number) => {
    await cluster.step(minutes * 60_000);
    return (await operated(cluster).findings()).filter(({ id }) => /^(backup|cron):/.test(id));
  };
  return { cluster, worker, scripts, run, after };
}

describe('the findings of backups', () => {
  it('report a label that no job serves, until the command has made one', async () => {
    const { run, after } = await swarm();
    const action = 'swarmctl data backup files --schedule @daily --secret SECRET';
    expect(await after(0.1)).toMatchObject([{ code: 'backup-missing', action }]);
    expect(await run(SCHEDULE)).toMatchObject({ code: 0, out: 'files is backed up\n' });
    expect(await run([...SCHEDULE, '--keep', 'daily=3'])).toMatchObject({ code: 0 });
    expect((await run('data ls')).out).toMatch(/files +w2/);
    for (let look = 0; look < 4; look++) expect(await after(4)).toEqual([]);
  });

  it('send one alert for a wrong password, and one when a backup has succeeded', async () => {
    const { cluster, scripts, run, after } = await swarm();
    await run(SCHEDULE);
    await run('alert add ops --url-file -', HOOK);
    scripts['backup'] = failing('password');
    const why = expect.stringMatching(/^the password does not open the repository; the last good one is from 20/);
    expect(await after(22)).toMatchObject([{ code: 'backup-failed', why }]);
    expect(await run('data backup files')).toMatchObject({ code: 1, err: expect.stringContaining('RESTIC_PASSWORD') });
    scripts['backup'] = GOOD;
    await run('data backup files');
    expect(await after(2)).toEqual([]);
    const heard = cluster.web.posts.flatMap(({ body }) => statesIn(body)).filter((line) => /backup|cron/.test(line));
    expect(heard).toEqual(['firing backup:files-backup', 'cleared backup:files-backup']);
  });

  it('report no failure of a run that began before the last good one', async () => {
    const { cluster, scripts, run, after } = await swarm();
    await run('data backup files --secret keys --schedule @yearly');
    const slowFailure = { ...failing('unreachable'), runMs: 90_000 };
    scripts['backup'] = slowFailure;
    await run('data backup files --detach');
    await cluster.step(10_000);
    scripts['backup'] = GOOD;
    expect(await run('data backup files')).toMatchObject({ code: 0 });
    // The older run keeps its wrong settings when it tries again.
    scripts['backup'] = slowFailure;
    expect(await after(7)).toEqual([]);
    expect((await run('data ls')).out).not.toContain('failed');
  });

  it('report a backup whose node is down, until it has run', async () => {
    const { cluster, worker, run, after } = await swarm();
    await run(SCHEDULE);
    cluster.crash(worker, 'machine');
    expect(await after(16)).toMatchObject([
      { code: 'backup-overdue', why: expect.stringMatching(/cannot be scheduled.*w2/) },
    ]);
    cluster.start(worker);
    expect(await after(1)).toEqual([]);
  });

  it('report a backup by hand that stays pending, long before the next scheduled one', async () => {
    const { run, after } = await swarm();
    await run('data backup files --secret keys --schedule @yearly');
    await run('node pause w2');
    await run('data backup files --detach');
    expect(await after(4)).toEqual([]);
    expect(await after(2)).toMatchObject([{ code: 'backup-pending', why: expect.stringContaining('w2') }]);
    await run('node activate w2');
    expect(await after(1)).toEqual([]);
  });

  it('report a backup that a hold prevents', async () => {
    const { run, after } = await swarm();
    await run(SCHEDULE);
    await run('cluster hold');
    expect(await after(16)).toMatchObject([{ code: 'backup-overdue', why: expect.stringContaining('on hold') }]);
    await run('cluster release');
    expect(await after(5)).toEqual([]);
  });

  it('give a run an hour, and do not end with the removal of one that hangs', async () => {
    const { scripts, run, after } = await swarm();
    await run(SCHEDULE);
    scripts['backup'] = {};
    expect(await after(55)).toEqual([]);
    const [finding] = await after(16);
    expect(finding).toMatchObject({ code: 'backup-overdue', why: expect.stringContaining('has not ended') });
    expect(await run(finding?.steps[1]?.command?.slice(1).join(' ') ?? '')).toMatchObject({ code: 0 });
    expect(await after(0.1)).toMatchObject([{ code: 'backup-overdue' }]);
    scripts['backup'] = GOOD;
    await run('data backup files');
    expect(await after(0.1)).toEqual([]);
  });
});

describe('the commands for backups', () => {
  it('name the remedy for each mistake, and leave no job behind', async () => {
    const { run } = await swarm();
    await run(SCHEDULE);
    const before = (await run('service ls --quiet')).out;
    for (const [command, words] of Object.entries({
      'backup file': 'these have one: files',
      'backup files --keep daily=1': 'add its schedule',
      'backup files --schedule nightly --secret keys': 'write a schedule such as',
      'backup files --schedule @daily --secret keys --keep daily=0': 'write counts for',
      'backup files --schedule @daily --secret key2': 'docker secret create key2',
      'backup file --schedule @daily --secret keys': 'does not know the node of volume file',
      snapshots: 'name a volume',
      'snapshots files --image mine': 'add --secret',
      'restore files --as /srv/new --node m1': 'write a name',
      'restore files --as files --node m1': 'never overwrites',
      'restore files --as new --node m1 --snapshot a': 'several snapshots',
      'restore files --as new --node m1 --snapshot c': 'no snapshot',
      'restore file --as new --node m1 --secret keys': 'no snapshot of volume file, only of files',
    })) {
      const { code, err } = await run(`data ${command}`);
      expect([command, code > 0, err]).toEqual([command, true, expect.stringContaining(words)]);
    }
    expect((await run('service ls --quiet')).out).toBe(before);
  });

  it('restore the newest finished snapshot when the node is gone, and an unfinished one only by name', async () => {
    const { cluster, worker, run, after } = await swarm();
    await run(SCHEDULE);
    cluster.crash(worker, 'machine');
    await cluster.step(60_000);
    expect((await run('data restore files --as new --node w2')).err).toContain('node w2 is down');
    await run('node rm --force w2');
    expect((await run('data snapshots files')).out).toMatch(
      /a1 +2026-01-01 02:00:00 +files +complete[^]*bb .*unfinished/,
    );
    const err = expect.stringMatching(/snapshot a2 [^]*later snapshots are unfinished/);
    expect(await run('data restore files --as new --node m1')).toEqual({ code: 0, out: 'new is on m1\n', err });
    expect((await run('data ls')).out).toMatch(/new +m1/);
    expect((await run('data restore files --as new --node m1')).err).toContain('the swarm has a volume new');
    expect((await run('data restore files --as new2 --node m1 --snapshot bb')).err).toContain(
      'warning: snapshot bb is unfinished',
    );
    const [why, action] = ['the last good one is from', 'data restore files'].map((words) =>
      expect.stringContaining(words),
    );
    expect(await after(15)).toMatchObject([{ why, action }]);
  });

  it('name the half-filled volume of a restore that fails, and record none', async () => {
    const { scripts, run } = await swarm();
    await run(SCHEDULE);
    const before = (await run('service ls --quiet')).out;
    const command = 'data restore files --as new --node m1';
    scripts['restore'] = failing('occupied');
    expect((await run(command)).err).not.toContain('docker volume rm');
    scripts['restore'] = failing('notRestored');
    expect(await run(command)).toMatchObject({ code: 1, err: expect.stringContaining('new on m1 may be half filled') });
    expect([(await run('service ls --quiet')).out, (await run('data ls --quiet')).out]).toEqual([before, 'files\n']);
  });
});

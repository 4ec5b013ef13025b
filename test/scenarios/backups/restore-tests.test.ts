import { describe, expect, it } from 'vitest';

import {
  containerOfSpec,
  create,
  Deployments,
  NAMESPACE_LABEL,
  RestoreSchema,
  ServiceSpecSchema,
  VolumeReportSchema,
  type Task,
} from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { isUnderWay, restores } from '../../../src/features/backups/manager/restore-records.js';
import { needsOf, shortage } from '../../../src/features/backups/manager/test-rules.js';
import { BACKUP_FAILURES, testsOf } from '../../../src/features/backups/model/index.js';
import { taskPrunes } from '../../../src/features/backups/model/pruning.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { operated } from '../harness/operated-swarm.js';
import { filesOf, RestoreSwarm } from './restore-swarm.js';

const HOUR_MS = 3_600_000;
const GOOD = { runMs: 3_000 };
const BROKEN = { ...GOOD, exitCode: BACKUP_FAILURES.notLoaded.exitCode };
const JOB = '--secret keys --schedule @yearly';

const argsOf = ({ spec }: Task) => containerOfSpec(spec)?.args ?? [];

async function tested(managers = 1) {
  const swarm = await RestoreSwarm.start(managers);
  const { cluster } = swarm;
  const downloads = () =>
    swarm.jobs.map(argsOf).flatMap(([action = '', id]) => (/restore|load/.test(action) ? id : []));
  return {
    swarm,
    cluster,
    disk: swarm.home.executor.localVolumes,
    /** Lets time pass, and returns the snapshots that were downloaded meanwhile. */
    after: async (hours: number) => {
      const before = downloads().length;
      cluster.clock.jump(hours * HOUR_MS);
      await cluster.step(120_000);
      return downloads().slice(before);
    },
    /** Returns while the test of shop_pg runs, for a minute. */
    begin: async () => {
      swarm.fill = { runMs: 60_000 };
      cluster.clock.jump(HOUR_MS);
      await swarm.until('a test runs', () => swarm.extras().length > 0);
      await cluster.step(1_000);
      swarm.fill = GOOD;
    },
    listed: async () => Object.values(await swarm.succeed('data ls')).join('\n'),
    findings: async () => (await operated(cluster).findings()).filter(({ code }) => /backup|repository/.test(code)),
  };
}

describe('the swarm tests its backups', () => {
  it('after the first one and then weekly, unless a job has another schedule or none', async () => {
    const { swarm, after, listed } = await tested();
    expect(await listed()).toMatch(/shop_pg .*not tested yet/);
    expect([await after(0), await after(0.5), await after(6 * 24), await after(24)]).toEqual([
      [],
      ['ab', 'ba'],
      [],
      ['ab', 'ba'],
    ]);
    expect(await listed()).toMatch(/shop_pg .* ago +\d+ \w+ ago/);
    expect(await swarm.succeed('data snapshots shop_pg')).toMatchObject({
      out: expect.stringMatching(/^ab .*passed/m),
      err: expect.stringContaining('last restored successfully at 20'),
    });
    expect([swarm.extras(), swarm.starts.length]).toEqual([[], 3]);
    expect((await swarm.run(`data backup shop_pg ${JOB} --test-schedule no`)).err).toMatch(
      /--test-schedule: .*write "off"/,
    );
    await swarm.succeed(`data backup shop_pg ${JOB} --test-schedule off`);
    await swarm.succeed(`data backup shop_uploads ${JOB} --test-schedule @daily`);
    expect([await after(24), await after(8 * 24)]).toEqual([['ba'], ['ba']]);
    await swarm.succeed('cluster hold');
    expect(await after(24)).toEqual([]);
  });

  it('by both methods, and good files do not hide a bad dump', async () => {
    const { swarm, after, findings } = await tested();
    swarm.snapshots.push(
      { id: 'ac', key: 'pg', tags: ['run:1', 'beside-dump'] },
      { id: 'ad', key: 'pg', tags: ['run:1', 'dump:postgres'] },
    );
    expect(await after(1)).toEqual(['ad', 'ac', 'ba']);
    swarm.fill = BROKEN;
    await swarm.run('data restore shop_pg --test --method dump');
    swarm.fill = GOOD;
    await swarm.succeed('data restore shop_pg --test --method files');
    const [finding] = await findings();
    expect(finding?.what).toContain('the dump of volume shop_pg');
    await swarm.succeed(finding?.steps.at(-1)?.command?.slice(1).join(' ') ?? '');
    expect(await findings()).toEqual([]);
  });

  it('one at a time, also across a change of leader', async () => {
    const { swarm, cluster, begin, after } = await tested(3);
    await begin();
    cluster.crash(cluster.manager, 'machine');
    cluster.clock.jump(HOUR_MS);
    await swarm.until('it has passed', () => {
      expect(swarm.extras()).toEqual(['shop_pg.swarmkit-restore']);
      return cluster.leader !== undefined && cluster.view((tx) => testsOf(tx, 'shop_pg')).restoredAt !== undefined;
    });
    expect(await after(1)).toEqual(['ba']);
  });

  it('and reports a failure, also of a test by hand, until a repetition passes', async () => {
    const { swarm, after, listed, findings } = await tested();
    await after(1);
    swarm.fill = BROKEN;
    await swarm.run('data restore shop_pg --test --snapshot aa');
    expect(await findings()).toEqual([]);
    await swarm.run('data restore shop_pg --test');
    expect(await findings()).toMatchObject([
      { id: 'backup-test:shop_pg', why: expect.stringContaining('could not load the dump') },
    ]);
    expect(await listed()).toMatch(/shop_pg .*test failed; last good/);
    await swarm.cluster.step(10 * 60_000);
    expect([await after(1), await after(1), await after(3)]).toEqual([['ab'], ['ab'], []]);
    swarm.fill = GOOD;
    expect([await after(1), await findings()]).toEqual([['ab'], []]);
  });

  it('and reports snapshots that are gone, until the job is removed or a test by hand passes', async () => {
    const { swarm, after, findings } = await tested();
    const snapshots = swarm.snapshots.splice(0);
    await after(1);
    expect((await findings()).map(({ why }) => why)).toEqual(Array(2).fill(expect.stringContaining('has no snapshot')));
    swarm.snapshots = snapshots;
    await swarm.succeed('service rm shop_uploads-backup');
    await swarm.succeed('data restore shop_pg --test');
    expect(await findings()).toEqual([]);
    swarm.snapshots = [];
    await swarm.run('data restore shop_pg --test');
    expect(await findings()).toHaveLength(1);
  });

  it('only while the node has the space', async () => {
    const { swarm, disk, begin, after, listed, findings } = await tested();
    const { capacityBytes } = disk;
    await begin();
    disk.capacityBytes = 3 * 2 ** 30;
    await swarm.cluster.step(10_000);
    expect([swarm.extras(), await after(0), await findings()]).toEqual([[], [], []]);
    expect(await listed()).toMatch(
      /shop_pg was postponed: w2 had .* free space.*\n.*shop_uploads was postponed: .*needs 4/,
    );
    disk.capacityBytes = capacityBytes;
    expect(await after(1)).toEqual(['ab', 'ba']);
    expect(await listed()).not.toContain('postponed');
  });

  it('and reports two periods without a test, until one passes or tests are off', async () => {
    const { swarm, disk, after, findings } = await tested();
    const { capacityBytes } = disk;
    disk.capacityBytes = 3 * 2 ** 30;
    await swarm.succeed(`data backup shop_uploads ${JOB} --test-schedule off`);
    expect([await after(13 * 24), await findings()]).toEqual([[], []]);
    await after(25);
    expect(await findings()).toMatchObject([
      { code: 'backup-test-overdue', subject: 'shop_pg', why: expect.stringContaining('free space') },
    ]);
    disk.capacityBytes = capacityBytes;
    expect([await after(24), await findings()]).toEqual([['ab'], []]);
  });

  it('but not for ten minutes after a test by hand', async () => {
    const { swarm, after } = await tested();
    await after(0.4);
    await swarm.succeed('data restore shop_uploads --test');
    expect([await after(0), await after(0), await after(0), await after(0)].flat()).toEqual([]);
    expect([await after(0), await after(0)].flat()).toContain('ab');
  });

  it('only if the node has the memory for a second server', () => {
    const free = { diskBytes: 2 ** 40, inodes: Infinity, memoryBytes: 2 ** 31 };
    const lacks = ['files', 'postgres', 'redis'].map((kind) => {
      const plan = create(RestoreSchema, { volumes: [{ snapshot: { kind } }] });
      return shortage('w2', free, needsOf(plan, create(VolumeReportSchema), 2 ** 32));
    });
    expect(lacks).toEqual([undefined, undefined, 'w2 had 2 GiB of free memory, and the test needs 4.25 GiB']);
  });

  it('and does not blame the backup for a lost node', async () => {
    const { swarm, begin, after, findings } = await tested();
    await begin();
    await swarm.lose(swarm.home);
    expect([await after(2), await findings()]).toEqual([[], []]);
    await swarm.succeed('data restore shop_pg --yes');
  });

  it.each([
    ['a restore', 'data restore shop_pg --yes'],
    ['a restore', 'data restore shop_pg --test'],
    ['a move', 'data move shop_pg --to w3'],
    ['a backup', 'data backup shop_uploads'],
  ])('and gives way to %s: %s', async (work, command) => {
    const { swarm, begin, listed, findings } = await tested();
    swarm.backupMs = 5_000;
    await begin();
    expect((await swarm.succeed(command)).err).not.toContain('following');
    expect(await listed()).toContain(`shop_pg was postponed: it gave way to ${work}`);
    expect(await findings()).toEqual([]);
    expect(swarm.extras()).not.toContain('shop_pg.swarmkit-restore');
  });

  it('and gives way to a deployment', async () => {
    const { cluster, begin, listed } = await tested();
    await begin();
    const value = create(ServiceSpecSchema, {
      annotations: { name: 'wiki_web', labels: { [NAMESPACE_LABEL]: 'wiki' } },
      mode: { case: 'replicated', value: { replicas: 1n } },
      task: { runtime: { case: 'container', value: { image: 'web' } } },
    });
    async function* requests() {
      yield {
        stack: 'wiki',
        order: { id: 'first' },
        declared: { items: [{ object: { case: 'service' as const, value } }] },
      };
    }
    const deployments = createClient(
      Deployments,
      cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET),
    );
    await cluster.wait(deployments.deployStack(requests(), { signal: NEVER }));
    await cluster.step(5_000);
    expect(await listed()).toContain('shop_pg was postponed: it gave way to a deployment');
  });

  it('and keeps no secret from being removed with its jobs', async () => {
    const { swarm, cluster, begin, findings } = await tested();
    await begin();
    await swarm.succeed('service rm shop_pg-backup shop_uploads-backup');
    await swarm.succeed('secret rm keys');
    await cluster.step(10_000);
    expect([cluster.view(restores).filter(isUnderWay), swarm.extras(), await findings()]).toEqual([[], [], []]);
  });
});

describe('a repository is pruned once a day', () => {
  const pruners = ({ jobs }: RestoreSwarm) =>
    jobs.filter(({ spec }) => taskPrunes(spec)).map((task) => argsOf(task)[0]);

  it('by the leader, which reports a failure', async () => {
    const { swarm, cluster, findings } = await tested();
    swarm.fill = { ...GOOD, exitCode: BACKUP_FAILURES.notExpired.exitCode };
    cluster.clock.jump(24 * HOUR_MS);
    await swarm.succeed('data backup --stack shop');
    await cluster.step(HOUR_MS + 60_000);
    expect(pruners(swarm)).toEqual(['prune']);
    expect((await findings()).map(({ code }) => code)).toContain('repository-prune-failed');
  });

  it("by its job's first run, if it is on the node's own disk", async () => {
    const { swarm, cluster } = await tested();
    await swarm.succeed(`data backup shop_pg ${JOB} --bind /srv:/srv`);
    for (const hours of [24, 1, 1, 24]) {
      cluster.clock.jump(hours * HOUR_MS);
      await swarm.succeed('data backup shop_pg');
    }
    expect(pruners(swarm)).toEqual(['backup', 'backup']);
  });
});

it('notes uploads and SQLite files without a backup', async () => {
  const { swarm, cluster, disk } = await tested();
  const doctorAfter = async (file: string) => {
    for (const { files } of disk.volumes.values()) files.push(file);
    await cluster.step(11 * 60_000);
    return (await swarm.succeed('cluster doctor --verbose')).out.match(/Note: .* no backup/g);
  };
  expect(await doctorAfter('uploads/a')).toEqual(['Note: the uploads in volume shop_cache have no backup']);
  expect(await doctorAfter('a.sqlite')).toEqual(['Note: the SQLite database in volume shop_cache has no backup']);
  await swarm.succeed(`data backup shop_cache ${JOB}`);
  expect((await swarm.succeed('cluster doctor --verbose')).out).not.toContain('no backup');
});

describe('whole stacks', () => {
  it('are backed up by one command', async () => {
    const { swarm } = await tested();
    expect(await swarm.succeed('data backup --stack shop')).toMatchObject({
      out: 'shop_pg is backed up\nshop_uploads is backed up\n',
      err: expect.stringContaining('no job backs up shop_cache'),
    });
    await swarm.deploy({ web: { volumes: ['files'] } }, 'wiki');
    for (const [command, words] of Object.entries({
      backup: 'name a volume',
      'backup shop_pg --stack shop': 'name a volume',
      'backup --stack shoq': 'there is no stack shoq',
      'backup --stack wiki': 'give its volumes the label',
      'backup --stack shop --keep last=1': 'name its volume',
      'restore shop_pg --all': 'name the volumes',
      'restore --all --from shop': 'cannot be used with --from',
    })) {
      const { code, err } = await swarm.run(`data ${command}`);
      expect([command, code > 0, err]).toEqual([command, true, expect.stringContaining(words)]);
    }
  });

  it('are all restored by one command, which goes on after a refusal and can be repeated', async () => {
    const { swarm, cluster } = await tested();
    await swarm.deploy({ web: { volumes: ['files'] } }, 'wiki');
    await swarm.succeed(`data backup wiki_files ${JOB}`);
    swarm.snapshots.push({ id: 'ca', key: 'files', host: 'wiki' });
    expect((await swarm.succeed('data restore --all')).out).toBe('no stack has lost a volume\n');
    expect((await swarm.succeed('data restore --all --test')).out.match(/can be restored/g)).toHaveLength(3);
    for (const worker of cluster.workers) await swarm.lose(worker);
    await cluster.wait(cluster.addWorker().life?.node.ready ?? Promise.resolve());
    expect(await swarm.run('data restore --all --yes')).toMatchObject({
      code: 1,
      out: expect.stringContaining('wiki_files is restored'),
      err: expect.stringMatching(/stack shop: nothing was changed.*shop_cache, add --allow-empty/),
    });
    expect((await swarm.succeed('data restore --all --yes --allow-empty')).out).not.toContain('wiki_files');
    for (const [volume, id] of Object.entries({ shop_pg: 'ab', shop_uploads: 'ba', wiki_files: 'ca' })) {
      expect(swarm.found(volume)).toEqual(expect.arrayContaining(filesOf(id)));
    }
  });
});

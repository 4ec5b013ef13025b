import { assert, describe, expect, it } from 'vitest';

import {
  containerOfSpec,
  create,
  isRunnable,
  Mount_Type,
  nameOf,
  NAMESPACE_LABEL,
  ServiceSpecSchema,
  VolumeContent,
  withLabels,
} from '../../../src/api/index.js';
import { backupFindings, trustFindings } from '../../../src/features/backups/manager/index.js';
import { backedUpBy, lastBackups, settingsOf, usesSwarmKeys } from '../../../src/features/backups/model/index.js';
import { dataRecord, putDataRecord, servicesOf } from '../../../src/features/data/model/index.js';
import { labelFindings } from '../../../src/features/labels/manager/label-warnings.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { isDefaultBackup } from '../../../src/specs/job-kinds.js';
import { CRON_LABEL } from '../../../src/specs/labels.js';
import { by } from '../../../src/store/index.js';
import { CALL, deployUser, SET, swarm } from './repository-swarm.js';

const PG = '/var/lib/postgresql/data';
const REDIS = { image: 'redis', target: '/data' };

interface Given {
  readonly image?: string;
  readonly args?: string[];
  readonly target?: string;
  readonly stack?: string;
  readonly labels?: Record<string, string>;
  /** The volumes' names. The first is mounted at `target`. */
  readonly volumes?: readonly string[];
  readonly volumeLabels?: Record<string, string>;
}

/** A service as `docker stack deploy` sends it. Its volume is named as it is. */
function specOf(name: string, given: Given = {}) {
  const { image = 'postgres', args = [], target = PG, stack = 'shop', volumes = [`${stack}_${name}`] } = given;
  const volumeOptions = { labels: { [NAMESPACE_LABEL]: stack, ...given.volumeLabels } };
  const mounts = volumes.map((source, at) => ({
    type: Mount_Type.VOLUME,
    source,
    target: at === 0 ? target : `/${source}`,
    volumeOptions,
  }));
  const labels = { [NAMESPACE_LABEL]: stack, ...given.labels };
  return create(ServiceSpecSchema, {
    annotations: { name: `${stack}_${name}`, labels },
    mode: { case: 'replicated', value: { replicas: 1n } },
    task: { runtime: { case: 'container', value: { image, args, mounts } } },
  });
}

async function shop() {
  const world = await swarm();
  const { cluster, all } = world;
  world.storage.backupMs = 3_000;
  Object.assign(world.shell, { clock: cluster.clock });
  const codes = () =>
    [trustFindings, backupFindings].flatMap((find) => cluster.view((tx) => find(tx, 0))).map(({ code }) => code);
  const deploy = async (name: string, given?: Given) => {
    await cluster.wait(cluster.control().createService({ spec: specOf(name, given) }, CALL));
    await cluster.step(5_000);
  };
  const succeed = async (command: string | readonly string[]) => {
    expect(await world.run(command), String(command)).toMatchObject({ code: 0 });
    await cluster.step(2_000);
  };
  const jobs = () => all('service').filter((job) => backedUpBy(job) !== undefined);
  const schedules = () =>
    Object.fromEntries(jobs().map((job) => [backedUpBy(job), job.spec?.annotations?.labels[CRON_LABEL]]));
  const running = () => cluster.view((tx) => tx.find('task', by.all()).filter(isRunnable)).map(({ id }) => id);
  /** Stores what a node answers when the leader asks for a volume's content. */
  const classify = async (volume: string, content: VolumeContent) => {
    await cluster.wait(
      cluster.store.update((tx) => {
        const record = dataRecord(tx, volume);
        assert(record);
        putDataRecord(tx, new SeededRandom(1), { ...record, content });
      }),
    );
    await cluster.step(1_000);
  };
  return { ...world, codes, deploy, succeed, jobs, schedules, running, classify };
}

describe('with a repository', () => {
  it('a database is backed up on its node at night, whether it was deployed before or after', async () => {
    const { cluster, storage, deploy, succeed, jobs, schedules, running, codes } = await shop();
    await deploy('early');
    expect(codes()).toContain('database-without-backup');
    for (let count = 0; count < 2; count++)
      await cluster.wait(cluster.addWorker().life?.node.ready ?? Promise.reject());
    const before = running();
    await succeed([...SET.split(' '), '--schedule', '@yearly']);
    await deploy('late');
    expect(schedules()).toEqual({ shop_early: '0 1 * * *', shop_late: '37 1 * * *' });
    expect(jobs().map(settingsOf)).toContainEqual(expect.objectContaining({ host: 'shop', path: '/data/early' }));
    expect(running()).toEqual(expect.arrayContaining(before));
    expect(codes()).not.toContain('database-without-backup');
    expect(jobs().flatMap(labelFindings)).toEqual([]);

    const dayMs = 24 * 3_600_000;
    cluster.clock.jump(dayMs - (cluster.clock.nowMs() % dayMs) + 97 * 60_000);
    await cluster.step(120_000);
    for (const volume of ['shop_early', 'shop_late']) {
      expect(cluster.view((tx) => lastBackups(tx)(volume))?.succeededMs).toBeDefined();
      const run = storage.tasks.find(({ spec }) => containerOfSpec(spec)?.env.includes(`BACKUP_VOLUME=${volume}`));
      expect(run?.nodeId).toBe(cluster.view((tx) => dataRecord(tx, volume))?.nodeId);
      expect([usesSwarmKeys(run?.spec), containerOfSpec(run?.spec)?.env]).toEqual([
        true,
        expect.arrayContaining(['BACKUP_KIND=postgres']),
      ]);
      expect(cluster.view((tx) => servicesOf(tx, [volume])).map(nameOf)).toEqual([volume]);
    }
  });

  it('the volumes of one service share their minute, once they hold uploads or SQLite', async () => {
    const { deploy, succeed, schedules, classify } = await shop();
    await succeed(SET);
    await deploy('web', { image: 'web', target: '/state', volumes: ['shop_state', 'shop_uploads', 'shop_tmp'] });
    expect(schedules()).toEqual({});
    await classify('shop_state', VolumeContent.SQLITE);
    await deploy('db');
    await classify('shop_uploads', VolumeContent.UPLOADS);
    await classify('shop_state', VolumeContent.OTHER);
    expect(schedules()).toEqual({ shop_state: '0 1 * * *', shop_uploads: '0 1 * * *', shop_db: '37 1 * * *' });
  });

  it('caches and volumes with the label off get no job, and no note without a repository', async () => {
    const { deploy, succeed, schedules, codes } = await shop();
    await deploy('off', { volumeLabels: { 'com.swarmkit.backup': 'off' } });
    await deploy('listed', { labels: { 'com.swarmkit.backup.off': 'other, shop_listed' } });
    await deploy('declared', { labels: { 'com.swarmkit.data.keep': 'false' } });
    await deploy('unsaved', { ...REDIS, args: ['--save', ''] });
    await deploy('evicting', { ...REDIS, args: ['--maxmemory-policy', 'allkeys-lru'] });
    await deploy('bare', { ...REDIS, volumeLabels: { 'com.swarmkit.image-volume': 'true' } });
    expect(codes()).not.toContain('database-without-backup');
    await succeed(SET);
    await deploy('queue', REDIS);
    await deploy('unset', { volumeLabels: { 'com.swarmkit.backup': '' } });
    await deploy('logged', { ...REDIS, args: ['--save', '', '--appendonly', 'yes'] });
    expect(Object.keys(schedules()).sort()).toEqual(['shop_logged', 'shop_queue', 'shop_unset']);
    await succeed('service update shop_queue --label-add com.swarmkit.data.keep=false');
    expect(Object.keys(schedules())).toEqual(['shop_logged', 'shop_unset']);
  });

  it("the labels that docker passes on count, but not another stack's, and a mistyped one is refused", async () => {
    const { cluster, deploy, succeed, jobs, schedules, codes } = await shop();
    await succeed(SET);
    const volumeLabels = {
      'com.swarmkit.backup': '@hourly',
      'com.swarmkit.backup.keep': 'last=3',
      'com.swarmkit.backup.dump': 'env',
      'com.swarmkit.backup.load': 'cat',
    };
    await deploy('files', { image: 'web', target: '/files', volumeLabels });
    const guest = { stack: 'blog', image: 'reader', target: '/theirs', volumes: ['shop_files'] };
    await deploy('reader', { ...guest, volumeLabels: { 'com.swarmkit.backup': 'off' } });
    expect(schedules()).toEqual({ shop_files: '@hourly' });
    expect(jobs().map(settingsOf)).toMatchObject([{ keep: '--keep-last=3', dump: undefined }]);
    expect(codes()).not.toContain('backup-missing');
    for (const [label, problem] of [
      ['com.swarmkit.backups', 'no such label'],
      ['com.swarmkit.backup', 'write a schedule'],
    ] as const) {
      const spec = specOf('db', { volumeLabels: { [label]: 'daily' } });
      await expect(cluster.wait(cluster.control().createService({ spec }, CALL))).rejects.toThrow(problem);
    }
  });

  it('a default job gives way to an opt-out, a job of the user, a removal and the end of the repository', async () => {
    const { cluster, deploy, succeed, all, jobs, running } = await shop();
    await succeed(SET);
    for (const name of ['off', 'own', 'gone', 'last']) await deploy(name);
    const defaults = () => new Set(jobs().filter(isDefaultBackup).map(backedUpBy));
    const before = running();
    await succeed('service update shop_off --label-add com.swarmkit.backup.off=shop_off --detach');
    await succeed('data backup shop_own --schedule @weekly');
    expect(defaults()).toEqual(new Set(['shop_gone', 'shop_last']));
    expect(running()).toEqual(expect.arrayContaining(before));
    await succeed('data backup shop_gone');
    await succeed('service rm shop_gone');
    expect(all('service').filter((service) => nameOf(service).startsWith('shop_gone'))).toEqual([]);
    await cluster.wait(
      cluster.store.update((tx) => tx.remove('service', tx.find('service', by.name('shop_own-backup'))[0]?.id ?? '')),
    );
    await cluster.step(1_000);
    expect(defaults()).toEqual(new Set(['shop_last', 'shop_own']));
    await succeed('cluster backup --off');
    expect(jobs()).toEqual([]);
  });

  it('a stack can be removed with its volumes after a default backup', async () => {
    const { cluster, deploy, succeed, all } = await shop();
    await succeed(SET);
    await deploy('db');
    await succeed('data backup --stack shop');
    await succeed('stack rm shop --volumes --yes');
    expect([all('service').filter(isDefaultBackup), cluster.view((tx) => dataRecord(tx, 'shop_db'))]).toEqual([
      [],
      undefined,
    ]);
  });

  it('the role deploy may start the default jobs of its own volumes, and do nothing else with them', async () => {
    const { cluster, deploy, succeed, all, jobs } = await shop();
    await succeed(SET);
    await deploy('db');
    await deploy('db', { stack: 'blog' });
    const { control, asUser, logsOf } = await deployUser(cluster);
    expect(await asUser('data backup --stack shop')).toMatchObject({ code: 0, out: 'shop_db is backed up\n' });
    const run = all('service').find((service) => nameOf(service).startsWith('shop_db-default-backup-'));
    assert(run);
    expect(await logsOf(run.id)).toEqual(['own line']);
    for (const command of [
      'data backup blog_db',
      'service update shop_db-default-backup --image mine --detach',
      'service update shop_db-default-backup --label-add com.swarmkit.cron.run=now --env-add BACKUP_HOST=blog --detach',
      'service rm shop_db-default-backup',
      `service update ${nameOf(run)} --image mine --detach`,
      `service rm ${nameOf(run)}`,
    ]) {
      expect(await asUser(command), command).toMatchObject({ code: 1, err: expect.stringContaining('user ci') });
    }
    const spec = withLabels(specOf('mine'), { 'com.swarmkit.backup.default': 'true' });
    await expect(cluster.wait(control.createService({ spec }, CALL))).rejects.toThrow('user ci');
    expect(jobs().map(({ spec: stored }) => usesSwarmKeys(stored?.task))).toEqual([false, false]);
  });
});

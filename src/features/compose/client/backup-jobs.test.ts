import { expect, it } from 'vitest';
import { create, TaskSchema } from '../../../api/index.js';
import type { Named, Payload, Project } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { withBackupJobs } from './backup-jobs.js';
import { noteDifferentSchedules, withInheritedBackups } from './service-backups.js';

const SECRET: Payload = { name: 'shop-restic', external: true };
const WEB = { volumes: [{ type: 'volume', source: 'files', target: '/files' }] };
const DAILY = { 'com.swarmkit.backup': '@daily' };

interface Given {
  readonly labels?: Named<string>;
  readonly services?: Named<object>;
  readonly name?: string;
  readonly stack?: string;
  readonly hasSecret?: boolean;
}

function translated({ labels = DAILY, services, name = 'shop_files', stack = 'shop', hasSecret = true }: Given) {
  const remarks = new Remarks();
  const project: Project = { name: stack, services: { web: WEB, ...services }, volumes: { files: { name, labels } } };
  const changed = withBackupJobs(project, hasSecret ? SECRET : undefined, remarks);
  return { ...changed, obstacles: remarks.obstacles, notes: remarks.notes };
}

it('replaces the labels by a cron job whose snapshots follow the key, not the name', () => {
  const labels = { ...DAILY, 'com.swarmkit.backup.keep': 'last=2, yearly=5', team: 'a' };
  const { services, volumes, secrets, obstacles } = translated({ labels, name: 'restored' });
  expect([obstacles, volumes, secrets]).toEqual([
    [],
    { files: { name: 'restored', labels: { team: 'a' } } },
    { 'swarmkit-restic': SECRET },
  ]);
  expect(services['files-backup']).toMatchObject({
    environment: { BACKUP_HOST: 'shop', BACKUP_KEEP: '--keep-last=2 --keep-yearly=5' },
    volumes: [{ source: 'files', target: '/data/files', read_only: true }],
    deploy: { replicas: 0, labels: { 'com.swarmkit.cron': '@daily', 'com.swarmkit.backup.of': 'restored' } },
  });
});

it('takes image, secret, mounts and labels from a service with the name of the job', () => {
  const own = { image: 'mine', secrets: [{ source: 'keys', target: '/run/secrets/restic.env' }] };
  const labels = { 'com.swarmkit.cron.deadline': '48h' };
  const nas = { type: 'volume', source: 'nas', target: '/nas' };
  const base = { ...own, scale: 0, command: null, volumes: [nas], deploy: { labels } };
  const { services, secrets, obstacles } = translated({ services: { 'files-backup': base }, hasSecret: false });
  expect([obstacles, secrets]).toEqual([[], undefined]);
  expect(services['files-backup']).toMatchObject({ ...own, volumes: [nas, { source: 'files' }], deploy: { labels } });
});

it('gives the volume of each replica a job, which one service adjusts', () => {
  const web = { ...WEB, deploy: { replicas: 2, placement: { max_replicas_per_node: 1 } } };
  const name = '{{.Service.Name}}-{{.Task.Slot}}';
  const { services, volumes, obstacles } = translated({
    name,
    services: { web, 'files-backup': { image: 'mine', scale: 0 } },
  });
  expect([obstacles, Object.keys(services)]).toEqual([[], ['web', 'files-1-backup', 'files-2-backup']]);
  expect(volumes).toMatchObject({ files: { name }, 'files-2': { name: 'shop_web-2' } });
  expect(services['files-2-backup']).toMatchObject({
    image: 'mine',
    volumes: [{ source: 'files-2', target: '/data/files-2' }],
    deploy: { labels: { 'com.swarmkit.backup.of': 'shop_web-2' } },
  });
});

it('gives the job the schedule of its tests, and refuses a wrong one', () => {
  const testing = (value: string) => translated({ labels: { ...DAILY, 'com.swarmkit.backup.test': value } });
  expect(testing('off')).toMatchObject({
    obstacles: [],
    notes: [],
    services: { 'files-backup': { environment: { BACKUP_TEST: 'off' } } },
  });
  expect(testing('')).toEqual(translated({}));
  expect(JSON.stringify(testing('false').obstacles)).toMatch(/backup\.test.*off.*or a schedule/);
});

it('makes no job for a volume that only an inactive profile mounts', () => {
  const { services, obstacles } = translated({ services: { web: {} }, hasSecret: false });
  expect([Object.keys(services), obstacles]).toEqual([['web'], []]);
});

it.each<[Given, string]>([
  [{ hasSecret: false }, 'with swarmctl cluster backup --to restic.env --recovery-file FILE. For this stack alone'],
  [{ labels: { 'com.swarmkit.backup': 'true' } }, 'write a schedule such as'],
  [{ labels: { ...DAILY, 'com.swarmkit.backup.keep': 'daily=0' } }, 'write counts for'],
  [{ labels: { ...DAILY, 'com.swarmkit.backup.keep': '' } }, 'write counts for'],
  [{ labels: { ...DAILY, 'com.swarmkit.backup.changing': 'yes' } }, 'write fail or allow'],
  [{ labels: { 'com.swarmkit.backups': '@daily' } }, 'no such label'],
  [{ labels: { 'swarmkit.backup': '' } }, 'no such label'],
  [{ labels: { ...DAILY, 'com.swarmkit.bakup.keep': 'daily=1' } }, 'no such label'],
  [{ name: 'files{{.Node.ID}}' }, 'stands for several volumes'],
  [{ services: { agent: { ...WEB, deploy: { mode: 'global' } } } }, 'service agent has different files on each'],
  [{ services: { 'files-backup': { image: 'mine' } } }, 'a backup job has this name'],
  [{ services: { 'files-backup': { scale: 0, command: ['dump'] } } }, 'a backup job has this name'],
  [{ stack: 's'.repeat(40) }, "shorten the volume's key"],
])('refuses %j', (given, words) => {
  expect(translated(given).obstacles).toEqual([expect.stringContaining(words)]);
});

it('passes "off" on as a label of the service, and leaves the mount as it was', () => {
  const { services, volumes, obstacles } = translated({ labels: { 'com.swarmkit.backup': 'off' }, hasSecret: false });
  expect([obstacles, volumes?.['files']?.labels]).toEqual([[], {}]);
  expect(services).toEqual({ web: { ...WEB, deploy: { labels: { 'com.swarmkit.backup.off': 'shop_files' } } } });
});

it('takes an empty schedule, as from a variable that is not set, for none', () => {
  const empty = { 'com.swarmkit.backup': '' };
  const { services, volumes, obstacles } = translated({ labels: empty, hasSecret: false });
  expect([obstacles, volumes?.['files']?.labels, services]).toEqual([[], {}, { web: WEB }]);
  const labels = { ...empty, 'com.swarmkit.backup.pause': 'off' };
  expect(translated({ labels })).toMatchObject({ obstacles: [], volumes: { files: { labels } } });
});

it('leaves a setting without a schedule on the volume, for its default job', () => {
  const labels = { 'com.swarmkit.backup.pause': 'off' };
  expect(translated({ labels })).toMatchObject({ obstacles: [], notes: [], volumes: { files: { labels } } });
});

it.each(['com.swarmkit.schedule', 'com.swarmkit.backup.dump'])('says that %s alone does nothing', (label) => {
  const { services, notes } = translated({ labels: { [label]: '@daily' } });
  expect([Object.keys(services), notes]).toEqual([['web'], [expect.stringContaining('has no effect')]]);
});

it("gives an image's volume below a labelled one its job, and notes different schedules", () => {
  const remarks = new Remarks();
  const ofImage = { 'com.swarmkit.image-volume': 'true' };
  const mounts = [
    ['files', '/files', { ...DAILY, 'com.swarmkit.backup.load': 'cat' }],
    ['inner', '/files/data', ofImage],
    ['beside', '/files2', ofImage],
    ['logs', '/logs', { 'com.swarmkit.backup': '@hourly' }],
  ] as const;
  const web = { volumes: mounts.map(([source, target]) => ({ type: 'volume', source, target })) };
  const volumes = Object.fromEntries(mounts.map(([key, , labels]) => [key, { name: `shop_${key}`, labels }]));
  const project = withInheritedBackups(
    withBackupJobs({ name: 'shop', services: { web }, volumes }, SECRET, remarks),
    remarks,
  );
  expect(Object.keys(project.services)).toEqual(['web', 'files-backup', 'logs-backup', 'inner-backup']);
  expect(project.services['inner-backup']).toMatchObject({
    environment: { BACKUP_PATH: '/data/inner', BACKUP_VOLUME: 'shop_inner', BACKUP_EMPTY: 'allow' },
    volumes: [{ source: 'inner', target: '/data/inner' }],
    deploy: { labels: { 'com.swarmkit.cron': '@daily', 'com.swarmkit.backup.of': 'shop_inner' } },
  });
  expect(project.services['inner-backup']?.environment).not.toHaveProperty('BACKUP_LOAD');
  noteDifferentSchedules(project, remarks);
  expect(remarks.notes.at(-1)).toContain('services.web.volumes: they have different backup schedules');
});

it('gives the jobs to the slots that run, if an earlier scaling has left a gap', () => {
  const web = { deploy: { replicas: 2 }, volumes: [{ type: 'volume', source: 'kv', target: '/kv' }] };
  const volumes = { kv: { name: 'shop_kv-{{.Task.Slot}}', labels: { 'com.swarmkit.backup': '@daily' } } };
  const tasks = [2n, 3n].map((slot) => create(TaskSchema, { slot }));
  const { services } = withBackupJobs({ name: 'shop', services: { web }, volumes }, SECRET, new Remarks(), () => tasks);
  expect(Object.keys(services)).toEqual(['web', 'kv-2-backup', 'kv-3-backup']);
});

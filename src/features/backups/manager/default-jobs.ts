import {
  create,
  nameOf,
  ServiceSchema,
  stackOf,
  withLabels,
  type DataRecord,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { newId, type Component, type FeatureLog, type Isolation } from '../../../base/index.js';
import { isDefaultBackup, runsOf } from '../../../specs/job-kinds.js';
import { CRON_LABEL, DEFAULT_BACKUP_LABEL } from '../../../specs/labels.js';
import { isStock } from '../../../specs/node-programs.js';
import {
  by,
  runReconciler,
  type Index,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type WriteTransaction,
} from '../../../store/index.js';
import { changedByItself, madeByItself } from '../../automation/model/index.js';
import { DATA_KIND, servicesOf } from '../../data/model/index.js';
import { beginRecord, preparedCron } from '../../jobs/manager/cron-requests.js';
import { NAME_LENGTH_MAX, scheduleProblem } from '../../jobs/manager/index.js';
import type { LeaderJobDeps } from '../../jobs/manager/leader-jobs.js';
import {
  backedUpBy,
  jobEnvironment,
  ownSeries,
  seriesInStack,
  seriesOf,
  serviceNameFor,
  settingsOf,
  SWARM_REPOSITORY_KIND,
  swarmRepositorySettings,
  volumeMountsOf,
  type JobSettings,
  type Series,
} from '../model/index.js';
import { writtenWith } from '../model/service-volumes.js';
import { NO_STACK, standaloneJob } from '../model/standalone-job.js';
import { wantedBackups, type WantedBackup } from './default-rules.js';
import { labelSettings } from './volume-labels.js';

/** A deployment names its own job `VOLUME-backup`, and must find that name free. */
const PURPOSE = 'default-backup';

/** The minutes from 1:00 to 4:59 UTC. The step has no factor in common with their number, and keeps the first apart. */
const NIGHT = { firstMinute: 60, minutes: 240, step: 37 };

/** The schedules of default jobs, in the order in which they are given out. */
const SCHEDULES = Array.from({ length: NIGHT.minutes }, (_, at) => {
  const minute = NIGHT.firstMinute + ((at * NIGHT.step) % NIGHT.minutes);
  return `${minute % 60} ${Math.floor(minute / 60)} * * *`;
});

/** All backup jobs, and the default ones also by their volume and their schedule. */
const JOBS: Index<Service> = {
  keys: (job) => {
    const volume = backedUpBy(job);
    if (volume === undefined) return undefined;
    return isDefaultBackup(job) ? ['all', `of ${volume}`, `at ${scheduleOf(job)}`] : 'all';
  },
  same: (a, b) => a.spec === b.spec,
};

/**
 * Keeps a default job for each volume that `wantedBackups` names, while the swarm has a repository. Such a job is in no
 * stack and no revision, so deployments neither see nor change it. Its spec has no keys: each run gets them.
 */
export class DefaultJobs implements Component {
  /** Whether the last round has found no job to keep or remove. Without a repository, no further round is needed. */
  #isIdle = false;

  constructor(private readonly deps: LeaderJobDeps & { readonly log: FeatureLog }) {}

  run(signal: AbortSignal): Promise<void> {
    const reconciler: Reconciler = {
      tables: ['service', 'resource', 'node'],
      filter: mayChangeJobs,
      observe: () => undefined,
      act: (_pace, isolation) => this.#reconcile(isolation),
    };
    return runReconciler(() => reconciler, this.deps, signal);
  }

  async #reconcile(isolation: Isolation): Promise<undefined> {
    const { store } = this.deps;
    if (this.#isIdle && store.view(swarmRepositorySettings) === undefined) return undefined;
    await store.batch((batch) => {
      const wanted = batch.update(backupsToSchedule);
      const jobs = batch.update(defaultJobs);
      this.#isIdle = wanted.length + jobs.length === 0;
      const byVolume = new Map(jobs.map((job) => [backedUpBy(job), job]));
      const kept = new Set(wanted.map(({ record }) => byVolume.get(record.volume)));
      for (const job of jobs.filter((one) => !kept.has(one)))
        isolation.run(job.id, () => batch.update((tx) => removeDefaultJob(tx, job)));
      const jobsByStack = Map.groupBy(batch.update(allBackupJobs), ({ spec }) => stackOf(spec));
      for (const backup of wanted) {
        const { volume } = backup.record;
        const series = seriesFor(backup.record, jobsByStack.get(backup.record.stack) ?? []);
        isolation.run(volume, () => batch.update((tx) => this.#put(tx, backup, series, byVolume.get(volume))));
      }
    });
    return undefined;
  }

  #put(tx: WriteTransaction, backup: WantedBackup, series: Series, old: Service | undefined): void {
    const { clock, random } = this.deps;
    const { record, mount } = backup;
    // The labels' own commands are left out: this job has the rights of an admin, and their author may not.
    const asked = { ...labelSettings(mount.volumeOptions?.labels ?? {}), dump: undefined, load: undefined };
    const settings = { ...asked, ...series, volume: record.volume, schedule: scheduleFor(tx, backup, old), turn: 0 };
    if (old !== undefined && hasSettings(old, settings)) return;
    const specNamed = (name: string): ServiceSpec => {
      const spec = withLabels(standaloneJob({ name, settings, mount }), { [DEFAULT_BACKUP_LABEL]: 'true' });
      return preparedCron(spec, old, clock.nowMs());
    };
    const cause = { kind: 'other', isExempt: false, reason: `volume ${record.volume} needs backups` } as const;
    if (old !== undefined) return tx.update('service', changedByItself(old, specNamed(nameOf(old)), cause, 'kept'));
    const id = newId(random);
    const job = create(ServiceSchema, { id, spec: specNamed(freeName(tx, record, id)), specVersion: {} });
    tx.create('service', madeByItself(job, cause));
    beginRecord(tx, job, random, clock.nowMs());
  }
}

function defaultJobs(tx: ReadTransaction): readonly Service[] {
  return allBackupJobs(tx).filter(isDefaultBackup);
}

/** Removes the job with its runs, whose containers would keep the volume from being deleted. */
function removeDefaultJob(tx: WriteTransaction, job: Service): void {
  for (const { id } of [...runsOf(tx, nameOf(job)), job]) tx.remove('service', id);
}

function allBackupJobs(tx: ReadTransaction): readonly Service[] {
  return tx.find('service', by.key(JOBS, 'all'));
}

/** A stock node neither pauses nor dumps, so each backup of a running database would fail there. */
function backupsToSchedule(tx: ReadTransaction): readonly WantedBackup[] {
  if (swarmRepositorySettings(tx) === undefined) return [];
  return wantedBackups(tx).filter(({ record, schedule }) => schedule !== undefined || !isOnStockNode(tx, record));
}

export function isOnStockNode(tx: ReadTransaction, { nodeId }: DataRecord): boolean {
  const node = tx.get('node', nodeId);
  return node !== undefined && isStock(node);
}

function mayChangeJobs(event: ObjectEvent): boolean {
  if (event.table === 'resource') return [DATA_KIND, SWARM_REPOSITORY_KIND.name].includes(event.object.kind);
  if (event.table === 'node') return event.kind === 'update' && isStock(event.object) !== isStock(event.oldObject);
  if (event.table !== 'service') return false;
  const versions = event.kind === 'update' ? [event.object, event.oldObject] : [event.object];
  return versions.some(({ spec }) => volumeMountsOf(spec?.task).length > 0);
}

function scheduleOf(job: Service | undefined): string {
  return job?.spec?.annotations?.labels[CRON_LABEL] ?? '';
}

function hasSettings(job: Service, settings: JobSettings): boolean {
  const stored = settingsOf(job);
  const textOf = (one: Parameters<typeof jobEnvironment>[0]): string => JSON.stringify(jobEnvironment(one));
  return stored !== undefined && scheduleOf(job) === settings.schedule && textOf(stored) === textOf(settings);
}

/** The volumes of one service get one minute, so that they share a pause. Any other gets the least used minute. */
function scheduleFor(tx: ReadTransaction, { record, schedule }: WantedBackup, old: Service | undefined): string {
  if (schedule !== undefined && scheduleProblem(schedule) === undefined) return schedule;
  if (SCHEDULES.includes(scheduleOf(old))) return scheduleOf(old);
  const partners = writtenWith(servicesOf(tx, [record.volume]), record.volume);
  const ofPartners = tx.find('service', by.or(...partners.map((volume) => by.key(JOBS, `of ${volume}`))));
  const partner = ofPartners.find((job) => SCHEDULES.includes(scheduleOf(job)));
  if (partner !== undefined) return scheduleOf(partner);
  const countAt = (time: string): number => tx.find('service', by.key(JOBS, `at ${time}`)).length;
  return SCHEDULES.reduce((best, time) => (countAt(time) < countAt(best) ? time : best));
}

/**
 * The series that a label in the Compose file would give the volume, so that its snapshots continue when one is added.
 * A key with `name:` may have taken that series for another volume.
 */
function seriesFor({ volume, stack }: DataRecord, jobs: readonly Service[]): Series {
  const usual = seriesInStack(stack, volume);
  const hasTakenIt = (job: Service): boolean => {
    const series = stackOf(job.spec) === stack && backedUpBy(job) !== volume ? ownSeries(job) : undefined;
    return series !== undefined && series.path === usual?.path;
  };
  return usual === undefined || jobs.some(hasTakenIt) ? seriesOf(NO_STACK, volume) : usual;
}

function freeName(tx: ReadTransaction, { volume, keptFor }: DataRecord, id: string): string {
  const stem = keptFor?.service ?? volume;
  const nameFor = (purpose: string): string =>
    serviceNameFor(stem.slice(0, NAME_LENGTH_MAX - purpose.length - 1), purpose);
  const isFree = tx.find('service', by.name(nameFor(PURPOSE))).length === 0;
  return nameFor(isFree ? PURPOSE : `${PURPOSE}-${id.slice(0, 6)}`);
}

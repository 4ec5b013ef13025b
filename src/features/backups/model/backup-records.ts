// How the runs of a backup job have ended. The last success is stored, so that it outlasts its run.
import {
  create,
  createdMs,
  isComplete,
  nameOf,
  ResourceSchema,
  statusMs,
  TaskState,
  updatedMs,
  type Service,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { runsOf } from '../../../specs/job-kinds.js';
import { by, putResource, removeResource, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import type { LastBackupLookup } from '../../data/model/last-backup.js';
import { CRON_STOPPED_LABEL } from '../../jobs/model/labels.js';
import { backedUpBy, volumeMountsOf } from './backup-job.js';
import { testStatusOf } from './backup-tests.js';

const KIND = { name: 'com.swarmkit.backup.record', description: 'The last successful run of each backup job' };

/** A run of a backup job that has ended. */
export interface EndedBackup {
  readonly startedMs: number;
  readonly endedMs: number;
}

/**
 * Returns a function that tells the backup status of a volume. Of several jobs for one volume, the job with the latest
 * success counts. The function reads the services once, however many volumes it is asked about.
 */
export function lastBackups(tx: ReadTransaction): LastBackupLookup {
  let jobs: ReadonlyMap<string | undefined, readonly Service[]> | undefined;
  return (volume) => {
    jobs ??= Map.groupBy(tx.find('service', by.all()), backedUpBy);
    return (jobs.get(volume) ?? [])
      .map((job) => {
        const { succeeded, failed } = backupsBy(tx, job);
        return {
          job: job.spec?.annotations?.name ?? '',
          succeededMs: succeeded?.endedMs,
          startedMs: succeeded?.startedMs,
          hasFailed: failed !== undefined,
          test: testStatusOf(tx, job),
        };
      })
      .sort((a, b) => (b.succeededMs ?? 0) - (a.succeededMs ?? 0) || (a.job < b.job ? -1 : 1))[0];
  };
}

/** The job's last successful run, and the last run that has failed since. Only runs for its current volume count. */
export function backupsBy(
  tx: ReadTransaction,
  job: Service,
): { readonly succeeded: EndedBackup | undefined; readonly failed: (EndedBackup & { run: Service }) | undefined } {
  const volume = backedUpBy(job);
  const runs = runsOf(tx, nameOf(job))
    .filter(({ spec }) => volumeMountsOf(spec?.task).some(({ source }) => source === volume))
    .flatMap((run) => endOf(tx, run) ?? []);
  const succeeded = newest([...runs.filter(({ hasSucceeded }) => hasSucceeded), ...recorded(tx, job)]);
  // Runs may overlap. One with wrong settings can still be trying when a later one, with the correction, has succeeded.
  const isLater = ({ startedMs, endedMs }: EndedBackup): boolean =>
    succeeded === undefined || (startedMs >= succeeded.startedMs && endedMs > succeeded.endedMs);
  const laterFailures = runs.filter((run) => !run.hasSucceeded && isLater(run));
  return { succeeded, failed: newest(laterFailures) };
}

/** Stores the last success of a backup job, because the run and its tasks will be removed. */
export function recordBackup(tx: WriteTransaction, random: Random, job: Service): void {
  const volume = backedUpBy(job);
  const last = volume === undefined ? undefined : backupsBy(tx, job).succeeded;
  if (volume === undefined || last === undefined || last.endedMs === recorded(tx, job)[0]?.endedMs) return;
  const labels = { volume, startedMs: `${last.startedMs}`, endedMs: `${last.endedMs}` };
  putResource(tx, random, KIND, create(ResourceSchema, { annotations: { name: recordName(job.id), labels } }));
}

export function removeBackupRecord(tx: WriteTransaction, jobId: string): void {
  removeResource(tx, recordName(jobId));
}

function recordName(jobId: string): string {
  return `${KIND.name}/${jobId}`;
}

/**
 * The stored last success of the job, as a list of at most one. Users can overwrite resources, so a record with invalid
 * times or another volume is ignored.
 */
function recorded(tx: ReadTransaction, job: Service): readonly EndedBackup[] {
  const labels = tx.find('resource', by.name(recordName(job.id)))[0]?.annotations?.labels ?? {};
  const startedMs = Number(labels['startedMs']);
  const endedMs = Number(labels['endedMs']);
  const areTimes = [startedMs, endedMs].every((ms) => !Number.isNaN(new Date(ms).getTime()));
  return areTimes && labels['volume'] === backedUpBy(job) ? [{ startedMs, endedMs }] : [];
}

/** When and how a run has ended. Undefined while it may still succeed. */
function endOf(tx: ReadTransaction, run: Service): (EndedBackup & { run: Service; hasSucceeded: boolean }) | undefined {
  const tasks = tx.find('task', by.service(run.id));
  const completed = tasks.find(isComplete);
  const start = { run, startedMs: createdMs(run), hasSucceeded: completed !== undefined };
  if (completed !== undefined) return { ...start, endedMs: statusMs(completed) };
  if (run.spec?.annotations?.labels[CRON_STOPPED_LABEL] !== undefined) {
    return { ...start, endedMs: updatedMs(run) };
  }
  const hasEnded = tasks.length > 0 && tasks.every(({ desiredState }) => desiredState > TaskState.COMPLETE);
  return hasEnded ? { ...start, endedMs: Math.max(...tasks.map(statusMs)) } : undefined;
}

function newest<T extends EndedBackup>(runs: readonly T[]): T | undefined {
  return runs.toSorted((a, b) => b.endedMs - a.endedMs)[0];
}

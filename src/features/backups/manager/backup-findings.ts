// The findings about backup jobs: failed, overdue, unable to start, or missing.
import {
  createdMs,
  joinReasons,
  msFromTimestamp,
  nameOf,
  taskReason,
  type Finding,
  type Service,
} from '../../../api/index.js';
import { argv, HOUR_MS, remedy, type Remedy } from '../../../base/index.js';
import { runsOf } from '../../../specs/job-kinds.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { isPerSlot, volumeInSlot, volumePattern } from '../../data/model/index.js';
import {
  cronProblem,
  cronRun,
  cronSettings,
  nextTime,
  recordOf,
  scheduledSinceMs,
  type CronRun,
} from '../../jobs/manager/index.js';
import {
  backedUpBy,
  BACKUP_LABEL,
  backupFailureOf,
  backupsBy,
  uncoveredReplicas,
  scheduleIn,
  volumeMountsOf,
  type EndedBackup,
  type UncoveredReplica,
} from '../model/index.js';

/**
 * How late a backup may be before it is reported, unless its run is still working. This covers an election, a reboot
 * and the pull of the image.
 */
const LATE_MS = 5 * 60_000;

/**
 * A run that is still working is not reported for `ms`, or for `factor` times the duration of the last good run if that
 * is longer.
 */
const SLOW = { ms: HOUR_MS, factor: 2 };

/** If each replica of a service has its own volume, missing backups are reported only up to this slot. */
const SLOTS_MAX = 20n;

type BackupFinding = Omit<Finding, 'id' | 'severity' | 'subject' | 'serviceId'>;

interface Job {
  readonly service: Service;
  readonly name: string;
  readonly volume: string;
  readonly succeeded: EndedBackup | undefined;
}

/**
 * At most one finding for each backup job, which replaces the usual findings of a cron job. Also one finding for each
 * volume that has the backup label but no job, or that lacks the job which the other replicas' volumes have.
 */
export function backupFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  const services = tx.find('service', by.all());
  const covered = new Set<string>();
  const findings: Finding[] = [];
  const report = (service: Service, key: string, problem: BackupFinding): void => {
    const subject = nameOf(service);
    findings.push({ id: `backup:${key}`, severity: 'warning', subject, serviceId: service.id, ...problem });
  };
  for (const service of services) {
    const volume = backedUpBy(service);
    if (volume === undefined) continue;
    covered.add(volume);
    const { succeeded, failed } = backupsBy(tx, service);
    const job = { service, name: nameOf(service), volume, succeeded };
    const problem =
      failed === undefined
        ? (overdueFinding(tx, job, nowMs) ?? pendingFinding(tx, job, nowMs))
        : failedFinding(job, stateOf(tx, failed.run));
    if (problem !== undefined) report(service, job.name, problem);
  }
  for (const service of services) {
    for (const { volume, schedule } of requestsOf(service)) {
      if (!covered.has(volume)) report(service, volume, missingFinding(service, volume, schedule));
      covered.add(volume);
    }
    const tasksOf = () => tx.find('task', by.service(service.id));
    for (const replica of uncoveredReplicas(service, tasksOf, services).slice(0, Number(SLOTS_MAX))) {
      if (!covered.has(replica.volume)) report(service, replica.volume, replicaFinding(service, replica));
      covered.add(replica.volume);
    }
  }
  return findings;
}

function failedFinding(job: Job, { name, failure: task, stopped, endedMs = 0 }: CronRun): BackupFinding {
  const known = stopped === undefined ? backupFailureOf(task) : undefined;
  const cause = stopped ?? known?.why ?? (task === undefined ? 'its task lost its node' : taskReason(task));
  const inspect = remedy('see', argv`swarmctl service logs ${name}`, 'then:', argv`swarmctl data backup ${job.volume}`);
  return {
    code: 'backup-failed',
    what: `the last backup of volume ${job.volume} ${stopped === undefined ? 'failed' : 'was stopped'}`,
    why: joinReasons(cause, lastSuccess(job)),
    ...remedy(known?.remedy, inspect),
    sinceMs: endedMs,
    ...(task && { taskId: task.id }),
  };
}

/** Reports a backup that is late. Only the time counts, whatever has kept the run from starting or ending. */
function overdueFinding(tx: ReadTransaction, job: Job, nowMs: number): BackupFinding | undefined {
  const { service, succeeded } = job;
  // A job with invalid cron labels is skipped here, because it has a finding of its own.
  const settings = cronProblem(service.spec) === undefined ? cronSettings(service.spec) : undefined;
  // When a run is removed, `scheduledSinceMs` becomes that run's scheduled time. Subtracting 1 ms keeps that time due.
  const fromMs = Math.max(succeeded?.endedMs ?? 0, createdMs(service), scheduledSinceMs(service) - 1);
  const dueMs = settings && nextTime(settings.schedule, settings.zone, fromMs);
  if (dueMs === undefined || nowMs < dueMs + LATE_MS) return undefined;
  const runs = runsOf(tx, job.name).map((run) => stateOf(tx, run));
  const [run] = runs.filter(({ state }) => state === 'running').sort((a, b) => a.createdMs - b.createdMs);
  const usualMs = succeeded === undefined ? 0 : succeeded.endedMs - succeeded.startedMs;
  // Only a run that began on time counts as slow. Otherwise a late run would end the finding before it has succeeded.
  const isSlow = run?.isAlive === true && run.unplaced === undefined && run.createdMs < dueMs + LATE_MS;
  if (isSlow && nowMs < dueMs + Math.max(SLOW.ms, SLOW.factor * usualMs)) return undefined;
  const { why, ...fix } = obstacle(tx, job, run);
  return {
    code: 'backup-overdue',
    what: `the backup of volume ${job.volume} is overdue`,
    why: `${why}; ${lastSuccess(job)}`,
    ...fix,
    sinceMs: dueMs,
  };
}

/**
 * Reports a run for which the scheduler finds no node. Without this, a run that was started by hand would go unnoticed
 * until the next scheduled backup is overdue.
 */
function pendingFinding(tx: ReadTransaction, job: Job, nowMs: number): BackupFinding | undefined {
  const run = runsOf(tx, job.name)
    .map((service) => stateOf(tx, service))
    .find(({ unplaced }) => unplaced !== undefined && nowMs >= createdMs(unplaced) + LATE_MS);
  if (run === undefined) return undefined;
  const { why, ...fix } = obstacle(tx, job, run);
  return {
    code: 'backup-pending',
    what: `the backup of volume ${job.volume} does not start`,
    why: `${why}; ${lastSuccess(job)}`,
    ...fix,
    sinceMs: run.createdMs,
  };
}

/** Why the job has no new backup, and what to do. */
function obstacle(tx: ReadTransaction, job: Job, run: CronRun | undefined): Pick<BackupFinding, 'why' | keyof Remedy> {
  const now = argv`swarmctl data backup ${job.volume}`;
  if (run?.unplaced !== undefined) {
    const why = `its run cannot be scheduled: ${taskReason(run.unplaced)}`;
    const restore = argv`swarmctl data restore ${job.volume}`;
    return { why, ...remedy('see', argv`swarmctl task why ${run.unplaced.id}`, 'if the node is lost:', restore) };
  }
  if (run !== undefined) {
    const stuck = remedy('if it is stuck:', argv`swarmctl service rm ${run.name}`, 'then', now);
    return { why: `run ${run.name} has not ended`, ...remedy('see', argv`swarmctl service logs ${run.name}`, stuck) };
  }
  if (isHeld(tx.find('cluster', by.all())[0])) {
    return { why: 'the swarm is on hold', ...remedy(argv`swarmctl cluster release`, 'or:', now) };
  }
  const skipped = recordOf(tx, job.service.id)?.skipped.at(-1);
  const isCause = skipped !== undefined && skipped.lastMs > (job.succeeded?.endedMs ?? 0);
  return { why: isCause ? skipped.text : 'no run has started', ...remedy(now) };
}

/**
 * The service's volumes whose mounts still have the backup label. `docker stack deploy` passes the label on to the
 * mount, and only the leader's default job can serve it.
 */
function requestsOf({ id, spec }: Service): readonly { readonly volume: string; readonly schedule: string }[] {
  return volumeMountsOf(spec?.task).flatMap(({ source, volumeOptions }) => {
    const schedule = scheduleIn(volumeOptions?.labels);
    if (schedule === undefined) return [];
    const pattern = volumePattern(source, id, spec?.annotations) ?? source;
    const replicas = isPerSlot(pattern) && spec?.mode.case === 'replicated' ? spec.mode.value.replicas : 1n;
    const length = Number(replicas < SLOTS_MAX ? replicas : SLOTS_MAX);
    return Array.from({ length }, (_, at) => ({ volume: volumeInSlot(pattern, BigInt(at + 1)), schedule }));
  });
}

function missingFinding({ meta }: Service, volume: string, schedule: string): BackupFinding {
  return {
    code: 'backup-missing',
    what: `volume ${volume} asks for backups, and gets none`,
    why: `its label ${BACKUP_LABEL} needs a repository of the swarm, and a volume that is on one node`,
    ...remedy(scheduleCommand(volume, schedule)),
    sinceMs: msFromTimestamp(meta?.updatedAt),
  };
}

function replicaFinding({ meta }: Service, { volume, otherJob }: UncoveredReplica): BackupFinding {
  const schedule = otherJob.spec?.annotations?.labels[CRON_LABEL] ?? '';
  return {
    code: 'backup-missing',
    what: `volume ${volume} gets no backups, unlike ${backedUpBy(otherJob)}`,
    why: 'its service was scaled, and only swarmctl stack deploy makes a job for each replica',
    ...remedy('set replicas in the Compose file and deploy it, or:', scheduleCommand(volume, schedule)),
    sinceMs: msFromTimestamp(meta?.updatedAt),
  };
}

function scheduleCommand(volume: string, schedule: string) {
  const shown = /^[\w*/,@ -]+$/.test(schedule) ? schedule : 'SCHEDULE';
  return argv`swarmctl data backup ${volume} --schedule ${shown} --secret SECRET`;
}

function stateOf(tx: ReadTransaction, run: Service): CronRun {
  return cronRun(run, tx.find('task', by.service(run.id)));
}

function lastSuccess({ succeeded }: Job): string {
  if (succeeded === undefined) return 'this job has not backed it up yet';
  return `the last good one is from ${new Date(succeeded.endedMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

// Starts runs of backup jobs, and reads what their logs say.
import { hasFailed, isComplete, LogStream, statusMs, type Service, type Task } from '../../../api/index.js';
import { oneLine } from '../../../base/index.js';
import { startRun } from '../../jobs/client/cron.js';
import type { JobEvent } from '../../jobs/client/job.js';
import type { Connection, Report } from '../../connection.js';
import { logOf } from '../../jobs/model/single-run.js';
import { jobOfVolume, noJob } from '../model/index.js';
import { notesIn } from '../model/pipe.js';
import { failureOf } from '../model/reading-jobs.js';
import { partnersOf } from '../model/service-volumes.js';
import { backupJobs } from './repository.js';

/**
 * What is reported while a job with restic runs. An `errors` event has the last lines that a failed task has printed.
 */
export type ScriptEvent = JobEvent | { readonly kind: 'errors'; readonly lines: readonly string[] };

/** The job that backs up a volume. */
export async function backupJobOf(connection: Connection, volume: string): Promise<Service> {
  const jobs = await backupJobs(connection);
  const job = jobOfVolume(jobs, volume);
  if (job !== undefined) return job;
  throw noJob(volume, jobs, 'label it in its Compose project, or add --schedule and --secret');
}

/** Starts backup runs. Starting a volume's run also starts those of its partners, so that they share one pause. */
export class BackupRuns {
  readonly #runs = new Map<string, Promise<Service>>();

  constructor(private readonly connection: Connection) {}

  /** The volumes for which a run was requested. */
  get volumes(): readonly string[] {
    return [...this.#runs.keys()];
  }

  /** Returns the volume's run. It is started now, unless it was already started together with a partner's. */
  async of(volume: string): Promise<Service> {
    const started = this.#runs.get(volume);
    if (started !== undefined) return started;
    const { services } = await this.connection.control.listServices({}, this.connection.call);
    const run = await this.#start(volume);
    const partners = partnersOf(services, volume).filter((partner) => !this.#runs.has(partner));
    await Promise.allSettled(partners.map((partner) => this.#start(partner)));
    return run;
  }

  #start(volume: string): Promise<Service> {
    const run = backupJobOf(this.connection, volume).then((job) => startRun(this.connection, job));
    this.#runs.set(volume, run);
    return run;
  }
}

/** Why a run of a backup job has failed, with the remedy. Undefined if none of its tasks has. */
export async function whyRunFailed(
  connection: Connection,
  run: Service,
  report: Report<ScriptEvent>,
): Promise<string | undefined> {
  const { tasks } = await connection.control.listTasks({ filters: { serviceIds: [run.id] } }, connection.call);
  const [last] = tasks.filter(hasFailed).sort((a, b) => statusMs(b) - statusMs(a));
  return last && explainFailure(connection, last, report);
}

/** The notes and warnings in the log of a successful run, such as the length of its pause. */
export async function notesOfRun(
  { control, call, logs, signal }: Connection,
  run: Service,
): Promise<readonly string[]> {
  const { tasks } = await control.listTasks({ filters: { serviceIds: [run.id] } }, call);
  const task = tasks.find(isComplete);
  const log = task === undefined ? '' : await logOf(logs, task.id, LogStream.STDOUT, signal).catch(() => '');
  return notesIn(log).map((line) => oneLine(line));
}

/** Reports the last errors of a task that did not complete, and returns its reason with the remedy. */
export async function explainFailure(connection: Connection, task: Task, report: Report<ScriptEvent>): Promise<string> {
  const { reason, lines } = await failureOf(task, connection.logs, connection.signal);
  if (lines.length > 0) await report({ kind: 'errors', lines });
  return reason;
}

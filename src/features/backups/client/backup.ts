import { hasFailed, statusMs, type Service } from '../../../api/index.js';
import type { Connection, Report } from '../../connection.js';
import { backupJobs, jobOfVolume, noJob } from './repository.js';
import { explainFailure, type ScriptEvent } from './run-script.js';

/** The job that backs up a volume. */
export async function backupJobOf(connection: Connection, volume: string): Promise<Service> {
  const jobs = await backupJobs(connection);
  const job = jobOfVolume(jobs, volume);
  if (job !== undefined) return job;
  throw noJob(volume, jobs, 'label it in its Compose project, or add --schedule and --secret');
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

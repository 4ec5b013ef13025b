import { create, RestoreRequestSchema, type Restore, type RestoredVolume, type TaskSpec } from '../../../api/index.js';
import type { WriteTransaction } from '../../../store/index.js';
import { createJob } from '../../jobs/manager/leader-jobs.js';
import { serviceNameFor } from '../model/index.js';
import type { RestoreDeps } from './restore-jobs.js';
import { placeOf, settingsFor } from './restore-records.js';
import { fillTask } from './restore-sources.js';
import { isStarting, startTask } from './restore-starts.js';

/** In place of the id of a job that starts later. An earlier leader finds no such job, and so switches nothing. */
export const PENDING_JOB = 'pending';

/** Leaves space for the rest in the 63 characters of a job's name. */
const NAME_PART_MAX = 44;

/** Starts the jobs of a plan, except those whose servers need settings that are restored first. */
export function withFirstJobs(tx: WriteTransaction, plan: Restore, deps: RestoreDeps): Restore {
  const started = (one: RestoredVolume): RestoredVolume => {
    if (one.snapshot === undefined || one.loadedWith !== '') return one;
    const waits = settingsFor(plan, one).some(({ snapshot }) => snapshot !== undefined);
    return { ...one, jobId: waits ? PENDING_JOB : startFill(tx, plan, one, deps) };
  };
  return { ...plan, settings: plan.settings.map(started), volumes: plan.volumes.map(started) };
}

/** Returns the id of the job that fills the volume, or afterwards starts its service. */
export function startFill(tx: WriteTransaction, restore: Restore, one: RestoredVolume, deps: RestoreDeps): string {
  const request = restore.request ?? create(RestoreRequestSchema);
  const task = (isStarting(one) ? startTask : fillTask)(tx, request, one, deps.judgeEntry, restore);
  return createJobFor(tx, one, task, deps);
}

/** Returns the id of the job that takes back what a trial start has written to the volume's files. */
export function startReset(tx: WriteTransaction, restore: Restore, one: RestoredVolume, deps: RestoreDeps): string {
  const request = restore.request ?? create(RestoreRequestSchema);
  return createJobFor(tx, one, fillTask(tx, request, one, deps.judgeEntry, restore, true), deps);
}

function createJobFor(tx: WriteTransaction, one: RestoredVolume, task: TaskSpec, deps: RestoreDeps): string {
  const { volume, nodeId } = placeOf(one);
  const name = serviceNameFor(volume.slice(0, NAME_PART_MAX), 'restore');
  return createJob(tx, { name, task, nodeId }, deps);
}

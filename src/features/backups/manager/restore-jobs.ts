// The jobs that the leader starts for a restore: listing snapshots, filling a volume, the trial start, and the reset.
import {
  create,
  isComplete,
  LogStream,
  noticeInLine,
  RestoreRequestSchema,
  warningNotice,
  type Logs,
  type Notice,
  type Restore,
  type RestoredVolume,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { Code, errorText, oneLine, SwarmError, type FeatureLog } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import type { WriteTransaction } from '../../../store/index.js';
import type { Replacer } from '../../data/manager/index.js';
import { createJob } from '../../jobs/manager/leader-jobs.js';
import { logOf } from '../../jobs/model/single-run.js';
import { parseSnapshots, serviceNameFor, type Snapshot, type WantedSnapshots } from '../model/index.js';
import type { JudgeEntry } from '../model/job-author.js';
import { notesIn, scratchIn } from '../model/pipe.js';
import { failureOf } from '../model/reading-jobs.js';
import { resticTask } from '../model/restic-task.js';
import { withLeaderJob } from './leader-job.js';
import type { SessionDeps } from './repository-session.js';
import { placeOf, settingsFor } from './restore-records.js';
import { fillTask } from './restore-sources.js';
import { isStarting, startTask } from './restore-starts.js';

/** Stored in place of the id of a job that starts later. */
export const PENDING_JOB = 'pending';

/** How many characters of a volume's name go into the name of its job. A service's name has at most 63. */
const NAME_PART_MAX = 44;

export interface RestoreDeps extends SessionDeps {
  readonly log: FeatureLog;
  readonly replacer: Replacer;
  readonly judgeEntry: JudgeEntry;
  readonly connectLogs: () => RpcClient<typeof Logs>;
}

/** Why a task did not complete, with the remedy, and its last errors. */
export function explain(task: Task, { connectLogs }: RestoreDeps, signal: AbortSignal): ReturnType<typeof failureOf> {
  return failureOf(task, connectLogs(), signal);
}

/** The notes in the log of a completed load or trial start. A log that cannot be read only gives a warning. */
export async function notesOf(task: Task, { connectLogs }: RestoreDeps, signal: AbortSignal): Promise<Notice[]> {
  if (scratchIn(task.spec) === undefined) return [];
  try {
    return notesIn(await logOf(connectLogs(), task.id, LogStream.STDOUT, signal)).map((line) =>
      noticeInLine(oneLine(line)),
    );
  } catch (error) {
    signal.throwIfAborted();
    return [warningNotice(`cannot read whether the load has left out an index or a trigger: ${errorText(error)}`)];
  }
}

/** Runs a job that lists the snapshots of volumes. If the leader is lost meanwhile, the next leader removes the job. */
export function listSnapshots(
  repository: TaskSpec,
  { nodeId, wanted }: { readonly nodeId: string; readonly wanted: WantedSnapshots },
  deps: RestoreDeps,
  signal: AbortSignal,
): Promise<readonly Snapshot[]> {
  const task = resticTask({ task: repository }, { kind: 'snapshots', wanted });
  const job = { name: 'swarmctl-snapshots', task, nodeId };
  const read = async (ended: Task): Promise<readonly Snapshot[]> => {
    if (isComplete(ended)) return parseSnapshots(await logOf(deps.connectLogs(), ended.id, LogStream.STDOUT, signal));
    const { reason, lines } = await explain(ended, deps, signal);
    const quoted = lines.length === 0 ? '' : ` (it said: ${lines.slice(-2).join('; ')})`;
    throw new SwarmError(Code.ABORTED, `cannot read the snapshots: ${reason}${quoted}`);
  };
  return withLeaderJob(deps, job, read, signal);
}

/**
 * Starts the jobs that fill the volumes of a plan, and returns the plan with their ids. A job is left pending if its
 * scratch server needs copies of settings volumes, which are filled first.
 */
export function withFirstJobs(tx: WriteTransaction, plan: Restore, deps: RestoreDeps): Restore {
  const started = (restored: RestoredVolume): RestoredVolume => {
    if (restored.snapshot === undefined || restored.loadedWith !== '') return restored;
    const waits = settingsFor(plan, restored).some(({ snapshot }) => snapshot !== undefined);
    return { ...restored, jobId: waits ? PENDING_JOB : startFill(tx, plan, restored, deps) };
  };
  return { ...plan, settings: plan.settings.map(started), volumes: plan.volumes.map(started) };
}

/** Starts the job that fills the volume, or its trial start if that is the current step. Returns the job's id. */
export function startFill(tx: WriteTransaction, restore: Restore, restored: RestoredVolume, deps: RestoreDeps): string {
  const request = restore.request ?? create(RestoreRequestSchema);
  const task = (isStarting(restored) ? startTask : fillTask)(tx, request, restored, deps.judgeEntry, restore);
  return createJobFor(tx, restored, task, deps);
}

/** Starts the job that undoes what a trial start has written to the volume's files. Returns the job's id. */
export function startReset(
  tx: WriteTransaction,
  restore: Restore,
  restored: RestoredVolume,
  deps: RestoreDeps,
): string {
  const request = restore.request ?? create(RestoreRequestSchema);
  return createJobFor(tx, restored, fillTask(tx, request, restored, deps.judgeEntry, restore, true), deps);
}

function createJobFor(tx: WriteTransaction, restored: RestoredVolume, task: TaskSpec, deps: RestoreDeps): string {
  const { volume, nodeId } = placeOf(restored);
  const name = serviceNameFor(volume.slice(0, NAME_PART_MAX), 'restore');
  return createJob(tx, { name, task, nodeId }, deps);
}

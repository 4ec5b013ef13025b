// Who runs `restic prune`, which frees the space of expired snapshots: the leader once a day, or a run of the job.
import { containerOfSpec, type Service, type TaskSpec } from '../../../api/index.js';
import { DAY_MS } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { resticActionOf } from './background-jobs.js';
import { backupsBy } from './backup-records.js';
import { variableIn } from './job-settings.js';
import { hasOwnRepository, ownRepository } from './swarm-repository.js';

/** Tells a run not to prune. Only the leader sets it, so a stored job that an earlier leader runs still prunes. */
export const NO_PRUNE_VARIABLE = 'BACKUP_NO_PRUNE';

/**
 * Whether the leader prunes the job's repository. It does if the job's secrets alone say which repository that is. With
 * a mount, such as a node's own disk, or with variables of restic, equal secrets can lead to different repositories.
 */
export function isPrunedByLeader(job: Service): boolean {
  if (!hasOwnRepository(job.spec)) return true;
  const { mounts = [], configs = [], env = [] } = containerOfSpec(ownRepository(job)) ?? {};
  return mounts.length + configs.length === 0 && !env.some((entry) => /^(RESTIC|RCLONE)_/.test(entry));
}

/** Whether the job's next run prunes. If the leader does not, the first successful run of each day does. */
export function runPrunes(tx: ReadTransaction, job: Service, nowMs: number): boolean {
  if (isPrunedByLeader(job)) return false;
  const lastMs = backupsBy(tx, job).succeeded?.startedMs ?? 0;
  return Math.floor(lastMs / DAY_MS) !== Math.floor(nowMs / DAY_MS);
}

export function taskPrunes(task: TaskSpec | undefined): boolean {
  const action = resticActionOf(task);
  if (action !== 'backup') return action === 'prune';
  return variableIn(containerOfSpec(task)?.env ?? [], NO_PRUNE_VARIABLE) === undefined;
}

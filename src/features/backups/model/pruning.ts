// Who runs `restic prune`, which frees the space of expired snapshots: the leader once a day, or a run of the job.
import { containerOfSpec, type Service, type TaskSpec } from '../../../api/index.js';
import { DAY_MS } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { resticActionOf } from './background-jobs.js';
import { backupsBy } from './backup-records.js';
import { variableIn } from './job-settings.js';
import { hasOwnRepository, ownRepository } from './swarm-repository.js';

/**
 * The variable that tells a run not to prune. It is not stored in the job, but added to each run by the leader. So runs
 * still prune under a stock leader, which does not prune by itself.
 */
export const NO_PRUNE_VARIABLE = 'BACKUP_NO_PRUNE';

/**
 * Whether the leader prunes the job's repository, instead of the job's runs. The leader tells repositories apart by
 * their secrets, so it prunes only those that the secrets alone identify. With a mount, a config or a variable of
 * restic, jobs with equal secrets may use different repositories.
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

/** Whether the task runs `restic prune`, by itself or at the end of a backup. */
export function taskPrunes(task: TaskSpec | undefined): boolean {
  const action = resticActionOf(task);
  if (action !== 'backup') return action === 'prune';
  return variableIn(containerOfSpec(task)?.env ?? [], NO_PRUNE_VARIABLE) === undefined;
}

import { containerOfSpec, type TaskSpec } from '../../../api/index.js';
import { resticActionOf } from './background-jobs.js';

/**
 * The prefix of a session's shell command. A session is a task that only sleeps, while the leader runs restic in it.
 */
export const IDLE_SCRIPT = 'trap exit TERM; sleep';

/**
 * Whether the task may run on a node whose disk is full. Sessions, backups, listings, trial starts and unlocks may,
 * because they fill no volume.
 */
export function suitsFullDisk(task: TaskSpec): boolean {
  const isIdle = containerOfSpec(task)?.command[2]?.startsWith(IDLE_SCRIPT) === true;
  return isIdle || ['backup', 'snapshots', 'start', 'unlock'].includes(resticActionOf(task) ?? '');
}

import { containerOfSpec, type TaskSpec } from '../../../api/index.js';
import { resticActionOf } from './background-jobs.js';

/** The beginning of the script of an idle task, in which the leader runs restic by exec. */
export const IDLE_SCRIPT = 'trap exit TERM; sleep';

/** Whether a node with a full disk may run the task: it stores, reads or tries a backup, and fills no volume. */
export function suitsFullDisk(task: TaskSpec): boolean {
  const isIdle = containerOfSpec(task)?.command[2]?.startsWith(IDLE_SCRIPT) === true;
  return isIdle || ['backup', 'snapshots', 'start', 'unlock'].includes(resticActionOf(task) ?? '');
}

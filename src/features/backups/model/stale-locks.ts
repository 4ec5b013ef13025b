// Decides which killed tasks may have left a lock in the repository, and builds the task that removes it.
import {
  containerOfSpec,
  taskState,
  TaskState,
  type ConfigReference,
  type Mount,
  type SecretReference,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { CRON_OF_LABEL, isPreviewTask, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { resticActionOf } from './background-jobs.js';
import { IDLE_SCRIPT } from './disk-use.js';
import { seriesIn } from './job-settings.js';
import { BACKUP_PIPE_LABEL } from './labels.js';
import { SCRATCH_FILES } from './pipe.js';
import { resticTask, withContainer } from './restic-task.js';
import { RESTORE_ROOT } from './script.js';

/** The actions of the backup script that lock the repository. */
const LOCKING_ACTIONS = ['backup', 'restore', 'reset', 'load', 'check', 'prune'];

/** The exit codes after a kill or a power cut. After SIGTERM, restic removes its lock itself. */
const KILLED_EXIT_CODES = [137, 255];

/** By default, a container's host name is the first 12 characters of its id. Source: Docker Engine. */
const HOSTNAME_LENGTH = 12;

/**
 * Whether the task ran restic with a lock, and was killed. Only a node's report that the container has ended counts: on
 * a node that is down or was removed, restic may still run, and need its lock.
 */
export function mayHaveLeftLock(task: Task): boolean {
  const state = taskState(task);
  if (state !== TaskState.FAILED && state !== TaskState.SHUTDOWN) return false;
  const { containerId = '', pid = 0, exitCode = 0 } = task.status?.runtimeStatus.value ?? {};
  const isKilled = containerId !== '' && pid === 0 && KILLED_EXIT_CODES.includes(exitCode);
  // Tasks with a host name of the user's choice are skipped, because a restic that still runs may share that name.
  return isKilled && containerOfSpec(task.spec)?.hostname === '' && takesLocks(task);
}

/**
 * Builds the task that removes the locks of a killed task. A lock names a host and a process, and `restic unlock`
 * removes the locks of its own host whose process is gone. So the new task gets the killed task's host name, and its
 * secrets, networks and mounts for the repository.
 */
export function unlockingTask({ spec, status }: Task): TaskSpec | undefined {
  const container = containerOfSpec(spec);
  if (spec === undefined || container === undefined) return undefined;
  const { [BACKUP_PIPE_LABEL]: _, ...labels } = container.labels;
  const backedUpPath = seriesIn(container.env)?.path;
  const isData = ({ target }: Mount): boolean => target === backedUpPath || target.startsWith(`${RESTORE_ROOT}/`);
  const task = withContainer(spec, {
    hostname: status?.runtimeStatus.value?.containerId.slice(0, HOSTNAME_LENGTH) ?? '',
    labels,
    mounts: container.mounts.filter((mount) => !isData(mount)),
    secrets: container.secrets.filter(isForRestic),
    configs: container.configs.filter(isForRestic),
  });
  return resticTask({ task }, { kind: 'unlock' });
}

function takesLocks({ spec, serviceAnnotations }: Task): boolean {
  const labels = serviceAnnotations?.labels ?? {};
  const isRunOrLeaderJob = labels[CRON_OF_LABEL] !== undefined || labels[ONE_OFF_OF_LABEL] === '';
  const isSession = containerOfSpec(spec)?.command[2]?.startsWith(IDLE_SCRIPT) === true;
  const runsRestic = isSession || LOCKING_ACTIONS.includes(resticActionOf(spec) ?? '');
  return isRunOrLeaderJob && runsRestic && !isPreviewTask(spec);
}

function isForRestic({ target }: SecretReference | ConfigReference): boolean {
  return target.case !== 'file' || !target.value.name.startsWith(SCRATCH_FILES);
}

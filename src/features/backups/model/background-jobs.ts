// Recognises the jobs that the leader starts on its own: automatic tests, listings, checks, prunes and unlocks.
import { containerOfSpec, type Service, type TaskSpec } from '../../../api/index.js';
import { CRON_OF_LABEL, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { by, type WriteTransaction } from '../../../store/index.js';
import { PROGRAM_NAME, variableIn } from './job-settings.js';

/**
 * The variable that marks the task of an automatic restore test. With it, the script takes no lock in the repository,
 * because backups would have to wait for that lock.
 */
export const AUTOMATIC_VARIABLE = 'BACKUP_AUTOMATIC';

/** The action that a task passes to the backup script, such as `backup` or `prune`. Undefined for other tasks. */
export function resticActionOf(task: TaskSpec | undefined): string | undefined {
  const container = containerOfSpec(task);
  return container?.command.at(-1) === PROGRAM_NAME ? container.args[0] : undefined;
}

/**
 * Whether the service is a job that the leader has started on its own and can repeat later. Such a job must not make a
 * user's command fail.
 */
export function isBackgroundJob({ spec }: Service): boolean {
  const isLeaderJob = spec?.annotations?.labels[ONE_OFF_OF_LABEL] === '';
  const action = isLeaderJob ? resticActionOf(spec.task) : undefined;
  if (action === undefined) return false;
  const isTest = variableIn(containerOfSpec(spec?.task)?.env ?? [], AUTOMATIC_VARIABLE) !== undefined;
  return isTest || ['snapshots', 'check', 'prune', 'unlock'].includes(action);
}

/**
 * Removes the background jobs that use the secrets or configs of a service that is being removed. Otherwise these jobs
 * would block the removal of the secrets and configs, and so of the whole stack.
 */
export function removeBackgroundJobs(tx: WriteTransaction, { spec }: Service): void {
  const labels = spec?.annotations?.labels ?? {};
  const isRun = labels[ONE_OFF_OF_LABEL] !== undefined || labels[CRON_OF_LABEL] !== undefined;
  if (isRun) return;
  const { secrets = [], configs = [] } = containerOfSpec(spec?.task) ?? {};
  const references = [
    ...secrets.map(({ secretId }) => by.referencedSecret(secretId)),
    ...configs.map(({ configId }) => by.referencedConfig(configId)),
  ];
  for (const reference of references) {
    for (const { id } of tx.find('service', reference).filter(isBackgroundJob)) tx.remove('service', id);
  }
}

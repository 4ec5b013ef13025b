// Recognises the jobs that the leader starts on its own: automatic tests, listings, checks, prunes and unlocks.
import { containerOfSpec, type Service, type TaskSpec } from '../../../api/index.js';
import { CRON_OF_LABEL, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { by, type WriteTransaction } from '../../../store/index.js';
import { PROGRAM_NAME, variableIn } from './job-settings.js';

/** Marks the task of an automatic test. It takes no lock in the repository, because backups would wait for that. */
export const AUTOMATIC_VARIABLE = 'BACKUP_AUTOMATIC';

/** What a task of the backup program does, such as `backup` or `prune`. Undefined for other tasks. */
export function resticActionOf(task: TaskSpec | undefined): string | undefined {
  const container = containerOfSpec(task);
  return container?.command.at(-1) === PROGRAM_NAME ? container.args[0] : undefined;
}

/** Whether it is a job of the leader that can be repeated later. Such a job must not make a user's command fail. */
export function isBackgroundJob({ spec }: Service): boolean {
  const isLeaderJob = spec?.annotations?.labels[ONE_OFF_OF_LABEL] === '';
  const action = isLeaderJob ? resticActionOf(spec.task) : undefined;
  if (action === undefined) return false;
  const isTest = variableIn(containerOfSpec(spec?.task)?.env ?? [], AUTOMATIC_VARIABLE) !== undefined;
  return isTest || ['snapshots', 'check', 'prune', 'unlock'].includes(action);
}

/**
 * Removes the background jobs that use the secrets or configs of a service that is being removed. They would block the
 * removal of those, and so of the whole stack.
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

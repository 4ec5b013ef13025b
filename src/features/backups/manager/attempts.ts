// The stored outcome of the leader's own periodic work: backups of the swarm, and checks and prunes of repositories.
import {
  BackupAttemptsSchema,
  create,
  msFromTimestamp,
  timestampFromMs,
  type BackupAttempts,
} from '../../../api/index.js';
import { by, removeResource, resourceKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';

export const ATTEMPTS_KIND = {
  name: 'com.swarmkit.backup.attempts',
  description: 'How the backups of the swarm and the checks of repositories have gone',
};

/** The subject, or record key, of the attempts to back up the swarm's state. All other subjects name repositories. */
export const STATE_SUBJECT = 'state';

const ATTEMPTS = resourceKind(ATTEMPTS_KIND, BackupAttemptsSchema, ({ subject }) => subject);

export const putAttempts = ATTEMPTS.put;

/** The stored attempts for a subject, or an empty record. */
export function attemptsOf(tx: ReadTransaction, subject: string): BackupAttempts {
  return ATTEMPTS.get(tx, subject) ?? create(BackupAttemptsSchema, { subject });
}

/** Removes the records of the subjects for which `isGone` is true. */
export function removeAttempts(tx: WriteTransaction, isGone: (subject: string) => boolean): void {
  for (const resource of tx.find('resource', by.resourceKind(ATTEMPTS_KIND.name))) {
    if (isGone(ATTEMPTS.recordIn(resource)?.subject ?? '')) removeResource(tx, resource.annotations?.name ?? '');
  }
}

/**
 * The record after one more attempt.
 * @param error empty for a success.
 */
export function withAttempt(before: BackupAttempts, nowMs: number, error: string): BackupAttempts {
  const lastAttempt = timestampFromMs(nowMs);
  if (error !== '') return { ...before, lastAttempt, error, failures: before.failures + 1 };
  return { ...before, lastAttempt, error, failures: 0, lastSuccess: lastAttempt, successes: before.successes + 1 };
}

export function lastAttemptMs({ lastAttempt }: BackupAttempts): number {
  return msFromTimestamp(lastAttempt);
}

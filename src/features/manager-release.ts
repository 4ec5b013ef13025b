import { isEarlierRelease, OLDEST_RELEASE, tooOldRefusal } from '../specs/oldest-release.js';
import type { Connection } from './connection.js';

/** The manager answers by itself, without the leader. */
const ANSWER_TIMEOUT_MS = 2_000;

/**
 * Refuses a manager that says that its release is too old for this client. Stock Docker does not know the question. If
 * it fails for another reason, the client's own calls report that better.
 */
export async function refuseTooOldManager({
  operator,
  signal,
}: Pick<Connection, 'operator' | 'signal'>): Promise<void> {
  const answer = await operator.examine({}, { signal, timeoutMs: ANSWER_TIMEOUT_MS }).catch(() => undefined);
  if (isEarlierRelease(answer?.self?.version, OLDEST_RELEASE)) throw tooOldRefusal('this manager');
}

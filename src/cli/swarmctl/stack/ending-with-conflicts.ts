import { Code, isSwarmError, oneLine } from '../../../base/index.js';
import { conflictNotes } from '../../../client/text/conflicts.js';
import { ManagerSilent } from '../../../features/connection.js';
import { Failure } from '../render/report.js';
import type { Session } from '../session.js';

/** Waits for a change of a stack, and then shows the conflicts in its files, even if the change has failed. */
export async function endingWithConflicts(session: Session, stack: string, wait: Promise<void>): Promise<void> {
  try {
    await wait;
  } catch (error) {
    const isVerdict =
      error instanceof Failure || isSwarmError(error, Code.ABORTED) || isSwarmError(error, Code.DEADLINE_EXCEEDED);
    if (isVerdict && !(error instanceof ManagerSilent)) await showConflicts(session, stack);
    throw error;
  }
  await showConflicts(session, stack);
}

/** Each notice gets one line, even if a name in it has a line end. */
async function showConflicts(session: Session, stack: string): Promise<void> {
  const notices = await conflictNotes(session, stack);
  await session.report.notices(notices.map((notice) => ({ ...notice, text: oneLine(notice.text) })));
}

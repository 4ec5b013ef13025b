import type { Notice } from '../../api/index.js';
import { Code, isSwarmError, oneLine } from '../../base/index.js';
import { conflictNotes } from '../../client/text/conflicts.js';
import { ManagerSilent } from '../../features/connection.js';
import { leftDatabaseNotes, readLeftDatabaseNotes, type Subject } from '../../features/data/client/left-databases.js';
import { recordedVolumes } from '../../features/data/client/node-volumes.js';
import { Failure } from './render/report.js';
import type { Session } from './session.js';

export async function tellLeftDatabases(session: Session, subject: Subject): Promise<void> {
  await show(session, await readLeftDatabaseNotes(session, subject));
}

/** The same after waiting for a change, even one that has failed, and for a stack also the conflicts in its files. */
export async function endingWithLeftDatabases(session: Session, subject: Subject, wait: Promise<void>): Promise<void> {
  const conflicts = async () => ('stack' in subject ? conflictNotes(session, subject.stack) : []);
  try {
    await wait;
  } catch (error) {
    const isVerdict =
      error instanceof Failure || isSwarmError(error, Code.ABORTED) || isSwarmError(error, Code.DEADLINE_EXCEEDED);
    if (!isVerdict || error instanceof ManagerSilent) throw error;
    await show(session, await conflicts());
    await show(session, leftDatabaseNotes(await recordedVolumes(session).catch(() => []), subject));
    throw error;
  }
  await show(session, await conflicts());
  await tellLeftDatabases(session, subject);
}

/** Each notice gets one line, even if a name in it has a line end. */
function show({ report }: Session, notices: readonly Notice[]): Promise<void> {
  return report.notices(notices.map((notice) => ({ ...notice, text: oneLine(notice.text) })));
}

import { Code, isSwarmError, oneLine } from '../../base/index.js';
import { conflictNotes } from '../../client/text/conflicts.js';
import { ManagerSilent } from '../../features/connection.js';
import { leftDatabaseNotes, readLeftDatabaseNotes, type Subject } from '../../features/data/client/left-databases.js';
import { recordedVolumes } from '../../features/data/client/node-volumes.js';
import { errorLine, ReportedFailure } from './program.js';
import type { Session } from './session.js';

/** Ends a command with the notes about left databases. */
export async function tellLeftDatabases(session: Session, subject: Subject): Promise<void> {
  await session.notes(await readLeftDatabaseNotes(session, subject));
}

/**
 * The same after waiting for a change, and for a stack also the conflicts in its files. If the change has failed or taken
 * too long, the lines follow the error.
 */
export async function endingWithLeftDatabases(session: Session, subject: Subject, wait: Promise<void>): Promise<void> {
  const conflicts = async () => ('stack' in subject ? conflictNotes(session, subject.stack) : []);
  try {
    await wait;
  } catch (error) {
    if (error instanceof ManagerSilent) throw error;
    const isVerdict = isSwarmError(error, Code.ABORTED) || isSwarmError(error, Code.DEADLINE_EXCEEDED);
    if (!isVerdict) throw error;
    const lines = [
      ...(await conflicts()),
      ...leftDatabaseNotes(await recordedVolumes(session).catch(() => []), subject),
    ];
    if (lines.length === 0) throw error;
    await session.note(errorLine(error) + lines.map(oneLine).join('\n'));
    throw new ReportedFailure();
  }
  await session.notes(await conflicts());
  await tellLeftDatabases(session, subject);
}

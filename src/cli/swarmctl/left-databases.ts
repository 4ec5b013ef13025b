import { Code, isSwarmError, oneLine } from '../../base/index.js';
import { conflictNotes } from '../../client/text/conflicts.js';
import { ManagerSilent } from '../../features/connection.js';
import { leftDatabaseNotes, readLeftDatabaseNotes, type Subject } from '../../features/data/client/left-databases.js';
import { recordedVolumes } from '../../features/data/client/node-volumes.js';
import { Failure } from './render/report.js';
import type { Session } from './session.js';

export async function tellLeftDatabases(session: Session, subject: Subject): Promise<void> {
  await session.report.tell((await readLeftDatabaseNotes(session, subject)).map(oneLine));
}

/** The same after waiting for a change, even one that has failed, and for a stack also the conflicts in its files. */
export async function endingWithLeftDatabases(session: Session, subject: Subject, wait: Promise<void>): Promise<void> {
  const conflicts = async () => ('stack' in subject ? (await conflictNotes(session, subject.stack)).map(oneLine) : []);
  try {
    await wait;
  } catch (error) {
    const isVerdict =
      error instanceof Failure || isSwarmError(error, Code.ABORTED) || isSwarmError(error, Code.DEADLINE_EXCEEDED);
    if (!isVerdict || error instanceof ManagerSilent) throw error;
    await session.report.tell(await conflicts());
    await session.report.tell(leftDatabaseNotes(await recordedVolumes(session).catch(() => []), subject).map(oneLine));
    throw error;
  }
  await session.report.tell(await conflicts());
  await tellLeftDatabases(session, subject);
}

import { noteNotice, warningNotice, type DataVolume, type LeftDatabase, type Notice } from '../../../api/index.js';
import { errorText, isSwarmError } from '../../../base/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { recordedVolumes } from './node-volumes.js';

/** The stack or the service about whose databases a command reports. */
export type Subject = Pick<LeftDatabase, 'stack'> | Pick<LeftDatabase, 'service'>;

/**
 * A notice for each volume with a database that the stack or service once served, and no longer uses. It is a note
 * if the user has probably intended that (`isMeant`), as by removing the stack, and otherwise a warning. Warnings come
 * last.
 */
export function leftDatabaseNotes(volumes: readonly DataVolume[], subject: Subject): readonly Notice[] {
  return volumes
    .flatMap(({ left }) => left ?? [])
    .filter(({ stack, service }) => ('stack' in subject ? stack === subject.stack : service === subject.service))
    .sort((a, b) => Number(b.isMeant) - Number(a.isMeant))
    .map(({ text, isMeant }) => (isMeant ? noteNotice(text) : warningNotice(text)));
}

/**
 * Asks the leader for the volumes, and returns their {@link leftDatabaseNotes}. Commands call this after a change that
 * has succeeded, so an error does not fail the command, and is returned as a note.
 */
export async function readLeftDatabaseNotes(connection: Connection, subject: Subject): Promise<readonly Notice[]> {
  try {
    return leftDatabaseNotes(await withRetries(connection, () => recordedVolumes(connection)), subject);
  } catch (error) {
    if (!isSwarmError(error) || connection.signal.aborted) throw error;
    return [noteNotice(`cannot check the volumes (${errorText(error)}): see swarmctl data ls`)];
  }
}

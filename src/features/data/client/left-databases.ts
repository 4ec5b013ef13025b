import type { DataVolume, LeftDatabase } from '../../../api/index.js';
import { errorText, isSwarmError } from '../../../base/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { recordedVolumes } from './node-volumes.js';

/** The stack or the service whose databases are meant. */
export type Subject = Pick<LeftDatabase, 'stack'> | Pick<LeftDatabase, 'service'>;

/** A line for each database that the stack or service has left in a volume. Warnings come last. */
export function leftDatabaseNotes(volumes: readonly DataVolume[], subject: Subject): readonly string[] {
  return volumes
    .flatMap(({ left }) => left ?? [])
    .filter(({ stack, service }) => ('stack' in subject ? stack === subject.stack : service === subject.service))
    .sort((a, b) => Number(b.isMeant) - Number(a.isMeant))
    .map(({ text, isMeant }) => `${isMeant ? 'note' : 'warning'}: ${text}`);
}

/**
 * Asks the leader for {@link leftDatabaseNotes}. An error becomes a note, because the change before it has succeeded.
 */
export async function readLeftDatabaseNotes(connection: Connection, subject: Subject): Promise<readonly string[]> {
  try {
    return leftDatabaseNotes(await withRetries(connection, () => recordedVolumes(connection)), subject);
  } catch (error) {
    if (!isSwarmError(error) || connection.signal.aborted) throw error;
    return [`note: cannot check the volumes (${errorText(error)}): see swarmctl data ls`];
  }
}

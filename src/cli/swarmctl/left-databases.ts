import type { DataVolume, LeftDatabase } from '../../api/index.js';
import { Code, errorText, isSwarmError } from '../../base/index.js';
import { patiently } from '../../features/connection.js';
import { recordedVolumes } from '../../features/data/client/node-volumes.js';
import { errorLine, ReportedFailure } from './program.js';
import { oneLine } from './render/text.js';
import type { Session } from './session.js';

/** Whose databases a command tells of. */
type Subject = Pick<LeftDatabase, 'stack'> | Pick<LeftDatabase, 'service'>;

/**
 * Ends a command with a line for each database that the stack or service has left in a volume. A change that was made
 * does not fail because this look does.
 */
export async function tellLeftDatabases(session: Session, subject: Subject): Promise<void> {
  try {
    for (const line of leftLines(await patiently(session, () => recordedVolumes(session)), subject)) {
      await session.note(line);
    }
  } catch (error) {
    if (!isSwarmError(error) || session.signal.aborted) throw error;
    await session.note(oneLine(`note: cannot check the volumes (${errorText(error)}): see swarmctl data ls`));
  }
}

/** The same after waiting for a change. If that has failed or taken too long, the lines follow the error. */
export async function endingWithLeftDatabases(session: Session, subject: Subject, wait: Promise<void>): Promise<void> {
  try {
    await wait;
  } catch (error) {
    const isVerdict = isSwarmError(error, Code.ABORTED) || isSwarmError(error, Code.DEADLINE_EXCEEDED);
    const lines = isVerdict ? leftLines(await recordedVolumes(session).catch(() => []), subject) : [];
    if (lines.length === 0) throw error;
    await session.note(errorLine(error) + lines.join('\n'));
    throw new ReportedFailure();
  }
  await tellLeftDatabases(session, subject);
}

/** Warnings come last. */
function leftLines(volumes: readonly DataVolume[], subject: Subject): readonly string[] {
  return volumes
    .flatMap(({ left }) => left ?? [])
    .filter(({ stack, service }) => ('stack' in subject ? stack === subject.stack : service === subject.service))
    .sort((a, b) => Number(b.isMeant) - Number(a.isMeant))
    .map(({ text, isMeant }) => oneLine(`${isMeant ? 'note' : 'warning'}: ${text}`));
}

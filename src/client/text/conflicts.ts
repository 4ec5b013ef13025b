import { noteNotice, timestampFromMs, warningNotice, type Notice } from '../../api/index.js';
import { argv, Code, commandLine, errorText, isSwarmError } from '../../base/index.js';
import type { Connection } from '../../features/connection.js';
import { listConflicts, type Conflict } from '../../features/folders/client/conflicts.js';
import { ago } from './age.js';

/** By the version that is not in use. */
export const CONFLICT_WORDS = {
  service: {
    name: "the service's version",
    happened: "was replaced by the project's version",
    cause: 'although its content came from a service',
    take: "to restore the service's version",
  },
  project: {
    name: "the project's version",
    happened: 'was not updated',
    cause: 'because it was changed on its node',
    take: "only to replace it by the project's version",
  },
  deletion: {
    name: "the project's deletion",
    happened: 'was not removed',
    cause: 'because it was changed on its node',
    take: 'to remove it',
  },
} as const;

/** Ends the last warning. As a note, it would be shown before the warnings. */
const DISCARD_ADVICE = '; to leave a file as it is and end its warning, use --discard instead of --take';

/** The last lines of a deployment. One that was made does not fail because this question does. */
export async function conflictNotes(connection: Connection, stack: string): Promise<readonly Notice[]> {
  try {
    const { conflicts, problems } = await listConflicts(connection, stack);
    const open = conflicts.filter(({ isSettled }) => !isSettled);
    const hasNodes = new Set(open.map(({ folder }) => folder.nodeId)).size > 1;
    const lines = open.map((conflict) => {
      const { id, path, kept, folder } = conflict;
      const what = `${path}${hasNodes ? ` on ${folder.hostname}` : ''} ${CONFLICT_WORDS[kept].happened}`;
      const otherChoice = conflict === open.at(-1) ? DISCARD_ADVICE : '';
      return warningNotice(
        `${what} ${conflictAge(connection, conflict)}, ${CONFLICT_WORDS[kept].cause}: ${CONFLICT_WORDS[kept].take}, run ${conflictsCommandLine(stack, '--take', id)}${otherChoice}`,
      );
    });
    return [...problems.map((problem) => warningNotice(`${problem}: see ${conflictsCommandLine(stack)}`)), ...lines];
  } catch (error) {
    if (!isSwarmError(error) || connection.signal.aborted) throw error;
    // The role view may follow a deployment.
    if (error.code === Code.UNIMPLEMENTED || error.code === Code.PERMISSION_DENIED) return [];
    return [noteNotice(`cannot check for conflicts (${errorText(error)}): see ${conflictsCommandLine(stack)}`)];
  }
}

export function conflictAge({ clock }: Connection, { atMs }: Conflict): string {
  return ago(timestampFromMs(atMs), clock.nowMs());
}

export function conflictsCommandLine(stack: string, ...flags: readonly string[]): string {
  return commandLine([...argv`swarmctl stack conflicts ${stack}`, ...flags]);
}

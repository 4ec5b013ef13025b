import { orAborted } from '../../../base/index.js';
import { composeNotes } from '../../../client/text/compose-notes.js';
import type { ComposeDeps, DeployTools } from '../../../features/compose/client/deps.js';
import { pushWriter } from '../nouns/image.js';
import type { Session } from '../session.js';

/** Gives the Compose client the input of this command, and prints its events. */
export function composeDeps(session: Session, tools: DeployTools): ComposeDeps {
  const { flags, environment, terminal } = session;
  const note = composeNotes(pushWriter(session));
  return {
    connection: session,
    manager: flags,
    machine: {
      ...tools,
      environment,
      readFile: (path, bytesMax) => terminal.readFile(path, bytesMax),
      readInput: (bytesMax) => orAborted(terminal.readInput(bytesMax), session.signal),
    },
    report: async (event) => {
      await note(event);
      if (event.kind === 'stack-file') await session.print(event.text);
    },
  };
}

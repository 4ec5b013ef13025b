import { listOf, orAborted } from '../../../base/index.js';
import { composeNotes } from '../../../client/text/compose-notes.js';
import type { ComposeDeps, ComposeEvent, DeployTools } from '../../../features/compose/client/deps.js';
import { isLasting, noteLines } from '../../../features/compose/model/remarks.js';
import { pushWriter } from '../nouns/image.js';
import type { Session } from '../session.js';

const BUILD_LINES_SHOWN = 15;

/**
 * Gives the Compose client the input of this command, and shows its events.
 * @param lastingNotes takes the notes that hold for every deployment, which are then not shown.
 */
export function composeDeps(session: Session, tools: DeployTools, lastingNotes?: string[]): ComposeDeps {
  const { flags, environment, terminal, report } = session;
  const tell = composeNotes({ ...pushWriter(session), detail: (text) => report.detail(text) });
  const show = async (event: ComposeEvent): Promise<void> => {
    if (event.kind === 'build-output') return showBuild(session, event);
    if (event.kind === 'pulling' || event.kind === 'pulled') {
      const state = event.kind === 'pulling' ? 'running' : 'done';
      await report.step({ key: event.image, label: 'pull', state, detail: event.image, isMinor: true });
    }
    if (event.kind === 'translated' && lastingNotes !== undefined) {
      lastingNotes.push(...noteLines(event.notes.filter(isLasting)).map((line) => `note: ${line}`));
      return tell({ ...event, notes: event.notes.filter((note) => !isLasting(note)) });
    }
    if (event.kind === 'left-behind') {
      await tell({ ...event, losses: [] });
      return report.warnOfLosses(event.losses);
    }
    await tell(event);
    if (event.kind === 'stack-file') await session.print(event.text);
  };
  return {
    connection: session,
    manager: flags,
    machine: {
      ...tools,
      environment,
      readFile: (path, bytesMax) => terminal.readFile(path, bytesMax),
      readInput: (bytesMax) => orAborted(terminal.readInput(bytesMax), session.signal),
    },
    hidesBuild: !report.isVerbose,
    report: show,
  };
}

function showBuild(
  { report }: Session,
  { services, state, output }: ComposeEvent & { kind: 'build-output' },
): Promise<void> {
  const lines = output.split('\n').filter((line) => line.trim() !== '');
  const next = { text: 'correct it and run the command again; --verbose shows the whole build' };
  if (state === 'failed') report.explain({ logs: [{ of: 'the build', lines: lines.slice(-BUILD_LINES_SHOWN) }], next });
  return report.step({ label: 'build', state, detail: listOf(services), isMinor: true });
}

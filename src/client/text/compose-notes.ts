import { noticeLine, warningNotice, type Notice } from '../../api/index.js';
import { oneLine } from '../../base/index.js';
import type { ComposeEvent } from '../../features/compose/client/deps.js';
import { noteLines } from '../../features/compose/model/remarks.js';
import type { Report } from '../../features/connection.js';
import type { PushEvent } from '../../features/images/client/push.js';
import { pushProgress, type PushWriter } from './transfers.js';

const ROUTINE: readonly string[] = ['building', 'build-unchanged', 'pulling', 'sending'];

export function composeNotes(writer: PushWriter): Report<ComposeEvent> {
  const { note, detail = note } = writer;
  let showPush: Report<PushEvent> | undefined;
  return async (event) => {
    if (event.kind === 'send-progress') return showPush?.(event.progress);
    if (event.kind === 'sending')
      showPush = pushProgress(writer, event.image, (line, isRoutine) =>
        (isRoutine ? detail : note)(`  ${oneLine(line)}`),
      );
    const show = ROUTINE.includes(event.kind) ? detail : note;
    for (const told of [textOf(event)].flat()) await (typeof told === 'string' ? show(told) : writer.notice(told));
  };
}

/** A plain text, or a notice, which may be a warning. */
type Told = string | Notice;

function textOf(event: Exclude<ComposeEvent, { kind: 'send-progress' }>): Told | readonly Told[] {
  switch (event.kind) {
    case 'translated':
      return noteLines(event.notes).map((line) => `note: ${line}`);
    case 'refused':
      return `swarmctl: ${event.reason}`;
    case 'compose-running':
      return `note: ${oneLine(event.reason)}`;
    case 'inactive-service':
      return `${event.service} is not deployed, so it is read from the project in ${event.directory}`;
    case 'data-origins':
      return ['the data come from:', ...event.origins.map(noticeLine).map(oneLine)].join('\n  ');
    case 'takeover-planned': {
      const { project, differences } = event;
      const ending = differences.length > 0 ? 'with these differences:' : 'with the same images and settings';
      return [`the stack adopts ${project}, ${ending}`, ...differences.map(noticeLine)].map(oneLine).join('\n  ');
    }
    case 'left-behind':
      return [...event.notices, ...event.losses.map(({ text }) => warningNotice(oneLine(text)))];
    case 'takeover-ready':
      return oneLine(`stopping ${event.project}`);
    case 'not-built':
      return `note: not built, so source changes are not included: ${event.services.join(', ')}`;
    case 'build-unchanged':
      return `note: the sources of ${event.services.join(', ')} are unchanged, so the deployed image stays: to replace it, add --no-cache`;
    case 'build-unknown':
      return oneLine(
        `note: without the build cache, each deployment replaces the tasks of ${event.service}, because ${event.reason}`,
      );
    case 'building':
      return `building on ${event.manager === undefined ? 'this machine' : `${event.manager}, the manager of context ${event.context}`}`;
    case 'pulling':
      return `pulling ${event.image} to see its volumes`;
    case 'sending':
      return `sending ${event.image}`;
    case 'send-failed':
      return `  ${oneLine(event.reason)}`;
    case 'partly-sent':
      return warningNotice(`not every node has ${event.image}: a node asks a manager for it when it gets a task`);
    case 'build-output':
    case 'pulled':
      return [];
    case 'replanned':
    case 'stack-file':
      return event.messages;
  }
}

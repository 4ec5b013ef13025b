import { Option } from 'commander';

import { hasEnded, LogStream, type LogMessage } from '../../../api/index.js';
import { errorText, oneLine } from '../../../base/index.js';
import { readLogs, type LogEvent, type LogSelection } from '../../../features/logs/client/read-logs.js';
import { LogSources, type LogSource } from '../../../features/logs/client/sources.js';
import type { Lines } from '../../../features/logs/client/time-order.js';
import { nodeNames } from '../names.js';
import type { Noun } from '../program.js';
import { eventText, type EventTexts } from '../render/events.js';
import { timestampText } from '../render/json.js';
import type { Session } from '../session.js';
import { parseCount } from '../values/amounts.js';
import { parseSince } from '../values/duration.js';

/** Lines in one write. */
const WRITTEN_LINES_MAX = 256;

const LINE_END = Buffer.from('\n');

/** Characters of its id that tell an ended task from others of its replica. */
const SHORT_ID_LENGTH = 6;

const TEXTS: EventTexts<LogEvent> = {
  gap: ({ error }) => `swarmctl: ${oneLine(errorText(error))}`,
  unordered: ({ tasksMax }) =>
    `swarmctl: the logs of more than ${tasksMax} tasks are too large to put all lines in order: ask for less with --since or --tail`,
};

interface LogFlags {
  readonly follow?: boolean;
  readonly tail?: string;
  readonly since?: string;
  readonly timestamps?: boolean;
}

export function addLogsCommand(
  noun: Noun,
  command: {
    readonly usage: string;
    readonly description: string;
    readonly selectorOf: (session: Session, operands: readonly string[]) => Promise<LogSelection>;
  },
): void {
  noun.command<LogFlags>(
    {
      usage: command.usage,
      aliases: ['log'],
      description: command.description,
      options: [
        new Option('-f, --follow', 'keep printing new lines'),
        new Option('--tail <lines>', 'only the last lines of each replica; also -n LINES (default all)'),
        new Option('--since <time>', 'only lines after this time: 10m, 2026-01-31T12:00:00Z'),
        new Option('-t, --timestamps', 'show when each line was printed'),
      ],
    },
    async (session, operands, flags) => {
      const query = {
        follow: flags.follow === true,
        tail: flags.tail === undefined || flags.tail === 'all' ? undefined : parseCount('--tail', flags.tail),
        since: flags.since === undefined ? undefined : parseSince('--since', flags.since, session.clock.nowMs()),
        selector: await command.selectorOf(session, operands),
      };
      const sources = new LogSources(session);
      const prefixes = new WeakMap<LogSource, string>();
      const prefixOf = async (line: LogMessage): Promise<string> => {
        const source = await sources.of(line);
        if (!prefixes.has(source)) prefixes.set(source, await prefixText(session, source));
        return prefixes.get(source) ?? '';
      };
      for await (const lines of readLogs(session, sources, query, (event) => session.note(eventText(TEXTS, event)))) {
        await show(session, prefixOf, lines, flags.timestamps === true);
      }
    },
  );
}

async function show(
  session: Session,
  prefixOf: (line: LogMessage) => Promise<string>,
  lines: Lines,
  timestamps: boolean,
): Promise<void> {
  const { terminal, signal } = session;
  let parts: Uint8Array[] = [];
  for (const [at, line] of lines.entries()) {
    const prefix = await prefixOf(line);
    parts.push(Buffer.from(timestamps ? `${timeOf(line)} ${prefix}` : prefix), line.data);
    if (line.data.at(-1) !== 0x0a) parts.push(LINE_END);
    if (lines[at + 1]?.stream === line.stream && (at + 1) % WRITTEN_LINES_MAX !== 0) continue;
    signal.throwIfAborted();
    const data = Buffer.concat(parts);
    await (line.stream === LogStream.STDERR ? terminal.writeError(data) : terminal.write(data));
    parts = [];
  }
}

/** `web.1@node❯ `, or `web.1@node (ended x8fy6j)❯ `; only ids if the user asked for them. */
async function prefixText(session: Session, { taskId, nodeId, task }: LogSource): Promise<string> {
  if (!session.flags.resolve) return `${taskId}@${nodeId}❯ `;
  const node = (await nodeNames(session, [nodeId])).get(nodeId) ?? nodeId;
  const name = task?.serviceAnnotations?.name ?? '';
  const place = name === '' ? taskId : `${name}.${task?.slot || taskId}`;
  const shortId = place.endsWith(taskId) ? '' : ` ${taskId.slice(0, SHORT_ID_LENGTH)}`;
  const mark = task === undefined || hasEnded(task) ? ` (ended${shortId})` : '';
  return `${oneLine(`${place}@${node}`)}${mark}❯ `;
}

function timeOf({ timestamp }: LogMessage): string {
  return timestamp === undefined ? '' : timestampText(timestamp);
}

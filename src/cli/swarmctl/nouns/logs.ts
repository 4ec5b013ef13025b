import { Option } from 'commander';

import { LogStream, type LogMessage } from '../../../api/index.js';
import { oneLine } from '../../../base/index.js';
import type { LogEvent, LogQuery, LogTarget } from '../../../features/logs/client/query.js';
import { readLogs } from '../../../features/logs/client/read-logs.js';
import { LogSources, type LogSource } from '../../../features/logs/client/sources.js';
import { isNarrowed } from '../../../features/logs/model/search.js';
import type { Lines } from '../../../features/logs/model/time-order.js';
import { nodeNames } from '../names.js';
import type { Noun } from '../program.js';
import { eventText, type EventTexts } from '../render/events.js';
import { timestampText } from '../render/json.js';
import type { Session } from '../session.js';
import { badValue } from '../usage-error.js';
import { parseCount } from '../values/amounts.js';
import { parsePeriod } from '../values/duration.js';

/** Lines in one write. */
const WRITTEN_LINES_MAX = 256;

const LINE_END = Buffer.from('\n');

/** Characters of its id that tell an ended task from others of its replica. */
const SHORT_ID_LENGTH = 6;

const TEXTS: EventTexts<LogEvent> = {
  gap: ({ text }) => `swarmctl: ${oneLine(text)}`,
  unordered: ({ tasksMax }) =>
    `swarmctl: the logs of more than ${tasksMax} tasks are too large to put all lines in order: ask for less with --since or --tail`,
};

interface LogFlags {
  readonly follow?: boolean;
  readonly tail?: string;
  readonly since?: string;
  readonly until?: string;
  readonly grep?: string;
  readonly timestamps?: boolean;
}

export function addLogsCommand(
  noun: Noun,
  command: {
    readonly usage: string;
    readonly description: string;
    readonly targetOf: (session: Session, operands: readonly string[], isSearch: boolean) => Promise<LogTarget>;
    /** Prints both streams to standard output, as Compose does. */
    readonly joinsStreams?: boolean;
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
        new Option('--until <time>', 'only lines before this time').conflicts('follow'),
        new Option('--grep <text>', 'only lines that contain exactly this text'),
        new Option('-t, --timestamps', 'show when each line was printed'),
      ],
    },
    async (session, operands, flags) => {
      const asked = await queryOf(session, flags);
      const query = { ...asked, ...(await command.targetOf(session, operands, isNarrowed(asked))) };
      const sources = new LogSources(session);
      const prefixOf = prefixes(session, sources);
      const style = { timestamps: flags.timestamps === true, joinsStreams: command.joinsStreams === true };
      for await (const lines of readLogs(session, sources, query, (event) =>
        session.report.note(eventText(TEXTS, event)),
      )) {
        await show(session, prefixOf, lines, style);
      }
    },
  );
}

async function queryOf(session: Session, flags: LogFlags): Promise<Omit<LogQuery, keyof LogTarget>> {
  const { sinceMs, untilMs, warnings } = parsePeriod(flags, session.clock.nowMs());
  session.report.warnOfEach(warnings);
  if (flags.grep === '') throw badValue('--grep', '', 'write the text to search for');
  const tail = flags.tail === undefined || flags.tail === 'all' ? undefined : parseCount('--tail', flags.tail);
  return { follow: flags.follow === true, tail, sinceMs, untilMs, text: flags.grep ?? '' };
}

function prefixes(session: Session, sources: LogSources): (line: LogMessage) => Promise<string> {
  const known = new WeakMap<LogSource, string>();
  const nodes = new Map<string, string>();
  return async (line) => {
    const source = await sources.of(line);
    const { taskId, nodeId } = source;
    if (!session.flags.resolve) return `${taskId}@${nodeId}❯ `;
    if (!nodes.has(nodeId)) nodes.set(nodeId, (await nodeNames(session, [nodeId])).get(nodeId) ?? nodeId);
    if (!known.has(source)) known.set(source, prefixText(source, nodes.get(nodeId) ?? nodeId));
    return known.get(source) ?? '';
  };
}

async function show(
  session: Session,
  prefixOf: (line: LogMessage) => Promise<string>,
  lines: Lines,
  { timestamps, joinsStreams }: { readonly timestamps: boolean; readonly joinsStreams: boolean },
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
    await (line.stream === LogStream.STDERR && !joinsStreams ? terminal.writeError(data) : terminal.write(data));
    parts = [];
  }
}

/** `web.1@node❯ `, or `web.1@node (ended x8fy6j)❯ `. */
function prefixText({ taskId, name, slot, hasEnded }: LogSource, node: string): string {
  const place = name === '' ? taskId : `${name}.${slot || taskId}`;
  const shortId = place.endsWith(taskId) ? '' : ` ${taskId.slice(0, SHORT_ID_LENGTH)}`;
  const mark = hasEnded ? ` (ended${shortId})` : '';
  return `${oneLine(`${place}@${node}`)}${mark}❯ `;
}

function timeOf({ timestamp }: LogMessage): string {
  return timestamp === undefined ? '' : timestampText(timestamp);
}

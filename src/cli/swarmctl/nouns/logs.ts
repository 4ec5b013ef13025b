import { Option } from 'commander';

import { LogStream, type LogMessage } from '../../../api/index.js';
import { readLogs, type LogSelection } from '../../../features/logs/client/read-logs.js';
import { LogSources } from '../../../features/logs/client/sources.js';
import type { Lines } from '../../../features/logs/client/time-order.js';
import type { Noun } from '../program.js';
import { timestampText } from '../render/json.js';
import type { Session } from '../session.js';
import { parseCount } from '../values/amounts.js';
import { parseSince } from '../values/duration.js';

/** Lines in one write. */
const WRITTEN_LINES_MAX = 256;

const LINE_END = Buffer.from('\n');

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
        new Option('--tail <lines>', 'only the last lines of each replica (default all)'),
        new Option('--since <time>', 'only lines after this time: 10m, 2026-01-31T12:00:00Z'),
        new Option('-t, --timestamps', 'show when each line was printed'),
      ],
    },
    async (session, operands, flags) => {
      const wish = {
        follow: flags.follow === true,
        tail: flags.tail === undefined || flags.tail === 'all' ? undefined : parseCount('--tail', flags.tail),
        since: flags.since === undefined ? undefined : parseSince('--since', flags.since, session.clock.nowMs()),
        selector: await command.selectorOf(session, operands),
      };
      const sources = new LogSources(session);
      for await (const lines of readLogs(session, sources, wish)) {
        await show(session, sources, lines, flags.timestamps === true);
      }
    },
  );
}

async function show(session: Session, sources: LogSources, lines: Lines, timestamps: boolean): Promise<void> {
  const { terminal, signal } = session;
  let parts: Uint8Array[] = [];
  for (const [at, line] of lines.entries()) {
    const { prefix } = await sources.of(line);
    parts.push(Buffer.from(timestamps ? `${timeOf(line)} ${prefix}` : prefix), line.data);
    if (line.data.at(-1) !== 0x0a) parts.push(LINE_END);
    if (lines[at + 1]?.stream === line.stream && (at + 1) % WRITTEN_LINES_MAX !== 0) continue;
    signal.throwIfAborted();
    const data = Buffer.concat(parts);
    await (line.stream === LogStream.STDERR ? terminal.writeError(data) : terminal.write(data));
    parts = [];
  }
}

function timeOf({ timestamp }: LogMessage): string {
  return timestamp === undefined ? '' : timestampText(timestamp);
}

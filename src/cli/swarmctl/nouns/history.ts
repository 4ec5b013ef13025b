import { Option } from 'commander';

import { type TimelineEntry } from '../../../api/index.js';
import { argv, commandLine, DAY_MS, refusal } from '../../../base/index.js';
import { durationWords } from '../../../features/explain/manager/words.js';
import { logPeriodOf } from '../../../features/history/model/ranges.js';
import { unlessUnknown } from '../../../features/leader-abilities.js';
import type { Noun } from '../program.js';
import { renderJson } from '../render/json.js';
import { renderTable } from '../render/table.js';
import type { Session } from '../session.js';
import { parsePeriod } from '../values/duration.js';

const COLUMNS = ['Time', 'Lasted', 'By', 'What'].map((title) => ({ title, weight: 1 }));

interface Flags {
  readonly since?: string;
  readonly until?: string;
  readonly stack?: string;
}

export function addHistory(noun: Noun): void {
  const options = [
    new Option('--since <time>', 'only entries after this time: 12h, 2026-01-31T12:00:00Z (default: one day)'),
    new Option('--until <time>', 'only entries before this time'),
    new Option('--stack <name>', 'only entries about this stack and about nodes'),
  ];
  const description = 'List what has happened: problems, failed tasks, outages, deployments and changes';
  noun.command({ usage: 'history', description, options }, history);
}

async function history(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const nowMs = session.clock.nowMs();
  const { untilMs = 0, sinceMs = (untilMs || nowMs) - DAY_MS, warnings: doubts } = parsePeriod(flags, nowMs);
  session.report.warnOfEach(doubts);
  const request = { sinceMs, untilMs, stack: flags.stack ?? '' };
  const answer = await session.history.readTimeline(request, session.call).catch(unlessUnknown);
  if (answer === undefined)
    throw refusal(`this manager runs stock Docker, which keeps no history: ask one with swarmd`);
  const { entries, hasMore, warnings } = answer;
  // The reasons matter most, so the last column is not cut to the terminal's width.
  await session.print(
    session.flags.json ? renderJson(entries.map(jsonOf)) : renderTable(COLUMNS, entries.map(rowOf), undefined),
  );
  if (hasMore)
    await session.report.note(`For earlier entries, add --until ${new Date(entries[0]?.startMs ?? 0).toISOString()}`);
  session.report.warnOfEach(warnings);
  if (flags.stack !== undefined && !entries.some(({ stack }) => stack === flags.stack))
    await session.report.notes([`No entry of this period is about a stack named ${flags.stack}.`]);
  const failure = entries.findLast(({ tone, stack }) => tone === 'failed' && stack !== '');
  if (failure !== undefined && !session.flags.json)
    await session.report.note(`The logs around the last failure: ${logsCommand(failure)}`);
}

function rowOf({ startMs, endMs, isOngoing, count, what, why, author }: TimelineEntry): readonly string[] {
  const lasted = isOngoing ? 'ongoing' : endMs - startMs < 1_000 ? '' : durationWords(endMs - startMs);
  return [secondText(startMs), lasted, author, `${what}${count > 1 ? ` (${count} times)` : ''}${why && `: ${why}`}`];
}

function jsonOf(entry: TimelineEntry) {
  const { kind, tone, count, what, why, author, stack, service, nodeId, taskId } = entry;
  const since = new Date(entry.startMs).toISOString();
  const until = new Date(entry.endMs).toISOString();
  const about = { stack, service, nodeId, taskId };
  return { since, until: entry.isOngoing ? null : until, kind, tone, count, what, why, author, ...about };
}

function logsCommand(entry: TimelineEntry): string {
  const { sinceMs, untilMs } = logPeriodOf(entry);
  const until = untilMs === undefined ? [] : ['--until', secondText(untilMs)];
  return commandLine(argv`swarmctl stack logs ${entry.stack} --since ${secondText(sinceMs)} ${until}`);
}

function secondText(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+/, '');
}

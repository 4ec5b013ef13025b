import { msFromTimestamp, timestampFromMs } from '../../../api/index.js';
import type { Report } from '../../connection.js';
import { checkSearch, matchesEnd } from '../model/search.js';
import { LogMarks, type Lines } from '../model/time-order.js';
import { subscribedLines } from './follow-logs.js';
import { lastLines, LiveHistory } from './live-history.js';
import { isEmpty, type LogAccess, type LogEvent, type LogQuery } from './query.js';
import { SearchedHistory } from './searched-history.js';
import type { LogSources } from './sources.js';

/** How far new lines overlap the history, as the clocks of nodes differ, and as tasks print while it is read. */
const OVERLAP_MS = 60_000;
const OVERLAP_LINES = 10_000n;

/** The history in order of time; with `follow`, then new lines as they come. Throws at the end if lines are missing. */
export async function* readLogs(
  connection: LogAccess,
  sources: LogSources,
  query: LogQuery,
  report: Report<LogEvent>,
): AsyncGenerator<Lines, void, undefined> {
  checkSearch(query);
  const startMs = connection.clock.nowMs();
  const marks = new LogMarks();
  const isPlain = query.stored === undefined && matchesEnd(query);
  const search = isPlain ? undefined : new SearchedHistory(connection, sources, query, report);
  const history = search ?? new LiveHistory(connection, sources, query, report);
  yield* history.read(marks);
  if (!query.follow || isEmpty(query.selector)) {
    if (history.gap !== undefined) throw history.gap;
    return;
  }
  if (history.gap !== undefined) await report({ kind: 'gap', text: history.gap.message });
  // The clock of this machine may be ahead of all nodes.
  const newest = marks.newest?.timestamp;
  const overlapMs = newest === undefined ? 0 : Math.min(startMs, msFromTimestamp(newest)) - OVERLAP_MS;
  const sinceMs = Math.max(overlapMs, query.sinceMs ?? 0);
  const since = sinceMs > 0 ? timestampFromMs(sinceMs) : undefined;
  // With a tail, engines read only the end of a large file.
  const tail = query.tail === undefined ? 0n : lastLines(OVERLAP_LINES);
  const request = { selector: query.selector, options: { follow: true, tail, ...(since && { since }) } };
  const { logs, clock, signal } = connection;
  for await (const messages of subscribedLines(
    (next) => logs.subscribeLogs(next, { signal }),
    request,
    clock,
    signal,
  )) {
    yield ((await search?.select(messages)) ?? messages).filter((line) => marks.isNew(line));
  }
}

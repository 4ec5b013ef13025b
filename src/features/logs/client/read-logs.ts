import { msFromTimestamp, timestampFromMs, type SubscribeLogsRequest } from '../../../api/index.js';
import type { Report } from '../../connection.js';
import { checkSearch, matchesEnd, tailOption } from '../model/search.js';
import { LogMarks, type Lines } from '../model/time-order.js';
import { subscribedLines } from './follow-logs.js';
import { ContainerHistory } from './container-history.js';
import { isEmpty, type LogAccess, type LogEvent, type LogQuery } from './query.js';
import { SearchedHistory } from './searched-history.js';
import type { LogSources } from './sources.js';

/**
 * How far the live stream of `--follow` reaches back into the history, in time and, with a tail, in lines. The overlap
 * is needed because the nodes' clocks differ, and because tasks keep printing while the history is read.
 */
const OVERLAP_MS = 60_000;
const OVERLAP_LINES = 10_000n;

/**
 * Yields the history, which is all that was printed so far, in order of time. With `follow`, new lines come after it.
 * If a node has failed, that is reported as a warning with `follow`, and otherwise thrown after the last line.
 */
export async function* readLogs(
  connection: LogAccess,
  sources: LogSources,
  query: LogQuery,
  report: Report<LogEvent>,
): AsyncGenerator<Lines, void, undefined> {
  checkSearch(query);
  const startMs = connection.clock.nowMs();
  const marks = new LogMarks();
  const needsSearch = query.stored !== undefined || !matchesEnd(query);
  const search = needsSearch ? new SearchedHistory(connection, sources, query, report) : undefined;
  const history = search ?? new ContainerHistory(connection, sources, query, report);
  yield* history.read(marks);
  if (!query.follow || (query.followed === undefined && isEmpty(query.selector))) {
    if (history.failure !== undefined) throw history.failure;
    return;
  }
  if (history.failure !== undefined) await report({ kind: 'gap', text: history.failure.message });
  const { logs, clock, signal } = connection;
  const subscribe = (request: SubscribeLogsRequest) => logs.subscribeLogs(request, { signal });
  const request = { selector: query.followed ?? query.selector, options: followOptions(query, marks, startMs) };
  for await (const lines of subscribedLines(subscribe, request, clock, signal)) {
    const selected = search === undefined ? lines : await search.select(lines);
    yield selected.filter((line) => marks.isNew(line));
  }
}

/** The options of a subscription that begins somewhat before the end of the history. */
function followOptions(query: LogQuery, marks: LogMarks, startMs: number) {
  const newest = marks.newest?.timestamp;
  // The overlap is counted back from the command's start or from the history's newest line, whichever is earlier. The
  // start alone could miss lines, because this machine's clock may be ahead of the nodes' clocks.
  const overlapStartMs = newest === undefined ? 0 : Math.min(startMs, msFromTimestamp(newest)) - OVERLAP_MS;
  const sinceMs = Math.max(overlapStartMs, query.sinceMs ?? 0);
  const since = sinceMs > 0 ? timestampFromMs(sinceMs) : undefined;
  // If the user has asked for a tail, the subscription has one too, so that engines read only the end of a large log.
  const tail = query.tail === undefined ? 0n : tailOption(OVERLAP_LINES);
  return { follow: true, tail, ...(since && { since }) };
}

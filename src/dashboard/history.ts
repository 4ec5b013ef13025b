import type { ReadTimelineResponse, TimelineEntry } from '../api/index.js';
import { invalid, type Clock } from '../base/index.js';
import { logPeriodOf, RANGE_NAMES, startOf, type Range } from '../features/history/model/ranges.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { callOf } from './manager.js';
import { fits, isEmpty, parseFilter, type Filter } from './model/filter.js';
import { pastLogsHref, type HistoryList, type HistoryRow } from './model/history.js';
import { hasRight } from './model/roles.js';
import { stackHref } from './model/route.js';
import type { Swarm } from './model/swarm.js';
import { kindOf } from './model/task-kind.js';
import { nodeHref, reasonOf, serviceHref, taskHref, taskLabel } from './model/verdict.js';
import type { MaskedManager } from './mask.js';
import type { RequestContext } from './permissions.js';

/** As many as a table shows with their whole texts. */
const ROWS_MAX = 500;

/** A filter searches so many of the newest entries. The manager goes through the whole period for each page. */
const SEARCHED_AT_ONCE = 2_000;
const SEARCHED_PAGES_MAX = 5;

const TONES = ['ok', 'warning', 'failed'] as const;

export interface HistoryContext extends RequestContext {
  readonly manager: () => MaskedManager;
  readonly feed: { readonly swarm: Swarm };
  readonly clock: Clock;
}

/**
 * The entries that the query asks for: of a `range` or from `since`, up to `until`, about all or one subject,
 * and matching a `filter`.
 */
export async function historyList(context: HistoryContext, kinds: string[] = []): Promise<HistoryList> {
  const { request, session, manager, feed, clock } = context;
  const { query } = request;
  const subject = subjectIn(query);
  const untilMs = numberIn(query, 'until');
  const sinceMs = numberIn(query, 'since') || startOf(rangeIn(query), untilMs || clock.nowMs());
  const limit = Math.min(ROWS_MAX, numberIn(query, 'limit') || ROWS_MAX);
  const stacks = new Map([...feed.swarm.services.values()].map(({ name, stack = '' }) => [name, stack]));
  const stack = stacks.get(subject.service) ?? subject.stack;
  const isRestricted = !hasRight(session.role, 'operate');
  const filter = parseFilter(query.get('filter') ?? '');
  const read = (endMs: number): Promise<ReadTimelineResponse> => {
    const page = { untilMs: endMs, limit: isEmpty(filter) ? limit : SEARCHED_AT_ONCE };
    return manager().history.readTimeline(
      { ...subject, stack, sinceMs, kinds, isRestricted, ...page },
      callOf(request),
    );
  };
  let answer = await read(untilMs).catch(unlessUnknown);
  if (answer === undefined) {
    const failures = Object.values(subject).join('') === '' ? failedTasks(feed.swarm) : [];
    const rows = failures.filter(
      (row) => row.startMs >= sinceMs && row.startMs <= (untilMs || Infinity) && rowFits(filter, row),
    );
    const notes = ['This manager keeps no history: it is a stock engine.'];
    return { rows: rows.slice(0, limit), hasMore: rows.length > limit, notes };
  }
  const notes = answer.warnings.map((text) => `Warning: ${text}.`);
  // By id, because the pages overlap.
  const found = new Map<string, HistoryRow>();
  for (let pages = 1; ; pages++) {
    const { entries, hasMore }: ReadTimelineResponse = answer;
    const rows = entries.map((entry) => rowOf(entry, hrefOf(entry, feed.swarm, stacks))).reverse();
    for (const row of rows) if (rowFits(filter, row)) found.set(row.id, row);
    const list = { rows: [...found.values()].slice(0, limit), hasMore: hasMore || found.size > limit, notes };
    if (!hasMore || found.size >= limit) return list;
    const oldestMs = Math.ceil(entries[0]?.startMs ?? 0);
    if (pages === SEARCHED_PAGES_MAX) return { ...list, searchedSinceMs: oldestMs };
    answer = await read(oldestMs);
  }
}

function rowFits(filter: Filter, { what, why, author, tone, kind }: HistoryRow): boolean {
  return fits(filter, { service: [what, why, author], node: [what], state: [tone, kind] });
}

/** Stacks and services have their names, so that their history outlasts a removal. */
export function subjectIn(query: URLSearchParams) {
  return { stack: query.get('stack') ?? '', service: query.get('service') ?? '', nodeId: query.get('node') ?? '' };
}

export function rangeIn(query: URLSearchParams): Range {
  const range = RANGE_NAMES.find((name) => name === (query.get('range') ?? 'day'));
  if (range === undefined) throw invalid(`range: must be one of ${RANGE_NAMES.join(', ')}`);
  return range;
}

function numberIn(query: URLSearchParams, name: string): number {
  const value = Number(query.get(name));
  if (!Number.isSafeInteger(value) || value < 0) throw invalid(`${name}: must be a whole number`);
  return value;
}

function rowOf(entry: TimelineEntry, href: string | undefined): HistoryRow {
  const { id, kind, startMs, endMs, isOngoing, count, what, why, author, service, stack } = entry;
  const tone = TONES.find((known) => known === entry.tone) ?? 'note';
  const logsHref = service + stack === '' ? undefined : pastLogsHref(entry, logPeriodOf(entry));
  return { id, kind, tone, startMs, ...(!isOngoing && { endMs }), count, what, why, author, href, logsHref };
}

function hrefOf(entry: TimelineEntry, swarm: Swarm, stacks: ReadonlyMap<string, string>): string | undefined {
  const { taskId, service, stack, nodeId } = entry;
  if (swarm.tasks.has(taskId)) return taskHref({ id: taskId });
  if (service !== '') return stacks.has(service) ? serviceHref({ name: service }) : undefined;
  if (stack !== '') return [...stacks.values()].includes(stack) ? stackHref(stack) : undefined;
  return swarm.nodes.has(nodeId) ? nodeHref({ id: nodeId }) : undefined;
}

/** All that a swarm without a history still tells. */
function failedTasks(swarm: Swarm): readonly HistoryRow[] {
  const failed = [...swarm.tasks.values()].filter((task) => kindOf(task) === 'failed').sort((a, b) => b.atMs - a.atMs);
  return failed.map((task) => {
    const texts = { what: `${taskLabel(swarm, task)} failed`, why: reasonOf(task), author: '', href: taskHref(task) };
    return { id: task.id, kind: 'task', tone: 'failed', startMs: task.atMs, endMs: task.atMs, count: 1, ...texts };
  });
}

import type { TimelineEntry } from '../api/index.js';
import { invalid, type Clock } from '../base/index.js';
import { logPeriodOf, RANGE_NAMES, startOf, type Range } from '../features/history/model/ranges.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { callOf } from './manager.js';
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

const TONES = ['ok', 'warning', 'failed'] as const;

export interface HistoryContext extends RequestContext {
  readonly manager: () => MaskedManager;
  readonly feed: { readonly swarm: Swarm };
  readonly clock: Clock;
}

/** The entries that the query asks for: of a `range` or from `since`, up to `until`, about all or one subject. */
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
  const answer = await manager()
    .history.readTimeline({ ...subject, stack, sinceMs, untilMs, kinds, limit, isRestricted }, callOf(request))
    .catch(unlessUnknown);
  if (answer === undefined) {
    const failures = Object.values(subject).join('') === '' ? failedTasks(feed.swarm) : [];
    const rows = failures.filter(({ startMs }) => startMs >= sinceMs && startMs <= (untilMs || Infinity));
    const notes = ['This manager keeps no history: it is a stock engine.'];
    return { rows: rows.slice(0, limit), hasMore: rows.length > limit, notes };
  }
  return {
    rows: answer.entries.map((entry) => rowOf(entry, hrefOf(entry, feed.swarm, stacks))).reverse(),
    hasMore: answer.hasMore,
    notes: answer.warnings.map((text) => `Warning: ${text}.`),
  };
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

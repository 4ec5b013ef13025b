import { nameOf, stackOf } from '../api/index.js';
import { Code, errorText, invalid, isSwarmError, type Clock } from '../base/index.js';
import type { LogEvent, LogTarget } from '../features/logs/client/query.js';
import { readLogs } from '../features/logs/client/read-logs.js';
import { LogSources } from '../features/logs/client/sources.js';
import type { Lines } from '../features/logs/model/time-order.js';
import { isDeclared } from '../specs/job-kinds.js';
import { lineOf } from './logs.js';
import { callOf, type Manager } from './manager.js';
import type { FoundLogs } from './model/details.js';

const LINES_MAX = 500;

/** More lines than any node stores in one millisecond. */
const SKIPPED_MAX = 50_000;

/** The last lines of a `stack` or a `service`, by name, that match `since`, `until` and `grep`, before the last `skip`. */
export async function searchLogs(
  manager: Manager,
  query: URLSearchParams,
  clock: Clock,
  signal: AbortSignal,
): Promise<FoundLogs> {
  const criteria = { sinceMs: timeIn(query, 'since'), untilMs: timeIn(query, 'until'), text: query.get('grep') ?? '' };
  const skip = Number(query.get('skip'));
  if (!Number.isInteger(skip) || skip < 0 || skip > SKIPPED_MAX)
    throw invalid(`skip: must be a whole number from 0 to ${SKIPPED_MAX}`);
  const wanted = {
    ...criteria,
    ...(await targetOf(manager, query, signal)),
    follow: false,
    tail: BigInt(skip + LINES_MAX + 1),
  };
  const access = { ...manager, clock, signal, call: callOf({ signal }) };
  const sources = new LogSources(access);
  const gaps: string[] = [];
  const report = (event: LogEvent): void =>
    void gaps.push(event.kind === 'gap' ? event.text : 'some lines are out of order');
  let found: Lines = [];
  try {
    for await (const lines of readLogs(access, sources, wanted, report)) found = found.concat(lines);
  } catch (error) {
    if (!isSwarmError(error, Code.UNKNOWN)) throw error;
    gaps.push(errorText(error));
  }
  const unshown = found.slice(0, Math.max(found.length - skip, 0));
  const lines = unshown.slice(-LINES_MAX).map(async (line) => {
    const { name, slot } = await sources.of(line);
    return { ...lineOf(line), name: name === '' || slot === 0 ? name : `${name}.${slot}` };
  });
  return { lines: await Promise.all(lines), hasEarlier: unshown.length > LINES_MAX, gaps: [...new Set(gaps)] };
}

async function targetOf({ control }: Manager, query: URLSearchParams, signal: AbortSignal): Promise<LogTarget> {
  const service = query.get('service') ?? '';
  const stack = service === '' ? (query.get('stack') ?? '') : '';
  if (stack === '' && service === '') throw invalid('name a stack or a service');
  const { services } = await control.listServices({}, callOf({ signal }));
  const chosen = services.filter((one) => (stack === '' ? nameOf(one) === service : stackOf(one.spec) === stack));
  const stored = { stack, services: stack === '' ? [service] : chosen.map(nameOf) };
  return { selector: { serviceIds: chosen.map(({ id }) => id) }, ...(chosen.every(isDeclared) && { stored }) };
}

function timeIn(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name) ?? '';
  if (text === '') return undefined;
  const ms = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : NaN;
  if (Number.isNaN(ms)) throw invalid(`${name}: must be a time such as 2026-01-31T12:00:00Z`);
  return ms;
}

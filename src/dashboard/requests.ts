import { create, msFromTimestamp, ReadProxyResponseSchema, type RequestCounts } from '../api/index.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { meanMs, noRequests, p95Text, RECENT_MINUTES, requestsIn } from '../features/proxy/model/request-counts.js';
import { callOf, type Manager } from './manager.js';
import type { RequestsMinute, StackRequests } from './model/requests.js';
import { MINUTES } from './model/usage-hour.js';

export async function stackRequests({ proxy }: Manager, stack: string, signal: AbortSignal): Promise<StackRequests> {
  const status = await proxy.readProxy({ historyOf: stack }, callOf({ signal })).catch(unlessUnknown);
  const { routes, history, countersNote } = status ?? create(ReadProxyResponseSchema);
  const own = history === undefined ? [] : routes.filter((route) => route.stack === stack);
  return {
    routes: own.map(({ url, problem, recent = noRequests() }) => {
      const { clientErrors, serverErrors } = recent;
      return { url, problem, requests: requestsIn(recent), clientErrors, serverErrors, p95: p95Text(recent) };
    }),
    recentMinutes: RECENT_MINUTES,
    minutes: Array.from({ length: MINUTES }, (_, at) => minuteOf(history?.minutes.at(at - MINUTES))),
    endMs: msFromTimestamp(history?.lastMinuteAt),
    note: countersNote,
  };
}

function minuteOf(counts: RequestCounts | undefined): RequestsMinute | null {
  if (counts === undefined) return null;
  const mean = meanMs(counts);
  return { requests: requestsIn(counts), errors: counts.serverErrors, ...(mean !== undefined && { meanMs: mean }) };
}

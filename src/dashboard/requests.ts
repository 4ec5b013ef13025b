import { create, ReadProxyResponseSchema } from '../api/index.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { noRequests, p95Text, RECENT_MINUTES, requestsIn } from '../features/proxy/model/request-counts.js';
import { callOf, type Manager } from './manager.js';
import type { StackRequests } from './model/requests.js';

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
    isCounted: (history?.minutes.length ?? 0) > 0,
    note: countersNote,
  };
}

import type { ReadProxyResponse } from '../../../api/index.js';
import { meanMs, p95Text, RECENT_MINUTES, requestsIn } from '../../../features/proxy/model/request-counts.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';

const COLUMNS: readonly Column[] = [
  { title: `Last ${RECENT_MINUTES} minutes`, weight: 9 },
  { title: 'Requests', weight: 8 },
  { title: '2xx', weight: 5 },
  { title: '3xx', weight: 2 },
  { title: '4xx', weight: 4 },
  { title: '5xx', weight: 7 },
  { title: 'Mean', weight: 3 },
  { title: 'P95', weight: 6 },
];

/** The end of `proxy status`: the routes that have had requests. */
export function requestLines(session: Session, { routes, countersNote }: ReadProxyResponse): readonly string[] {
  const rows = routes.flatMap(({ url, recent }) => {
    if (recent === undefined || requestsIn(recent) === 0) return [];
    const counts = [requestsIn(recent), recent.successes, recent.redirects, recent.clientErrors, recent.serverErrors];
    const mean = meanMs(recent);
    return [[url, ...counts.map(String), mean === undefined ? '' : `${Math.ceil(mean)} ms`, p95Text(recent)]];
  });
  const none = routes.some(({ recent }) => recent)
    ? `No requests were counted in the last ${RECENT_MINUTES} minutes.`
    : '';
  const parts = [rows.length > 0 ? session.table(COLUMNS, rows) : none, session.hinted(countersNote)];
  return parts.filter((part) => part !== '');
}

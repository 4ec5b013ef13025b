import type { JSX } from 'preact';

import type { RouteRow, StackRequests } from '../model/requests.js';
import { number } from '../model/text.js';
import { breakable } from './parts.js';
import { Table, type Column } from './table.js';
import { usePolled } from './use-polled.js';

/** The nodes report their counters this often. */
const PERIOD_MS = 15_000;

/** Shows nothing for a stack that the proxy does not serve. */
export function Requests({
  stack,
  refreshKey,
}: {
  readonly stack: string;
  readonly refreshKey: string;
}): JSX.Element | null {
  const path = `/requests?id=${encodeURIComponent(stack)}`;
  const answer = usePolled<StackRequests | string>(path, { periodMs: PERIOD_MS, refreshKey }, (reason) => reason);
  if (typeof answer === 'string') return <p class="quiet">The requests cannot be read now: {answer}</p>;
  if (answer === undefined || answer.routes.length === 0) return null;
  return (
    <section class="requests" aria-label="Requests">
      <h2>Requests</h2>
      {answer.note !== '' && <p class="notice">{answer.note}</p>}
      {answer.isCounted && <Counts {...answer} />}
    </section>
  );
}

function Counts({ routes, recentMinutes }: StackRequests): JSX.Element {
  const columns: readonly Column<RouteRow>[] = [
    { title: 'URL', class: 'name', cell: ({ url }) => breakable(url) },
    { title: `Last ${recentMinutes} min`, class: 'number', cell: ({ requests }) => number(requests) },
    { title: '4xx', class: 'number', cell: ({ clientErrors }) => number(clientErrors) },
    { title: '5xx', class: 'number', cell: ({ serverErrors }) => number(serverErrors) },
    { title: 'P95', class: 'number', cell: ({ p95 }) => p95 },
    { title: 'Problem', class: 'text grow', cell: ({ problem }) => problem && <span class="problem">{problem}</span> },
  ];
  return <Table label="Requests by URL" columns={columns} rows={routes} keyOf={({ url }) => url} wraps />;
}

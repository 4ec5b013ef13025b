import type { JSX } from 'preact';
import { useState } from 'preact/hooks';

import type { RouteRow, StackRequests } from '../model/requests.js';
import { number } from '../model/text.js';
import { roundTop } from '../model/usage-chart.js';
import { breakable } from './parts.js';
import { Table, type Column } from './table.js';
import { HourChart } from './usage-chart.js';
import { usePolled } from './use-polled.js';

/** The nodes report their counters this often. */
const PERIOD_MS = 15_000;

const top = (amount: number): number => roundTop(Math.max(10, amount));
const REQUESTS = { field: 'requests', title: 'Requests per minute', text: number, top };
const DURATION = {
  field: 'duration',
  title: 'Average response time',
  text: (ms: number) =>
    ms < 1_000 ? `${Number(ms.toFixed(ms < 10 ? 1 : 0))} ms` : `${Number((ms / 1_000).toFixed(1))} s`,
  top,
};

/** Shows nothing for a stack that the proxy does not serve. */
export function Requests({ stack, stamp }: { readonly stack: string; readonly stamp: string }): JSX.Element | null {
  const path = `/requests?id=${encodeURIComponent(stack)}`;
  const answer = usePolled<StackRequests | string>(path, { periodMs: PERIOD_MS, stamp }, (reason) => reason);
  if (typeof answer === 'string') return <p class="quiet">The requests cannot be read now: {answer}</p>;
  if (answer === undefined || answer.routes.length === 0) return null;
  return (
    <section class="requests" aria-label="Requests">
      <h2>Requests</h2>
      {answer.note !== '' && <p class="notice">{answer.note}</p>}
      {answer.minutes.some((minute) => minute !== null) && <Counts {...answer} />}
    </section>
  );
}

function Counts({ routes, recentMinutes, minutes, endMs }: StackRequests): JSX.Element {
  const [chosen, choose] = useState<number>();
  const shared = { endMs, chosen, choose };
  const errors = minutes.map((minute) => minute?.errors || undefined);
  const detailAt = (index: number): string =>
    [index === minutes.length - 1 && 'so far', errors[index] && `${number(errors[index])} with 5xx`]
      .filter(Boolean)
      .join(', ');
  const columns: readonly Column<RouteRow>[] = [
    { title: 'URL', class: 'name', cell: ({ url }) => breakable(url) },
    { title: `Last ${recentMinutes} min`, class: 'number', cell: ({ requests }) => number(requests) },
    { title: '4xx', class: 'number', cell: ({ clientErrors }) => number(clientErrors) },
    { title: '5xx', class: 'number', cell: ({ serverErrors }) => number(serverErrors) },
    { title: 'P95', class: 'number', cell: ({ p95 }) => p95 },
    { title: 'Problem', class: 'text grow', cell: ({ problem }) => problem && <span class="problem">{problem}</span> },
  ];
  return (
    <>
      <div class="charts">
        <HourChart
          {...shared}
          measure={REQUESTS}
          values={minutes.map((minute) => minute?.requests)}
          failures={errors}
          detailAt={detailAt}
        />
        <HourChart {...shared} measure={DURATION} values={minutes.map((minute) => minute?.meanMs)} />
      </div>
      <Table label="Requests by URL" columns={columns} rows={routes} keyOf={({ url }) => url} wraps />
    </>
  );
}

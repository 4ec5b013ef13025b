import type { JSX } from 'preact';

import { PERIODS, type HistoryList, type HistoryRow, type Period } from '../model/history.js';
import { dateText, duration, number } from '../model/text.js';
import { breakable, Empty, Mark, Nothing } from './parts.js';
import { Table, type Column } from './table.js';
import { usePolled } from './use-polled.js';

/** Long periods take the manager longer to read. */
const POLL_MS: Readonly<Record<Period, number>> = { hour: 3_000, day: 3_000, week: 15_000, month: 60_000 };

const COLUMNS: readonly Column<HistoryRow>[] = [
  { title: 'What', class: 'name told', cell: (row) => <What row={row} /> },
  { title: 'Details', class: 'text grow', cell: ({ why }) => why },
  { title: 'Time', cell: ({ startMs }) => dateText(startMs) },
  { title: 'Lasted', cell: lasted },
  { title: 'By', cell: ({ author }) => author },
  { title: 'Logs', cell: ({ logsHref }) => logsHref && <a href={logsHref}>Read</a> },
];

/** What happened in the swarm, the newest first. */
export function History({ query }: { readonly query: URLSearchParams }): JSX.Element {
  const range = PERIODS.find((one) => one === query.get('range')) ?? 'day';
  const filter = query.get('filter') ?? '';
  const until = query.get('until') ?? '';
  const hrefOf = (fields: Readonly<Record<string, string>>): string =>
    `#/history?${new URLSearchParams({ range, ...(filter && { filter }), ...fields }).toString()}`;
  const list = useHistory({ range, until, filter }, POLL_MS[range]);
  const { rows, searchedSinceMs } = list ?? {};
  const oldestMs = searchedSinceMs ?? Math.floor(rows?.at(-1)?.startMs ?? 0);
  return (
    <>
      <PeriodButtons period={range} choose={(chosen) => (location.hash = hrefOf({ range: chosen }))} />
      {until !== '' && <p class="quiet">Up to {dateText(Number(until))}</p>}
      {searchedSinceMs !== undefined && (
        <p class="notice">Only the entries since {dateText(oldestMs)} were searched.</p>
      )}
      {list?.notes.map((note) => (
        <p key={note} class="notice">
          {note}
        </p>
      ))}
      {rows === undefined && <p class="quiet">Loading</p>}
      {rows?.length === 0 &&
        (filter === '' ? <Empty title="No entries in this period" /> : <Nothing what="entries" filter={filter} />)}
      <HistoryTable rows={rows ?? []} />
      {list?.hasMore && (
        <p>
          <a href={hrefOf({ until: `${oldestMs}` })}>Entries before {dateText(oldestMs)}</a>
        </p>
      )}
    </>
  );
}

export function useHistory(query: Readonly<Record<string, string>>, periodMs: number): HistoryList | undefined {
  return usePolled<HistoryList>(`/history?${new URLSearchParams(query).toString()}`, { periodMs }, (reason) => ({
    rows: [],
    hasMore: false,
    notes: [`The history cannot be read now: ${reason}`],
  }));
}

export function PeriodButtons(props: {
  readonly period: Period;
  readonly choose: (period: Period) => void;
}): JSX.Element {
  return (
    <div class="tools periods" role="group" aria-label="Period">
      {PERIODS.map((period) => (
        <button key={period} type="button" aria-pressed={period === props.period} onClick={() => props.choose(period)}>
          {period}
        </button>
      ))}
    </div>
  );
}

export function HistoryTable({ rows }: { readonly rows: readonly HistoryRow[] }): JSX.Element | null {
  return rows.length === 0 ? null : (
    <Table label="History" columns={COLUMNS} rows={rows} keyOf={({ id }) => id} wraps />
  );
}

export function What({ row: { tone, what, href, count } }: { readonly row: HistoryRow }): JSX.Element {
  return (
    <>
      <Mark tone={tone} />
      {href === undefined ? <span>{breakable(what)}</span> : <a href={href}>{breakable(what)}</a>}
      {count > 1 && <span class="tag">{number(count)} times</span>}
    </>
  );
}

function lasted({ startMs, endMs }: HistoryRow): string {
  if (endMs === undefined) return 'ongoing';
  return endMs - startMs < 1_000 ? '' : duration(endMs - startMs);
}

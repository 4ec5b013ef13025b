import type { JSX } from 'preact';

import { fits, parseFilter } from '../model/filter.js';
import type { HistoryEvent } from '../model/rows.js';
import { entryKey } from '../model/swarm.js';
import { dateText } from '../model/text.js';
import { breakable, Mark, Nothing, Since, type ViewProps } from './parts.js';
import { Table, type Column } from './table.js';

/** What happened in the swarm, the newest first: failures, nodes that went, services that were changed. */
export function History({ swarm, nowMs, filter }: ViewProps & { readonly filter: string }): JSX.Element {
  const wanted = parseFilter(filter);
  const rows = swarm.history
    .filter(({ text, reason = '', tone }) => fits(wanted, { service: [text, reason], node: [text], state: [tone] }))
    .toReversed();
  if (rows.length === 0) return <Nothing what="changes" filter={filter} />;
  const columns: readonly Column<HistoryEvent>[] = [
    { title: 'What', class: 'name told', cell: (event) => <What event={event} /> },
    { title: 'Reason', class: 'wide grow', cell: ({ reason = '' }) => reason },
    { title: 'When', cell: ({ atMs }) => <Since atMs={atMs} nowMs={nowMs} /> },
    { title: 'Time', class: 'wide', cell: ({ atMs }) => dateText(atMs) },
  ];
  return <Table label="History" columns={columns} rows={rows} keyOf={entryKey} wraps />;
}

export function What({ event: { tone, text, href, times } }: { readonly event: HistoryEvent }): JSX.Element {
  return (
    <>
      <Mark tone={tone} />
      {href === undefined ? <span>{breakable(text)}</span> : <a href={href}>{breakable(text)}</a>}
      {times !== undefined && <span class="tag">{times} times</span>}
    </>
  );
}

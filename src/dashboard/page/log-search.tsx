import type { JSX, TargetedSubmitEvent } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';

import type { FoundLogs, LogLine } from '../model/details.js';
import { plainLine } from '../model/log-text.js';
import { ask, errorText } from './api.js';
import { containing, Row } from './log-view.js';
import { CopyButton } from './parts.js';

const CRITERIA = ['since', 'until', 'grep'];

export function isSearch(query: URLSearchParams): boolean {
  return CRITERIA.some((name) => query.has(name));
}

/** The address of the logs with other parameters. Undefined removes one. */
export function changedHref(query: URLSearchParams, changes: Readonly<Record<string, string | undefined>>): string {
  const entries = Object.entries({ ...Object.fromEntries(query), ...changes });
  return `#/logs?${new URLSearchParams(entries.flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])))}`;
}

export function SearchForm({
  query,
  onSearch,
}: {
  readonly query: URLSearchParams;
  readonly onSearch: () => void;
}): JSX.Element {
  const fields = useRef<HTMLFormElement>(null);
  // The fields follow the address. A new form would lose the focus.
  useLayoutEffect(() => fields.current?.reset(), [changedHref(query, { filter: undefined })]);
  const submit = (event: TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const [since, until, grep] = CRITERIA.map((name) => form.get(name) as string);
    const iso = (local = ''): string | undefined => (local === '' ? undefined : new Date(local).toISOString());
    const href = changedHref(query, { since: iso(since), until: iso(until), grep, skip: undefined });
    if (href === location.hash) onSearch();
    else location.hash = href;
  };
  return (
    <form ref={fields} class="tools" role="search" aria-label="Stored logs" onSubmit={submit}>
      <label>
        From <input name="since" type="datetime-local" step={1} defaultValue={localTime(query.get('since'))} />
      </label>
      <label>
        Until <input name="until" type="datetime-local" step={1} defaultValue={localTime(query.get('until'))} />
      </label>
      <label>
        Text{' '}
        <input
          name="grep"
          placeholder="in all stored lines"
          autocapitalize="off"
          defaultValue={query.get('grep') ?? ''}
        />
      </label>
      <button type="submit">Search stored logs</button>
    </form>
  );
}

/** Searches once: another query needs another key. */
export function SearchResult(props: {
  readonly query: URLSearchParams;
  readonly nameOf: (line: LogLine) => string;
  readonly filter: string;
  readonly isWrapped: boolean;
}): JSX.Element {
  const { query, nameOf, filter, isWrapped } = props;
  const [found, setFound] = useState<FoundLogs | string>();
  useEffect(() => {
    const stop = new AbortController();
    void ask<FoundLogs>(`/logs/search?${query}`, stop.signal).catch(errorText).then(setFound);
    return () => stop.abort();
  }, []);
  const shown = containing(typeof found === 'object' ? found.lines : [], filter);
  const rows = useMemo(
    () => shown.map((line, at) => <Row key={at} line={line} name={nameOf(line)} hasDay />),
    [found, filter],
  );
  if (found === undefined) return <p class="quiet">Searching</p>;
  if (typeof found === 'string') return <p class="notice warning">The search has failed: {found}.</p>;
  return (
    <>
      {found.gaps.map((gap) => (
        <p key={gap} class="notice warning">
          Incomplete: {gap}.
        </p>
      ))}
      {found.hasEarlier && (
        <p class="quiet">
          These are the last {found.lines.length} lines. <a href={earlierHref(query, found)}>Show earlier lines</a>
        </p>
      )}
      <div class="log-frame">
        <div class={`log found${isWrapped ? ' wrapped' : ''}`} tabIndex={0} role="log" aria-live="off" aria-label="Log">
          <div>{rows.length > 0 ? rows : <p class="quiet">No line matches.</p>}</div>
        </div>
        {shown.length > 0 && <CopyButton textOf={() => shown.map((line) => plainLine(line.text)).join('\n')} />}
      </div>
    </>
  );
}

/** The next page ends with the first millisecond of this one. `skip` counts the lines of it that have been shown. */
function earlierHref(query: URLSearchParams, { lines }: FoundLogs): string {
  const untilMs = Math.ceil(lines[0]?.atMs ?? 0);
  const skippedBefore = untilMs === Date.parse(query.get('until') ?? '') ? Number(query.get('skip')) : 0;
  const skip = skippedBefore + lines.filter(({ atMs }) => atMs <= untilMs).length;
  return changedHref(query, { until: new Date(untilMs).toISOString(), skip: `${skip}` });
}

function localTime(iso: string | null): string {
  const date = new Date(iso ?? NaN);
  const localMs = date.getTime() - date.getTimezoneOffset() * 60_000;
  return Number.isNaN(localMs) ? '' : new Date(localMs).toISOString().slice(0, 19);
}

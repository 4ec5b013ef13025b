import type { JSX, TargetedEvent } from 'preact';
import { useState } from 'preact/hooks';

import type { LogLine } from '../model/details.js';
import { listedServices, runsOf } from '../model/service-state.js';
import { inOrder, names } from '../model/text.js';
import { isLive } from '../model/task-kind.js';
import { taskLabel } from '../model/verdict.js';
import { changedHref, isSearch, SearchForm, SearchResult } from './log-search.js';
import { LogView } from './log-view.js';
import { Empty, type ViewProps } from './parts.js';

/** Number of lines per task at the start. */
const TAIL = 200;

const LABEL_LENGTH_MAX = 16;

type LogsProps = ViewProps & { readonly query: URLSearchParams; readonly filter: string };

/** The combined output of all tasks of a service or a stack: live, or what a search finds. */
export function Logs({ swarm, query, filter }: LogsProps): JSX.Element {
  const [isPaused, setPaused] = useState(false);
  const [isWrapped, setWrapped] = useState(true);
  const [searches, setSearches] = useState(0);
  const kind = query.has('stack') && !query.has('service') ? 'stack' : 'service';
  const name = query.get(kind) ?? '';
  const chosen = [...swarm.services.values()].filter(
    (row) => name !== '' && name === (kind === 'stack' ? row.stack : row.name),
  );
  // Stock leaders do not know that the log of a cron job is that of its runs.
  const ids = [...new Set(chosen.flatMap((row) => [row, ...runsOf(swarm, row)]).map(({ id }) => id))];
  const nameOf = (line: LogLine): string => shortLabel(swarm, line, name);
  const follows = name === '' || !isSearch(query);
  const silent = follows ? [...new Set(chosen.flatMap(({ id }) => silentNodes(swarm, id)))] : [];
  const key = changedHref(query, { filter: undefined });
  return (
    <>
      <div class="tools">
        <Choice {...{ swarm, query, kind, name }} />
        {!follows && (
          <a class="button" href={`#/logs?${new URLSearchParams({ [kind]: name })}`}>
            Follow live
          </a>
        )}
        {follows && (
          <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
            {isPaused ? 'Resume' : 'Pause'}
          </button>
        )}
        <button type="button" aria-pressed={isWrapped} onClick={() => setWrapped(!isWrapped)}>
          Wrap lines
        </button>
      </div>
      {name !== '' && <SearchForm query={query} onSearch={() => setSearches(searches + 1)} />}
      {silent.length > 0 && <p class="notice warning">No lines from {names(silent)}: the node does not answer.</p>}
      {!follows && <SearchResult key={`${searches} ${key}`} {...{ query, nameOf, filter, isWrapped }} />}
      {follows && ids.length === 0 && (
        <Empty title={name === '' ? 'Choose a service to read its log' : `There is no ${kind} “${name}”`} />
      )}
      {follows && ids.length > 0 && (
        <LogView key={name} {...{ services: ids, tail: TAIL, nameOf, filter, isPaused, isWrapped }} />
      )}
    </>
  );
}

/** Also offers the chosen stack or service if it was removed. No name of a service has a slash. */
function Choice({
  swarm,
  query,
  kind,
  name,
}: Pick<LogsProps, 'swarm' | 'query'> & Readonly<Record<'kind' | 'name', string>>): JSX.Element {
  const chosen = kind === 'stack' ? `${name}/` : name;
  const listed = [...listedServices(swarm)].flatMap((row) => (row.stack ? [`${row.stack}/`, row.name] : row.name));
  const values = inOrder(new Set([...listed, chosen].filter(Boolean)), (value) => value.replace('/', ''));
  const choose = ({ currentTarget: { value } }: TargetedEvent<HTMLSelectElement>): void => {
    const choice = value.endsWith('/') ? { stack: value.slice(0, -1) } : { service: value };
    location.hash = changedHref(query, {
      stack: undefined,
      service: undefined,
      filter: undefined,
      skip: undefined,
      ...choice,
    });
  };
  return (
    <label>
      Service{' '}
      <select value={chosen} onChange={choose}>
        <option value="">choose one</option>
        {values.map((value) => (
          <option key={value} value={value}>
            {value.replace('/', ' (whole stack)')}
          </option>
        ))}
      </select>
    </label>
  );
}

/** The name of a task. That of its service or stack is left out if it would take the space of the line. */
function shortLabel(swarm: ViewProps['swarm'], { task: id, name }: LogLine, chosen: string): string {
  const task = swarm.tasks.get(id);
  const label = name || (task === undefined ? id.slice(0, 8) : taskLabel(swarm, task));
  const isLong = label.length > Math.max(LABEL_LENGTH_MAX, chosen.length) && label.startsWith(chosen);
  return isLong ? label.slice(chosen.length + 1).replace(/^\d+$/, 'task $&') : label;
}

function silentNodes(swarm: ViewProps['swarm'], service: string): readonly string[] {
  const ids = new Set(
    [...swarm.tasksOfService(service).values()].filter((task) => isLive(task)).map(({ node }) => node),
  );
  return [...ids].flatMap((id) => {
    const node = swarm.nodes.get(id);
    return node === undefined || node.state === 'ready' ? [] : [node.name];
  });
}

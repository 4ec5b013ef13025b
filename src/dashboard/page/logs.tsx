import type { JSX, TargetedEvent } from 'preact';
import { useState } from 'preact/hooks';

import type { LogLine } from '../model/details.js';
import { logsHref } from '../model/route.js';
import { listedServices, runsOf } from '../model/service-state.js';
import { inOrder, names } from '../model/text.js';
import { isLive } from '../model/task-kind.js';
import { taskLabel } from '../model/verdict.js';
import { LogView } from './log-view.js';
import { Empty, type ViewProps } from './parts.js';

/** Number of lines per task at the start. */
const TAIL = 200;

const LABEL_LENGTH_MAX = 16;

/** The combined output of all tasks of a service. */
export function Logs({
  swarm,
  service: name,
  filter,
}: ViewProps & { readonly service: string; readonly filter: string }): JSX.Element {
  const [isPaused, setPaused] = useState(false);
  const [isWrapped, setWrapped] = useState(true);
  const service = [...swarm.services.values()].find((row) => row.name === name);
  const chosen = service === undefined ? [] : [service];
  const services = inOrder(new Set([...listedServices(swarm), ...chosen]), (row) => row.name);
  // Stock leaders do not know that the log of a cron job is that of its runs.
  const ids = chosen.flatMap((row) => [row, ...runsOf(swarm, row)]).map(({ id }) => id);
  const choose = ({ currentTarget }: TargetedEvent<HTMLSelectElement>): void => {
    location.hash = logsHref(currentTarget.value);
  };
  const nameOf = ({ task }: LogLine): string => shortLabel(swarm, task, name);
  const silent = service === undefined ? [] : silentNodes(swarm, service.id);
  return (
    <>
      <div class="tools">
        <label>
          Service{' '}
          <select value={service?.name ?? ''} onChange={choose}>
            <option value="">choose one</option>
            {services.map((row) => (
              <option key={row.id} value={row.name}>
                {row.name}
              </option>
            ))}
          </select>
        </label>
        <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          {isPaused ? 'Resume' : 'Pause'}
        </button>
        <button type="button" aria-pressed={isWrapped} onClick={() => setWrapped(!isWrapped)}>
          Wrap lines
        </button>
      </div>
      {silent.length > 0 && <p class="notice warning">No lines from {names(silent)}: the node does not answer.</p>}
      {service === undefined ? (
        <Empty title={name === '' ? 'Choose a service to read its log' : `There is no service “${name}”`} />
      ) : (
        <LogView key={service.id} {...{ services: ids, tail: TAIL, nameOf, filter, isPaused, isWrapped }} />
      )}
    </>
  );
}

/** The name of a task. That of its service is left out if it would take the space of the line. */
function shortLabel(swarm: ViewProps['swarm'], id: string, service: string): string {
  const task = swarm.tasks.get(id);
  if (task === undefined) return id.slice(0, 8);
  const label = taskLabel(swarm, task);
  return label.length > LABEL_LENGTH_MAX ? label.slice(service.length + 1).replace(/^\d+$/, 'task $&') : label;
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

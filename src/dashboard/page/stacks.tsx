import type { JSX } from 'preact';
import { useState } from 'preact/hooks';

import type { Action, LogLine } from '../model/details.js';
import { fits, parseFilter } from '../model/filter.js';
import type { LinkFault, StackRow } from '../model/inventory.js';
import { stackHref } from '../model/route.js';
import type { ServiceRow } from '../model/rows.js';
import { listedServices, runsOf, serviceFits, serviceKind } from '../model/service-state.js';
import { count, dateText } from '../model/text.js';
import { taskLabel, type OpenFinding } from '../model/verdict.js';
import { Asked } from './asked.js';
import { Deployments, useStackDetail } from './deployments.js';
import { LogView } from './log-view.js';
import {
  breakable,
  shownHere,
  Empty,
  Links,
  Mark,
  Nothing,
  ServiceLinks,
  Since,
  type ObjectProps,
  type Tone,
  type ViewProps,
} from './parts.js';
import { Charts } from './charts.js';
import { Problems } from './problems.js';
import { Requests } from './requests.js';
import { ServiceTable } from './services.js';
import { Table, type Column } from './table.js';
import { usePolled } from './use-polled.js';

/** Time between two checks of the links. */
const LINKS_MS = 15_000;

/** Lines per task at the start of the log. With more tasks than the second number, it is read only on request. */
const LOG_LINES = 30;
const LOG_TASKS_MAX = 200;

interface Standing {
  readonly services: readonly ServiceRow[];
  readonly problems: readonly OpenFinding[];
  readonly tone: Tone;
}

type StackProps = ObjectProps & { readonly filter: string };

function standingOf(name: string, all: readonly ServiceRow[], { swarm, verdict }: ViewProps): Standing {
  const services = all.filter(({ stack }) => stack === name);
  const problems = verdict.problems.filter(
    ({ href, service }) => href === stackHref(name) || services.some(({ id }) => id === service),
  );
  const kinds = new Set(services.map((service) => serviceKind(swarm, service)));
  // Finished jobs and backups say nothing about a stopped stack.
  if (services.some(({ isStopped }) => isStopped === true)) kinds.delete('done');
  const kind = (['failed', 'waiting', 'starting', 'running', 'done'] as const).find((each) => kinds.has(each));
  return { services, problems, tone: problems[0]?.severity ?? kind ?? 'stopped' };
}

export function Stacks(props: ViewProps & { readonly filter: string }): JSX.Element {
  const { swarm, nowMs, filter } = props;
  const wanted = parseFilter(filter);
  const all = listedServices(swarm);
  const columns: readonly Column<StackRow & Standing>[] = [
    {
      title: 'Stack',
      class: 'name',
      cell: ({ name, tone }) => (
        <>
          <Mark tone={tone} />
          <a href={stackHref(name)}>{breakable(name)}</a>
        </>
      ),
    },
    {
      title: 'Services',
      class: 'grow',
      cell: ({ services, preview }) => (
        <>
          <ServiceLinks names={services.map(({ name }) => name)} />
          {preview && (
            <div>
              <span class="quiet">{previewText(preview.expiresMs, nowMs)}</span> <Links links={preview.links} none="" />
            </div>
          )}
        </>
      ),
    },
    { title: 'Revision', cell: revisionText },
    {
      title: 'Changed',
      cell: ({ services }) => <Since atMs={Math.max(0, ...services.map(({ changedMs }) => changedMs))} nowMs={nowMs} />,
    },
  ];
  const list = (stacks: readonly StackRow[]): JSX.Element => {
    const rows = stacks
      .map((stack) => ({ ...stack, ...standingOf(stack.name, all, props) }))
      .filter(({ name, services, tone, present }) =>
        fits(wanted, {
          service: [name, ...services.map((service) => service.name)],
          state: [tone, present?.state ?? ''],
        }),
      );
    if (rows.length === 0) return <Nothing what="stacks" filter={filter} hint="docker stack deploy creates one." />;
    return <Table label="Stacks" columns={columns} rows={rows} keyOf={({ name }) => name} wraps />;
  };
  return <Asked path="/stacks">{list}</Asked>;
}

function revisionText({ present, revisions }: StackRow): string {
  if (present !== undefined) return `${present.number} (${present.state})`;
  return revisions === 0 ? 'none' : 'not recorded yet';
}

function previewText(expiresMs: number, nowMs: number): string {
  return `a preview that ${expiresMs > nowMs ? `expires on ${dateText(expiresMs)}` : 'has expired'}`;
}

export function Stack(props: StackProps): JSX.Element {
  const { swarm, name } = props;
  const standing = standingOf(name, listedServices(swarm), props);
  if (standing.services.length === 0) {
    return (
      <Empty title={`There is no stack “${name}”`}>
        <a href="#/stacks">All stacks</a>
      </Empty>
    );
  }
  return <PresentStack key={name} {...props} {...standing} />;
}

function Buttons({ name: stack, services, canIn, act }: ObjectProps & Standing): JSX.Element {
  // A button that becomes `disabled` after its use would lose the focus.
  const button = (title: string, action: Action, isPossible = true): JSX.Element => (
    <button
      type="button"
      disabled={!canIn('deploy', stack)}
      aria-disabled={!isPossible}
      onClick={() => isPossible && act(action)}
    >
      {title}
    </button>
  );
  const hasStopped = services.some(({ isStopped }) => isStopped === true);
  return (
    <div class="buttons">
      {button('Stop', { kind: 'stop-stack', stack })}
      {button('Start', { kind: 'start-stack', stack }, hasStopped)}
      {button('Restart', { kind: 'restart-stack', stack })}
    </div>
  );
}

function PresentStack(props: StackProps & Standing): JSX.Element {
  const { swarm, nowMs, name, canAct, services, problems, tone, filter } = props;
  const wanted = parseFilter(filter);
  const troubled = new Set(problems.map(({ service }) => service));
  const shown = services.filter((each) => serviceFits(wanted, swarm, each, troubled.has(each.id)));
  const refreshKey = services.map(({ version }) => version).join();
  const detail = useStackDetail(name, refreshKey);
  const { links = [], expiresMs } = typeof detail === 'object' ? detail : {};
  const path = links.length === 0 ? undefined : `/links?id=${encodeURIComponent(name)}`;
  const faults = usePolled<readonly LinkFault[]>(path, { periodMs: LINKS_MS, refreshKey }, () => []);
  return (
    <>
      <header class="object">
        <Mark tone={tone} />
        <h1 tabIndex={-1}>{breakable(name)}</h1>
        <p>a stack of {count(services.length, 'service')}</p>
        {expiresMs !== undefined && <p>{previewText(expiresMs, nowMs)}</p>}
        {links.length > 0 && (
          <p>
            <Links links={links} none="" />
          </p>
        )}
        <Buttons {...props} />
      </header>
      {path !== undefined && <LinkFaults faults={faults ?? []} />}
      <Problems problems={shownHere(problems, stackHref(name))} {...{ swarm, nowMs, canAct }} />
      <h2>Services</h2>
      {shown.length === 0 ? <Nothing what="services" filter={filter} /> : <ServiceTable {...props} services={shown} />}
      <Charts swarm={swarm} subject={{ stack: name }} />
      <Requests stack={name} refreshKey={`${refreshKey} ${problems.length}`} />
      <h2>Deployments</h2>
      <Deployments {...props} detail={detail} />
      <StackLog {...props} />
    </>
  );
}

function LinkFaults({ faults }: { readonly faults: readonly LinkFault[] }): JSX.Element | null {
  if (faults.length === 0) return null;
  return (
    <p class="notice warning">
      {faults.map(({ name, status }) => `${name} answers ${status}`).join(', ')}. If that is not intended, check the log
      of the proxy or of the application.
    </p>
  );
}

function StackLog({ swarm, name, services }: ObjectProps & Standing): JSX.Element {
  // Stock leaders do not know that the log of a cron job is that of its runs.
  const ids = services.flatMap((row) => [row, ...runsOf(swarm, row)]).map(({ id }) => id);
  const [isShown, setShown] = useState(
    ids.reduce((sum, id) => sum + swarm.tasksOfService(id).size, 0) <= LOG_TASKS_MAX,
  );
  const nameOf = ({ task: id }: LogLine): string => {
    const task = swarm.tasks.get(id);
    const label = task === undefined ? id.slice(0, 8) : taskLabel(swarm, task);
    return label.startsWith(`${name}_`) ? label.slice(name.length + 1) : label;
  };
  return (
    <section aria-label="Log of the stack">
      <h2>Log</h2>
      <p>
        <a href={`#/logs?stack=${encodeURIComponent(name)}&grep=`}>Search earlier lines</a>
      </p>
      {isShown ? (
        <LogView services={[...new Set(ids)].sort()} tail={LOG_LINES} nameOf={nameOf} isShort />
      ) : (
        <button type="button" onClick={() => setShown(true)}>
          Show the log of all tasks
        </button>
      )}
    </section>
  );
}

import type { JSX } from 'preact';

import { fits, parseFilter } from '../model/filter.js';
import type { RevisionRow, StackDetail, StackRow } from '../model/inventory.js';
import { stackHref } from '../model/route.js';
import type { ServiceRow } from '../model/rows.js';
import { listedServices, serviceKind } from '../model/service-state.js';
import { count } from '../model/text.js';
import type { Problem } from '../model/verdict.js';
import { Asked } from './asked.js';
import {
  breakable,
  shownHere,
  Empty,
  Mark,
  Nothing,
  ServiceLinks,
  Since,
  type ObjectProps,
  type Tone,
  type ViewProps,
} from './parts.js';
import { Problems } from './problems.js';
import { ServiceTable } from './services.js';
import { Table, type Column } from './table.js';

const REVISION_TONES = { new: 'note', good: 'ok', failed: 'failed' } as const;

interface Standing {
  readonly services: readonly ServiceRow[];
  readonly problems: readonly Problem[];
  readonly tone: Tone;
}

function standingOf(name: string, all: readonly ServiceRow[], { swarm, verdict }: ViewProps): Standing {
  const services = all.filter(({ stack }) => stack === name);
  const problems = verdict.problems.filter(
    ({ href, service }) => href === stackHref(name) || services.some(({ id }) => id === service),
  );
  const kinds = new Set(services.map((service) => serviceKind(swarm, service)));
  const kind = (['failed', 'waiting', 'starting', 'running', 'done'] as const).find((each) => kinds.has(each));
  return { services, problems, tone: problems[0]?.severity ?? kind ?? 'stopped' };
}

export function Stacks(props: ViewProps & { readonly filter: string }): JSX.Element {
  const { swarm, nowMs, filter } = props;
  const [wanted, all] = [parseFilter(filter), listedServices(swarm)];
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
      cell: ({ services }) => <ServiceLinks names={services.map(({ name }) => name)} />,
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

export function Stack(props: ObjectProps): JSX.Element {
  const { swarm, nowMs, name, canAct } = props;
  const { services, problems, tone } = standingOf(name, listedServices(swarm), props);
  if (services.length === 0) {
    return (
      <Empty title={`There is no stack “${name}”`}>
        <a href="#/stacks">All stacks</a>
      </Empty>
    );
  }
  const stamp = services.map(({ version }) => version).join();
  return (
    <>
      <header class="object">
        <Mark tone={tone} />
        <h1 tabIndex={-1}>{breakable(name)}</h1>
        <p>a stack of {count(services.length, 'service')}</p>
      </header>
      <Problems problems={shownHere(problems, stackHref(name))} {...{ swarm, nowMs, canAct }} />
      <ServiceTable {...props} services={services} />
      <h2>Revisions</h2>
      <Asked key={name} path={`/stack?id=${encodeURIComponent(name)}`} stamp={stamp}>
        {(detail: StackDetail) => <Revisions {...props} {...detail} />}
      </Asked>
    </>
  );
}

function Revisions({ revisions, target, note, name, nowMs, canIn, act }: ObjectProps & StackDetail): JSX.Element {
  const canAct = canIn('deploy', name);
  const row = ({ number, state, atMs, isPresent, changes }: RevisionRow): JSX.Element => (
    <li key={number}>
      <Mark tone={REVISION_TONES[state]} />
      <div>
        <strong>Revision {number}</strong>
        <span class="tag">{state}</span>
        {isPresent && <span class="tag busy">present</span>}
        <span class="since">
          <Since atMs={atMs} nowMs={nowMs} />
        </span>
        {changes.map((change) => (
          <p key={change}>{change}</p>
        ))}
      </div>
      {!isPresent && (
        <div class="buttons">
          <button
            type="button"
            class={canAct && number === target ? 'main' : ''}
            disabled={!canAct}
            onClick={() => act({ kind: 'rollback-stack', stack: name, revision: number })}
          >
            Roll back to {number}
          </button>
        </div>
      )}
    </li>
  );
  return (
    <>
      {note !== undefined && <p class="notice">{note}</p>}
      {revisions.length > 0 && <ul class="revisions">{revisions.map(row)}</ul>}
    </>
  );
}

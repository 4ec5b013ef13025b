import type { JSX } from 'preact';

import { parseFilter } from '../model/filter.js';
import type { ServiceRow } from '../model/rows.js';
import { listedServices, runsOf, serviceFits, serviceKind } from '../model/service-state.js';
import type { Swarm } from '../model/swarm.js';
import { count, imageName, inOrder } from '../model/text.js';
import { serviceHref, type OpenFinding } from '../model/verdict.js';
import { breakable, Mark, Nothing, Replicas, Since, type ViewProps } from './parts.js';
import { Table, type Column } from './table.js';

const MODES = { replicated: '', global: 'global', 'replicated-job': 'job', 'global-job': 'global job' } as const;

interface Row {
  readonly service: ServiceRow;
  readonly problem: OpenFinding | undefined;
}

export function Services(props: ViewProps & { readonly filter: string }): JSX.Element {
  const { swarm, verdict, filter } = props;
  const wanted = parseFilter(filter);
  const troubled = new Set(verdict.problems.map(({ service }) => service));
  const listed = listedServices(swarm);
  const services = listed.filter((each) => serviceFits(wanted, swarm, each, troubled.has(each.id)));
  if (services.length === 0) return <Nothing what="services" filter={filter} />;
  const runs = swarm.services.size - listed.length;
  return (
    <>
      <ServiceTable {...props} services={services} />
      {runs > 0 && (
        <p class="quiet">
          Not listed: {count(runs, 'run')} of <a href="#/cron">cron jobs</a>.
        </p>
      )}
    </>
  );
}

export function ServiceTable(props: ViewProps & { readonly services: readonly ServiceRow[] }): JSX.Element {
  const { swarm, nowMs, verdict, services } = props;
  const problems = new Map(verdict.problems.toReversed().map((problem) => [problem.service, problem]));
  const found = services.map((service) => ({ service, problem: problems.get(service.id) }));
  // Services with problems come first. Those that are only starting keep their place, so that rows do not jump.
  const rows = inOrder(found, ({ service }) => service.name, rank);
  const columns: readonly Column<Row>[] = [
    { title: 'Service', class: 'name', cell: (row) => <Name {...row} swarm={swarm} /> },
    {
      title: 'Tasks',
      cell: ({ service }) =>
        isOnlyCron(service) ? lastRun(swarm, service) : <Replicas summary={swarm.summary(service)} />,
    },
    {
      title: 'Image',
      class: 'wide grow',
      cell: ({ service: { image } }) => <span title={image}>{breakable(imageName(image))}</span>,
    },
    { title: 'Ports', class: 'wide text', cell: ({ service: { ports } }) => ports.join(', ') },
    { title: 'Changed', class: 'wide', cell: ({ service }) => <Since atMs={service.changedMs} nowMs={nowMs} /> },
  ];
  return <Table label="Services" columns={columns} rows={rows} keyOf={({ service }) => service.id} isNarrow />;
}

function rank({ problem }: Row): number {
  if (problem === undefined) return 2;
  return problem.severity === 'critical' ? 0 : 1;
}

function lastRun(swarm: Swarm, job: ServiceRow): string {
  return runsOf(swarm, job).length === 0 ? 'no run yet' : `last run: ${serviceKind(swarm, job)}`;
}

function Name({ service, problem, swarm }: Row & { readonly swarm: Swarm }): JSX.Element {
  const mode = service.isCron === true ? 'cron job' : MODES[service.mode];
  return (
    <>
      <Mark tone={problem?.severity ?? serviceKind(swarm, service)} />
      <a href={serviceHref(service)} title={problem?.what ?? service.name}>
        {breakable(service.name)}
      </a>
      {mode !== '' && <span class="tag">{mode}</span>}
      {isBusy(service) && <span class="tag busy">updating</span>}
    </>
  );
}

export function isBusy({ update }: ServiceRow): boolean {
  return update?.state === 'updating' || update?.state === 'rolling-back';
}

/** A stock manager lets a cron job have tasks of its own. */
export function isOnlyCron({ isCron, mode, replicas }: ServiceRow): boolean {
  return isCron === true && mode === 'replicated' && replicas === 0;
}

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';

import type { Action, Fact, ServiceDetail } from '../model/details.js';
import { stackOfService } from '../model/roles.js';
import { logsHref, stackHref } from '../model/route.js';
import type { ServiceRow, TaskRow } from '../model/rows.js';
import { serviceKind } from '../model/service-state.js';
import type { ServiceSummary, Slot } from '../model/summary.js';
import type { Swarm } from '../model/swarm.js';
import { hasEnded } from '../model/task-kind.js';
import { count, duration, imageName } from '../model/text.js';
import { reasonOf, serviceHref, taskHref, taskLabel } from '../model/verdict.js';
import { ask, errorText } from './api.js';
import { CronJob } from './cron.js';
import {
  breakable,
  shownHere,
  amounts,
  Empty,
  EndedTasks,
  Mark,
  NodeName,
  Since,
  State,
  type ObjectProps,
} from './parts.js';
import { Problems } from './problems.js';
import { isBusy, isOnlyCron } from './services.js';
import { Table, type Column } from './table.js';
import { Charts } from './charts.js';
import { useUsage } from './use-usage.js';

type ServiceProps = ObjectProps & { readonly service: ServiceRow };

/** The page of one service: its slots or runs, earlier tasks, settings and actions. */
export function Service(props: ObjectProps): JSX.Element {
  const { swarm, nowMs, verdict, name, canAct } = props;
  const service = swarm.services.get(name) ?? [...swarm.services.values()].find((row) => row.name === name);
  if (service === undefined) {
    return (
      <Empty title={`There is no service “${name}”`}>
        <a href="#/services">All services</a>
      </Empty>
    );
  }
  const problems = verdict.problems.filter((each) => each.service === service.id);
  return (
    <>
      <header class="object">
        <Mark tone={problems[0]?.severity ?? serviceKind(swarm, service)} />
        <h1 tabIndex={-1}>{breakable(service.name)}</h1>
        <Subtitle {...props} service={service} />
        <Buttons {...props} service={service} />
      </header>
      <Problems problems={shownHere(problems, serviceHref(service))} {...{ swarm, nowMs, canAct }} />
      {service.isCron === true && <CronJob {...props} service={service} />}
      {!isOnlyCron(service) && <Tasks {...props} service={service} />}
      <Settings key={service.id} service={service} swarm={swarm} />
    </>
  );
}

function Subtitle({ swarm, service }: ServiceProps): JSX.Element {
  const { running, done, wanted } = swarm.summary(service);
  const { image, stack, run } = service;
  const tasks = `${running + done} of ${wanted} tasks ${service.mode.endsWith('job') ? 'done or running' : 'running'}`;
  return (
    <p>
      {isOnlyCron(service) ? 'cron job' : tasks}
      {service.isStopped === true && ' · stopped'}
      {service.isStopped === true &&
        service.mode === 'replicated' &&
        `, starts with ${count(service.replicas, 'task')}`}
      {image === '' ? '' : ` · ${imageName(image)}`}
      {stack !== undefined && [
        ' · stack ',
        <a key="stack" href={stackHref(stack)}>
          {stack}
        </a>,
      ]}
      {run !== undefined && [
        ' · a run of ',
        <a key="job" href={serviceHref({ name: run.of })}>
          {run.of}
        </a>,
      ]}
    </p>
  );
}

function Buttons({ service: row, swarm, canIn, act }: ServiceProps): JSX.Element {
  const canAct = canIn('deploy', stackOfService(swarm, row));
  const { id: service, name, mode, replicas, hasPrevious = false, isStopped = false, run, stack } = row;
  const canStop = stack !== undefined && !mode.endsWith('job');
  const isCron = isOnlyCron(row);
  const button = (title: string, action: Action, isPossible = true): JSX.Element => (
    <button type="button" disabled={!canAct || !isPossible} onClick={() => act(action)}>
      {title}
    </button>
  );
  return (
    <div class="buttons">
      <a class="button" href={logsHref(name)}>
        Logs
      </a>
      {mode === 'replicated' && !isCron && button('Scale', { kind: 'scale', service, replicas })}
      {isCron
        ? button('Run now', { kind: 'run', service })
        : button('Restart', { kind: 'restart', service }, !isStopped)}
      {canStop && (isStopped ? button('Start', { kind: 'start', service }) : button('Stop', { kind: 'stop', service }))}
      {run === undefined && button('Roll back', { kind: 'rollback', service }, hasPrevious)}
    </div>
  );
}

function Tasks({ swarm, nowMs, service }: ServiceProps): JSX.Element {
  const summary = swarm.summary(service);
  // Ended tasks without a replacement are the result of a job, or mark a missing replica.
  const isFull = summary.slots.length > summary.wanted;
  const shown = summary.slots.filter(({ present }) => !hasEnded(present) || !isFull);
  const ended = [...swarm.tasksOfService(service.id).values()]
    .filter((task) => hasEnded(task) && !shown.some(({ present }) => present.id === task.id))
    .toSorted((a, b) => b.atMs - a.atMs);
  return (
    <>
      <Update service={service} summary={summary} nowMs={nowMs} />
      {shown.length === 0 ? (
        <Empty title="It has no tasks" />
      ) : (
        <Slots service={service.id} swarm={swarm} nowMs={nowMs} slots={shown} />
      )}
      {ended.length > 0 && (
        <EndedTasks count={ended.length}>
          <Ended swarm={swarm} nowMs={nowMs} tasks={ended} />
        </EndedTasks>
      )}
      <Charts swarm={swarm} subject={{ service: service.name }} />
    </>
  );
}

function Update({
  service,
  summary,
  nowMs,
}: {
  readonly service: ServiceRow;
  readonly summary: ServiceSummary;
  readonly nowMs: number;
}): JSX.Element {
  const { update } = service;
  if (update === undefined) return <></>;
  if (!isBusy(service)) {
    const endedMs = update.endedMs ?? update.startedMs;
    return (
      <p class="quiet">
        {update.message || update.state} <Since atMs={endedMs} nowMs={nowMs} />
      </p>
    );
  }
  const { renewed, wanted } = summary;
  return (
    <p class="progress">
      <progress max={Math.max(wanted, 1)} value={renewed} aria-label="Tasks that are up to date" />
      {update.state === 'updating' ? 'Updating' : 'Rolling back'}: {renewed} of {wanted} tasks, for{' '}
      {duration(nowMs - update.startedMs)}
      {update.waits && `; ${update.waits}`}
    </p>
  );
}

function Slots({
  swarm,
  nowMs,
  slots,
  service,
}: {
  readonly service: string;
  readonly swarm: Swarm;
  readonly nowMs: number;
  readonly slots: readonly Slot[];
}): JSX.Element {
  const usage = useUsage(`service=${service}`);
  const columns: readonly Column<Slot>[] = [
    {
      title: 'Task',
      class: 'name',
      cell: ({ present }) => <a href={taskHref(present)}>{breakable(taskLabel(swarm, present))}</a>,
    },
    { title: 'State', cell: ({ present }) => <State task={present} /> },
    { title: 'Node', class: 'text', cell: ({ present }) => <NodeName swarm={swarm} id={present.node} /> },
    ...(slots.some(({ present }) => present.ports !== undefined)
      ? [{ title: 'Listens on', cell: ({ present }: Slot) => present.ports?.join(', ') }]
      : []),
    { title: 'Since', cell: ({ present }) => <Since atMs={present.atMs} nowMs={nowMs} /> },
    { title: 'Uses', class: 'wide', cell: ({ present }) => amounts(usage.tasks[present.id]) },
    { title: 'Reason', class: 'wide grow', cell: ({ present }) => <Reason task={present} /> },
    {
      title: 'Before',
      class: 'wide number',
      cell: ({ earlier }) => (earlier.length === 0 ? '' : `${earlier.length} ended`),
    },
  ];
  return <Table label="Tasks" columns={columns} rows={slots} keyOf={({ key }) => key} />;
}

export function Reason({ task }: { readonly task: TaskRow }): JSX.Element {
  const reason = reasonOf(task);
  return reason === '' ? <></> : <span title={reason}>{reason}</span>;
}

function Ended({
  swarm,
  nowMs,
  tasks,
}: {
  readonly swarm: Swarm;
  readonly nowMs: number;
  readonly tasks: readonly TaskRow[];
}): JSX.Element {
  const columns: readonly Column<TaskRow>[] = [
    { title: 'Task', class: 'name', cell: (task) => <a href={taskHref(task)}>{breakable(taskLabel(swarm, task))}</a> },
    { title: 'State', cell: (task) => <State task={task} /> },
    { title: 'Exit code', class: 'wide number', cell: ({ exitCode }) => exitCode ?? '' },
    { title: 'Node', class: 'text', cell: (task) => <NodeName swarm={swarm} id={task.node} /> },
    { title: 'Ended', cell: (task) => <Since atMs={task.atMs} nowMs={nowMs} /> },
    { title: 'Error', class: 'wide grow', cell: (task) => <Reason task={task} /> },
  ];
  return <Table label="Ended tasks" columns={columns} rows={tasks} keyOf={({ id }) => id} />;
}

/** Requested again when the spec changes. The next run stands above them, where it stays fresh. */
function Settings({ service, swarm }: { readonly service: ServiceRow; readonly swarm: Swarm }): JSX.Element {
  const { id, version } = service;
  const networks = service.networks.flatMap((network) => swarm.networks.get(network)?.name ?? []);
  const [detail, setDetail] = useState<ServiceDetail | string>();
  useEffect(() => {
    const stop = new AbortController();
    ask<ServiceDetail>(`/service?id=${encodeURIComponent(id)}`, stop.signal).then(setDetail, (error: unknown) => {
      if (!stop.signal.aborted) setDetail(errorText(error));
    });
    return () => stop.abort();
  }, [id, version]);
  if (detail === undefined) return <p class="quiet">Loading settings</p>;
  return (
    <section>
      <h2>Settings</h2>
      {typeof detail === 'string' ? (
        <p class="problem">{detail}</p>
      ) : (
        <Facts
          facts={[
            ...detail.facts.filter(({ name }) => name !== 'next run'),
            ...(networks.length === 0 ? [] : [{ name: 'networks', values: networks }]),
          ]}
        />
      )}
    </section>
  );
}

export function Facts({ facts }: { readonly facts: readonly Fact[] }): JSX.Element {
  return (
    <dl class="facts">
      {facts.map(({ name, values }) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>
            {values.map((value) => (
              <div key={value}>{value}</div>
            ))}
          </dd>
        </div>
      ))}
    </dl>
  );
}

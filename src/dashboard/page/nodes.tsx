import type { JSX } from 'preact';

import type { Action } from '../model/details.js';
import { parseFilter } from '../model/filter.js';
import type { NodeRow, TaskRow } from '../model/rows.js';
import { nodeFits } from '../model/service-state.js';
import type { Swarm } from '../model/swarm.js';
import { hasEnded, isLive } from '../model/task-kind.js';
import { bytes, duration, inOrder } from '../model/text.js';
import { reservedOn, type Reading, type Reserved, type Usage } from '../model/usage.js';
import { nodeHref, reportedBy, taskHref, taskLabel } from '../model/verdict.js';
import {
  breakable,
  amounts,
  Command,
  Empty,
  EndedTasks,
  Mark,
  Nothing,
  Since,
  State,
  type ObjectProps,
  type Tone,
  type ViewProps,
} from './parts.js';
import { Problems } from './problems.js';
import { Facts, Reason } from './service.js';
import { Table, type Column } from './table.js';
import { Charts } from './charts.js';
import { useUsage } from './use-usage.js';

/** Above this share of use, a meter changes its colour. */
const NEARLY_FULL = 0.85;

/** Older measurements are grey. */
const FRESH_MS = 30_000;

interface Row {
  readonly node: NodeRow;
  readonly reserved: Reserved;
  readonly used: Reading | undefined;
}

export function Nodes(
  props: ViewProps & { readonly filter: string; readonly act?: (action: Action) => void },
): JSX.Element {
  const { swarm, nowMs, filter, canAct, act } = props;
  const usage = useUsage('');
  const wanted = parseFilter(filter);
  const nodes = [...swarm.nodes.values()].filter((node) => nodeFits(wanted, swarm, node));
  const rows = inOrder(nodes, ({ name }) => name, rank).map((node) => ({
    node,
    reserved: reservedOn(swarm, node),
    used: usage.nodes[node.id],
  }));
  if (rows.length === 0) return <Nothing what="nodes" filter={filter} />;
  const columns: readonly Column<Row>[] = [
    { title: 'Node', class: 'name', cell: ({ node }) => <Name node={node} verdict={props.verdict} /> },
    { title: 'State', cell: ({ node }) => stateText(node) },
    { title: 'Tasks', class: 'number', cell: ({ reserved }) => reserved.tasks },
    { title: 'CPUs reserved', class: 'wide', cell: ({ node, reserved }) => cpuText(reserved.cpus, node.cpus) },
    { title: 'CPUs used', class: 'roomy', cell: ({ node, used }) => <Meter some={used?.cpus} all={node.cpus} /> },
    {
      title: 'Memory reserved',
      class: 'wide',
      cell: ({ node, reserved }) => `${bytes(reserved.memory)} of ${bytes(node.memory)}`,
    },
    { title: 'Memory used', class: 'roomy', cell: ({ node, used }) => <Meter some={used?.memory} all={node.memory} /> },
    { title: 'Disk used', class: 'roomy', cell: ({ used }) => <Meter some={used?.disk} all={used?.diskTotal ?? 0} /> },
    { title: 'Measured', class: 'widest', cell: ({ used }) => <Age used={used} nowMs={nowMs} /> },
    { title: 'Address', class: 'widest', cell: ({ node }) => node.address },
    { title: 'Engine', class: 'widest', cell: ({ node }) => node.engine },
  ];
  return (
    <>
      <Table
        label="Nodes"
        isNarrow
        columns={columns}
        rows={rows}
        keyOf={({ node }) => node.id}
        toneOf={({ used }) => (used !== undefined && isOld(used, nowMs) ? 'aged' : '')}
      />
      {act !== undefined && rows.length > 1 && (
        <p class="below">
          <button type="button" disabled={!canAct} onClick={() => act({ kind: 'rebalance' })}>
            Rebalance
          </button>{' '}
          <span class="quiet">spreads the tasks of all services evenly</span>
        </p>
      )}
      <Unmeasured usage={usage} canAct={canAct} />
    </>
  );
}

/** Why some nodes show no use, and the command that helps. */
function Unmeasured({ usage, canAct }: { readonly usage: Usage; readonly canAct: boolean }): JSX.Element {
  const { missing, command } = usage;
  if (command === undefined) return missing === undefined ? <></> : <p class="quiet">In use: {missing}.</p>;
  return (
    <section>
      <h2>Resource usage of stock nodes</h2>
      <p>
        Docker engines do not report it. A small service can: it prints the counters of each machine, and this page
        reads them from its log.
      </p>
      {canAct && <Command text={command} />}
    </section>
  );
}

function rank({ state, isManager }: NodeRow): number {
  if (state !== 'ready') return 0;
  return isManager ? 1 : 2;
}

export function toneOfNode({ state, availability }: NodeRow): Tone {
  if (state === 'down' || state === 'disconnected') return 'critical';
  if (state === 'unknown') return 'waiting';
  return availability === 'active' ? 'running' : 'stopped';
}

function toneWith(node: NodeRow, hasProblems: boolean): Tone {
  return hasProblems && node.state === 'ready' ? 'warning' : toneOfNode(node);
}

function Name({ node, verdict }: Pick<ViewProps, 'verdict'> & { readonly node: NodeRow }): JSX.Element {
  return (
    <>
      <Mark tone={toneWith(node, reportedBy(verdict, node.id).length > 0)} />
      <a href={nodeHref(node)} title={node.name}>
        {breakable(node.name)}
      </a>
      {node.isManager && <span class="tag">{node.isLeader === true ? 'leader' : 'manager'}</span>}
    </>
  );
}

export function stateText({ state, availability, isDraining }: NodeRow): string {
  const closed = isDraining === true ? 'draining' : { active: '', pause: 'paused', drain: 'drained' }[availability];
  if (closed === '') return state;
  return state === 'ready' ? closed : `${closed}, ${state}`;
}

/** When the node was lost. Its row has the time of its last change, which may be a later drain. */
function lostMs({ id, sinceMs }: NodeRow, { health }: Swarm): number {
  const finding = health.findings.find(({ code, nodeId }) => code === 'nodes-not-ready' && nodeId === id);
  return Math.min(sinceMs, finding?.sinceMs ?? Infinity);
}

/** The tasks without a node of the services that are still on this one. A drain waits for them. */
function unplacedReplacements(swarm: Swarm, present: readonly TaskRow[]): readonly TaskRow[] {
  const services = new Set(present.map(({ service }) => service));
  const tasks = [...services].flatMap((id) => [...swarm.tasksOfService(id).values()]);
  return tasks.filter((task) => task.node === '' && isLive(task));
}

function cpuText(some: number, all: number): string {
  return `${Number(some.toFixed(2))} of ${Number(all.toFixed(2))}`;
}

/** What is really in use, as a share. */
function Meter({ some, all }: { readonly some: number | undefined; readonly all: number }): JSX.Element {
  if (some === undefined || all === 0) return <span class="quiet">–</span>;
  const share = Math.min(1, some / all);
  return (
    <span class="meter">
      <span class="bar" aria-hidden="true">
        <i class={share > NEARLY_FULL ? 'waiting' : 'running'} style={{ width: `${100 * share}%` }} />
      </span>
      {Math.round(100 * share)} %
    </span>
  );
}

function Age({ used, nowMs }: { readonly used: Reading | undefined; readonly nowMs: number }): JSX.Element {
  if (used === undefined) return <span class="quiet">not reported</span>;
  return isOld(used, nowMs) ? <span class="quiet">{duration(nowMs - used.atMs)} ago</span> : <>now</>;
}

function isOld({ atMs }: Reading, nowMs: number): boolean {
  return nowMs - atMs > FRESH_MS;
}

export function Node(props: ObjectProps): JSX.Element {
  const { swarm, nowMs, name, canAct, act } = props;
  const node = swarm.nodes.get(name) ?? [...swarm.nodes.values()].find((row) => row.name === name);
  const usage = useUsage(`node=${node?.id ?? ''}`);
  if (node === undefined) {
    return (
      <Empty title={`There is no node “${name}”`}>
        <a href="#/nodes">All nodes</a>
      </Empty>
    );
  }
  const tasks = inOrder(swarm.tasksOfNode(node.id).values(), (task) => taskLabel(swarm, task));
  const present = tasks.filter((task) => isLive(task) || !hasEnded(task));
  const ended = tasks.filter((task) => !present.includes(task));
  const problems = reportedBy(props.verdict, node.id);
  const awaited = node.isDraining === true ? unplacedReplacements(swarm, present) : [];
  const isActive = node.availability === 'active';
  const action: Action = { kind: isActive ? 'drain' : 'activate', node: node.id };
  return (
    <>
      <header class="object">
        <Mark tone={toneWith(node, problems.length > 0)} />
        <h1 tabIndex={-1}>{breakable(node.name)}</h1>
        <p>
          {stateText(node)}
          {node.state === 'ready' ? '' : ` for ${duration(nowMs - lostMs(node, swarm))}`} ·{' '}
          {node.isManager ? 'manager' : 'worker'}
        </p>
        <div class="buttons">
          <button type="button" disabled={!canAct} onClick={() => act(action)}>
            {isActive ? 'Drain' : 'Activate'}
          </button>
        </div>
      </header>
      <Problems {...{ problems, swarm, nowMs }} />
      {awaited.length > 0 && (
        <section>
          <h2>The drain waits for</h2>
          <Tasks label="Replacements without a node" swarm={swarm} nowMs={nowMs} tasks={awaited} />
        </section>
      )}
      <Charts swarm={swarm} subject={{ node: node.id }} />
      <h2>Tasks</h2>
      {present.length === 0 ? (
        <Empty title="No tasks here" />
      ) : (
        <Tasks label="Tasks" swarm={swarm} nowMs={nowMs} tasks={present} usage={usage} />
      )}
      {ended.length > 0 && (
        <EndedTasks count={ended.length}>
          <Tasks label="Ended tasks" swarm={swarm} nowMs={nowMs} tasks={ended} />
        </EndedTasks>
      )}
      <section>
        <h2>Machine</h2>
        <Facts facts={factsOf(node, reservedOn(swarm, node), inUse(node, usage, nowMs))} />
      </section>
    </>
  );
}

function factsOf(
  node: NodeRow,
  reserved: Reserved,
  used: readonly string[],
): readonly { readonly name: string; readonly values: readonly string[] }[] {
  const labels = Object.entries(node.labels).map(([key, value]) => `${key}=${value}`);
  return [
    {
      name: 'reserved',
      values: [
        `${cpuText(reserved.cpus, node.cpus)} CPUs`,
        `${bytes(reserved.memory)} of ${bytes(node.memory)} of memory`,
      ],
    },
    { name: 'in use', values: used },
    { name: 'address', values: [node.address] },
    { name: 'engine', values: [node.engine] },
    { name: 'platform', values: [node.platform] },
    { name: 'labels', values: labels },
    { name: 'id', values: [node.id] },
  ].filter(({ values }) => values.some((value) => value !== ''));
}

function inUse({ id, cpus, memory, isStock }: NodeRow, usage: Usage, nowMs: number): readonly string[] {
  const used = usage.nodes[id];
  const reason = isStock === true ? ': stock engines do not measure it' : '';
  if (used === undefined) return [usage.missing ?? `not reported${reason}`];
  const age = nowMs - used.atMs;
  return [
    `${cpuText(used.cpus ?? 0, cpus)} CPUs`,
    `${bytes(used.memory ?? 0)} of ${bytes(memory)} of memory`,
    `${bytes(used.disk ?? 0)} of ${bytes(used.diskTotal ?? 0)} of the disk`,
    age > FRESH_MS ? `${duration(age)} old` : '',
  ].filter((text) => text !== '');
}

function Tasks(props: {
  readonly label: string;
  readonly swarm: Swarm;
  readonly nowMs: number;
  readonly tasks: readonly TaskRow[];
  /** For running tasks. */
  readonly usage?: Usage;
}): JSX.Element {
  const { label, swarm, nowMs, tasks, usage } = props;
  const columns: readonly Column<TaskRow>[] = [
    { title: 'Task', class: 'name', cell: (task) => <a href={taskHref(task)}>{breakable(taskLabel(swarm, task))}</a> },
    { title: 'State', cell: (task) => <State task={task} /> },
    { title: 'Since', cell: (task) => <Since atMs={task.atMs} nowMs={nowMs} /> },
    { title: 'Reserves', class: 'wide', cell: amounts },
    ...(usage === undefined ? [] : [{ title: 'Uses', cell: ({ id }: TaskRow) => amounts(usage.tasks[id]) }]),
    { title: 'Reason', class: 'wide grow', cell: (task) => <Reason task={task} /> },
  ];
  return <Table label={label} columns={columns} rows={tasks} keyOf={({ id }) => id} />;
}

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';

import type { Explanation, TaskDetail } from '../model/details.js';
import { stackOfService } from '../model/roles.js';
import type { TaskRow } from '../model/rows.js';
import type { Swarm } from '../model/swarm.js';
import { hasEnded, isLive, kindOf, STATE, stateName } from '../model/task-kind.js';
import { duration } from '../model/text.js';
import { reasonOf, reportedBy, serviceHref, taskHref, taskLabel } from '../model/verdict.js';
import { ask, errorText } from './api.js';
import { LogView } from './log-view.js';
import { breakable, amounts, Empty, Mark, NodeName, Since, type ViewProps } from './parts.js';
import { Facts } from './service.js';
import { Table, type Column } from './table.js';
import { useUsage } from './use-usage.js';

const LOG_LINES = 200;

/** Explains the state of a task, node by node if it waits for one, and shows its output. */
export function Task({ swarm, nowMs, verdict, canIn, name }: ViewProps & { readonly name: string }): JSX.Element {
  const task = find(swarm, name);
  if (task === undefined) {
    return (
      <Empty title="This task no longer exists">
        <p>
          Old tasks are deleted after a while. <a href="#/services">The services</a> show their current ones.
        </p>
      </Empty>
    );
  }
  const nodeProblems = JSON.stringify(reportedBy(verdict, task.node));
  const service = swarm.services.get(task.service);
  return (
    <>
      <header class="object">
        <Mark tone={kindOf(task)} />
        <h1 tabIndex={-1}>{breakable(taskLabel(swarm, task))}</h1>
        <p>
          {stateName(task.state)}{' '}
          {hasEnded(task) ? <Since atMs={task.atMs} nowMs={nowMs} /> : `for ${duration(nowMs - task.atMs)}`}
          {task.node !== '' && (
            <>
              {' '}
              on <NodeName swarm={swarm} id={task.node} />
            </>
          )}
          {service !== undefined && (
            <>
              {' '}
              · <a href={serviceHref(service)}>{breakable(service.name)}</a>
            </>
          )}
        </p>
        {canIn('exec', stackOfService(swarm, service)) && <TerminalLink task={task} />}
      </header>
      <Successor {...{ swarm, nowMs, task }} />
      <Told key={task.id} task={task} nodeProblems={nodeProblems} />
      <h2>Log</h2>
      {task.node === '' ? (
        <p class="quiet">It has not been on a node.</p>
      ) : (
        <LogView key={task.id} tasks={[task.id]} tail={LOG_LINES} />
      )}
    </>
  );
}

function TerminalLink({ task }: { readonly task: TaskRow }): JSX.Element {
  if (task.state <= STATE.ready || hasEnded(task)) return <></>;
  return (
    <div class="buttons">
      <a class="button" href={`/terminal.html?task=${encodeURIComponent(task.id)}`} target="_blank">
        Terminal
      </a>
    </div>
  );
}

function Successor({
  swarm,
  nowMs,
  task,
}: Pick<ViewProps, 'swarm' | 'nowMs'> & { readonly task: TaskRow }): JSX.Element {
  const successor = hasEnded(task) ? successorOf(swarm, task) : undefined;
  if (successor === undefined) return <></>;
  return (
    <p class="notice">
      This task was replaced by <a href={taskHref(successor)}>a newer one</a>, which is {stateName(successor.state)} for{' '}
      {duration(nowMs - successor.atMs)}.
    </p>
  );
}

/** By id, or by its place, as in `web.3`, which means the current task there. */
function find(swarm: Swarm, name: string): TaskRow | undefined {
  const known = swarm.tasks.get(name);
  if (known !== undefined) return known;
  const here = [...swarm.tasks.values()].filter((task) => taskLabel(swarm, task) === name);
  return here.find(isLive) ?? here.toSorted((a, b) => b.madeMs - a.madeMs)[0];
}

function successorOf(swarm: Swarm, { id, service, slot, node, madeMs }: TaskRow): TaskRow | undefined {
  return [...swarm.tasksOfService(service).values()]
    .filter(
      (other) => other.id !== id && other.slot === slot && (slot > 0 || other.node === node) && other.madeMs >= madeMs,
    )
    .toSorted((a, b) => b.madeMs - a.madeMs)[0];
}

/** The manager's explanation of the task; requested again when the task's state or its node's problems change. */
function Told({ task, nodeProblems }: { readonly task: TaskRow; readonly nodeProblems: string }): JSX.Element {
  const [detail, setDetail] = useState<TaskDetail | string>();
  const usage = useUsage(`node=${task.node}`);
  const { id, state, desired } = task;
  useEffect(() => {
    const stop = new AbortController();
    ask<TaskDetail>(`/task?id=${encodeURIComponent(id)}`, stop.signal).then(setDetail, (error: unknown) => {
      if (!stop.signal.aborted) setDetail(errorText(error));
    });
    return () => stop.abort();
  }, [id, state, desired, nodeProblems]);
  if (detail === undefined) return <p class="quiet">Asking the manager</p>;
  if (typeof detail === 'string') return <p class="problem">{detail}</p>;
  const { explanation, unexplained, facts } = detail;
  const uses = amounts(usage.tasks[id]);
  return (
    <>
      {explanation === undefined ? (
        <>
          {reasonOf(task) !== '' && <p class="explanation">{reasonOf(task)}</p>}
          <p class="quiet">{unexplained}</p>
        </>
      ) : (
        <Explained explanation={explanation} />
      )}
      <Facts facts={uses === '' ? facts : [{ name: 'uses', values: [uses] }, ...facts]} />
    </>
  );
}

type Verdict = Explanation['nodes'][number];

const NODE_COLUMNS: readonly Column<Verdict>[] = [
  {
    title: 'Node',
    class: 'name',
    cell: ({ name, fits }) => (
      <>
        <Mark tone={fits ? 'ok' : 'failed'} label={fits ? 'takes it' : 'does not take it'} />
        {name}
      </>
    ),
  },
  {
    title: 'What it lacks',
    class: 'grow',
    cell: ({ reason }) => <span title={reason}>{reason || 'nothing: it would take the task'}</span>,
  },
];

function Explained({ explanation: { summary, reasons, nodes } }: { readonly explanation: Explanation }): JSX.Element {
  return (
    <>
      <p class="explanation">{summary}</p>
      {reasons.map((reason) => (
        <p key={reason}>Also: {reason}.</p>
      ))}
      {nodes.length > 0 && <Table label="Nodes" columns={NODE_COLUMNS} rows={nodes} keyOf={({ name }) => name} />}
    </>
  );
}

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';

import { deploymentTitle } from '../model/deployment.js';
import type { DeployedRow, DeploymentRow, ListedDeployment, StackDetail } from '../model/inventory.js';
import { duration } from '../model/text.js';
import { serviceHref, taskHref } from '../model/verdict.js';
import { breakable, Mark, Since, type ObjectProps, type Tone } from './parts.js';
import { Table, type Column } from './table.js';
import { usePolled } from './use-polled.js';

/** Time between two questions while a deployment runs, and otherwise. */
const RUNNING_MS = 1_000;
const IDLE_MS = 10_000;

const TONES: Readonly<Record<DeploymentRow['state'] | DeployedRow['state'], Tone>> = {
  running: 'starting',
  succeeded: 'ok',
  failed: 'failed',
  overtaken: 'stopped',
  working: 'starting',
  waiting: 'waiting',
  stalled: 'warning',
  done: 'ok',
  'held back': 'waiting',
};

type DeploymentProps = ObjectProps & { readonly deployment: ListedDeployment };

/** What the page of a stack asks for, or why it cannot be read. A new `refreshKey` has it read at once. */
export function useStackDetail(stack: string, refreshKey: string): StackDetail | string | undefined {
  const [isRunning, setRunning] = useState(false);
  const answer = usePolled<StackDetail | string>(
    `/stack?id=${encodeURIComponent(stack)}`,
    { periodMs: isRunning ? RUNNING_MS : IDLE_MS, firstMs: RUNNING_MS, refreshKey: `${refreshKey} ${isRunning}` },
    (reason) => reason,
  );
  useEffect(() => setRunning(typeof answer === 'object' && answer.deployments[0]?.state === 'running'), [answer]);
  return answer;
}

export function Deployments(props: ObjectProps & { readonly detail: StackDetail | string | undefined }): JSX.Element {
  const { detail } = props;
  if (detail === undefined) return <p class="quiet">Loading</p>;
  if (typeof detail === 'string') return <p class="notice">They cannot be read: {detail}</p>;
  const { deployments, note } = detail;
  return (
    <>
      {note !== undefined && deployments[0]?.state !== 'running' && <p class="notice">{note}</p>}
      <ul class="deployments" aria-label="Deployments">
        {deployments.map((one, at) => (
          <Entry key={one.number || -one.revision} {...props} deployment={one} isLast={at === 0} />
        ))}
      </ul>
    </>
  );
}

/** One line with its details folded. The last deployment is open until it has succeeded. */
function Entry(props: DeploymentProps & { readonly isLast: boolean }): JSX.Element {
  const { deployment, isLast, nowMs, name, canIn, act } = props;
  const { state, line, changes, by, startedMs, kept, wayBack, wayBackPrunes, services } = deployment;
  const needsAttention = isLast && state !== 'succeeded';
  const [isOpen, setOpen] = useState(needsAttention);
  useEffect(() => setOpen(needsAttention), [needsAttention]);
  const isUndone = needsAttention && wayBack > 0;
  const isOffered = kept !== undefined && !kept.isPresent && (isOpen || kept.state !== 'failed');
  const revision = isUndone ? wayBack : isOffered ? kept.number : 0;
  const canAct = canIn('deploy', name);
  return (
    <li>
      <details open={isOpen} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary class={revision > 0 ? 'offers' : ''}>
          <Mark tone={TONES[state]} />
          <span>
            {line}
            {kept?.isPresent === true && <span class="tag busy">current</span>}
          </span>
          <span class="quiet" aria-live={isLast ? 'polite' : 'off'}>
            {state !== 'succeeded' && `${state} · `}
            {by !== '' && `${by} · `}
            <span aria-live="off">
              <Since atMs={startedMs} nowMs={nowMs} />
            </span>
          </span>
        </summary>
        {isOpen && <About {...props} />}
        {isOpen && changes.map((change, at) => <p key={at}>{change}</p>)}
        {isOpen && services.length > 0 && <Steps {...props} />}
      </details>
      {revision > 0 && (
        <button
          type="button"
          class={isUndone && state === 'failed' && canAct ? 'small main' : 'small'}
          disabled={!canAct}
          onClick={() => act({ kind: 'rollback-stack', stack: name, revision, prune: isUndone && wayBackPrunes })}
        >
          {isUndone ? 'Go' : 'Roll'} back to {revision}
        </button>
      )}
    </li>
  );
}

function About({ deployment }: DeploymentProps): JSX.Element {
  const { startedMs, endedMs, commit, revision, kept, reason } = deployment;
  const facts = [
    deploymentTitle(deployment).replace(/^./, (letter) => letter.toUpperCase()),
    endedMs > 0 && `took ${duration(endedMs - startedMs)}`,
    commit !== '' && `commit ${commit}`,
    revision > 0 && `revision ${revision}${kept === undefined ? '' : ` (${kept.state})`}`,
    reason,
  ];
  return <p class="quiet">{facts.filter(Boolean).join(' · ')}</p>;
}

function Steps({ deployment, swarm }: DeploymentProps): JSX.Element {
  const present = new Set([...swarm.services.values()].map(({ name }) => name));
  const columns: readonly Column<DeployedRow>[] = [
    {
      title: 'Step',
      class: 'name',
      cell: ({ name, state, isJob }) => (
        <>
          <Mark tone={TONES[state]} />
          {present.has(name) ? <a href={serviceHref({ name })}>{breakable(name)}</a> : <span>{breakable(name)}</span>}
          {isJob && <span class="tag">job</span>}
        </>
      ),
    },
    { title: 'Change', cell: ({ change }) => change },
    { title: deployment.state === 'running' ? 'State' : 'Ended as', cell: ({ state }) => state },
    { title: 'Tasks', class: 'text', cell: ({ summary }) => summary },
    {
      title: 'Reason',
      class: 'text grow',
      cell: ({ reason, task = '' }) => (
        <>
          {reason}
          {swarm.tasks.has(task) && [
            ' ',
            <a key="log" href={taskHref({ id: task })}>
              Its log
            </a>,
          ]}
        </>
      ),
    },
  ];
  const label = `Steps of deployment ${deployment.number}`;
  return <Table label={label} columns={columns} rows={deployment.services} keyOf={({ name }) => name} wraps />;
}

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';

import { deploymentTitle } from '../model/deployment.js';
import type { DeployedRow, DeploymentRow } from '../model/inventory.js';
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

type DeploymentProps = ObjectProps & { readonly deployment: DeploymentRow };

/** The deployments of a stack, newest first, or why they cannot be read. A new `stamp` has them read at once. */
export function useDeployments(stack: string, stamp: string): readonly DeploymentRow[] | string {
  const [isRunning, setRunning] = useState(false);
  const answer = usePolled<readonly DeploymentRow[] | string>(
    `/deployments?id=${encodeURIComponent(stack)}`,
    { periodMs: isRunning ? RUNNING_MS : IDLE_MS, firstMs: RUNNING_MS, stamp: `${stamp} ${isRunning}` },
    (reason) => reason,
  );
  useEffect(() => setRunning(typeof answer === 'object' && answer[0]?.state === 'running'), [answer]);
  return answer ?? [];
}

/** The newest deployment step by step, with the way back if it has not succeeded. */
export function LastDeployment(props: DeploymentProps): JSX.Element {
  const { deployment, name, canIn, act } = props;
  const { state, wayBack: revision, wayBackPrunes: prune } = deployment;
  return (
    <section class="deployment" aria-label="Last deployment">
      <header>
        <div>
          <h2 aria-live="polite">
            <Title deployment={deployment} />
          </h2>
          <About {...props} />
        </div>
        {revision > 0 && state !== 'succeeded' && (
          <button
            type="button"
            class={state === 'failed' && canIn('deploy', name) ? 'main' : ''}
            disabled={!canIn('deploy', name)}
            onClick={() => act({ kind: 'rollback-stack', stack: name, revision, prune })}
          >
            Go back to revision {revision}
          </button>
        )}
      </header>
      <Steps {...props} />
    </section>
  );
}

export function EarlierDeployments(
  props: ObjectProps & { readonly deployments: readonly DeploymentRow[] },
): JSX.Element {
  if (props.deployments.length === 0) return <></>;
  return (
    <section class="deployment" aria-label="Earlier deployments">
      <h2>Earlier deployments</h2>
      {props.deployments.map((deployment) => (
        <Earlier key={deployment.number} {...props} deployment={deployment} />
      ))}
    </section>
  );
}

function Earlier(props: DeploymentProps): JSX.Element {
  const { deployment, nowMs } = props;
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        <Title deployment={deployment} />{' '}
        <span class="quiet">
          <Since atMs={deployment.startedMs} nowMs={nowMs} />
        </span>
      </summary>
      {isOpen && <About {...props} />}
      {isOpen && <Steps {...props} />}
    </details>
  );
}

function Title({ deployment }: { readonly deployment: DeploymentRow }): JSX.Element {
  return (
    <>
      <Mark tone={TONES[deployment.state]} />
      {deploymentTitle(deployment).replace(/^./, (letter) => letter.toUpperCase())}
    </>
  );
}

function About({ deployment, nowMs }: DeploymentProps): JSX.Element {
  const { startedMs, endedMs, commit, revision, reason, services } = deployment;
  const done = services.filter(({ state }) => state === 'done').length;
  const facts = [
    endedMs > 0 && `took ${duration(endedMs - startedMs)}`,
    commit !== '' && `commit ${commit}`,
    revision > 0 && `revision ${revision}`,
    `${done} of ${services.length} done`,
    reason,
  ];
  return (
    <p class="quiet">
      Started <Since atMs={startedMs} nowMs={nowMs} /> · {facts.filter(Boolean).join(' · ')}
    </p>
  );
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

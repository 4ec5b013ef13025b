import type { JSX } from 'preact';
import { useState } from 'preact/hooks';

import { dateText, duration } from '../model/text.js';
import type { OpenFinding } from '../model/verdict.js';
import { errorText, send } from './api.js';
import { LogView } from './log-view.js';
import { Command, Mark, type ViewProps } from './parts.js';

/** Number of log lines below an opened problem. */
const LOG_LINES = 20;

type Shared = Pick<ViewProps, 'swarm' | 'nowMs'> & { readonly canAct?: boolean };

type ProblemsProps = Shared & { readonly problems: readonly OpenFinding[] };

export function Problems({ problems, swarm, nowMs, canAct = false }: ProblemsProps): JSX.Element {
  // Only one log at a time, because each takes one of the few connections that browsers open to a server.
  const [open, setOpen] = useState<string>();
  if (problems.length === 0) return <></>;
  return (
    <ul class="problems">
      {problems.map((problem) => (
        <Row
          key={problem.key}
          {...{ problem, swarm, canAct, nowMs }}
          isOpen={open === problem.key}
          onToggle={() => setOpen(open === problem.key ? undefined : problem.key)}
        />
      ))}
    </ul>
  );
}

type RowProps = Shared & {
  readonly problem: OpenFinding;
  /** Whether its log is shown. */
  readonly isOpen: boolean;
  readonly onToggle: () => void;
};

function Row({ problem, swarm, canAct, nowMs, isOpen, onToggle }: RowProps): JSX.Element {
  const { severity, what, sinceMs, why, steps, href, task, event } = problem;
  const { dismiss, isSent, refusal } = useDismissal(problem);
  const hasLog = task !== undefined && (swarm.tasks.get(task)?.node ?? '') !== '';
  return (
    <li class={severity}>
      <Mark tone={severity} label={severity} />
      <div class="what">
        <strong>{what}</strong>
        <span class="since" title={dateText(sinceMs)}>
          for {duration(nowMs - sinceMs)}
        </span>
        <p>{why}</p>
        <Steps steps={steps} />
        {refusal !== undefined && <p class="problem">{refusal}</p>}
      </div>
      <div class="buttons">
        {hasLog && (
          <button type="button" aria-expanded={isOpen} onClick={onToggle}>
            {isOpen ? 'Hide log' : 'Log'}
          </button>
        )}
        {href !== undefined && (
          <a class="button" href={task === undefined ? href : `#/tasks/${task}`}>
            {task === undefined ? 'Open' : 'Why'}
          </a>
        )}
        {canAct === true && event !== undefined && (
          <button type="button" disabled={isSent} onClick={dismiss}>
            Dismiss
          </button>
        )}
      </div>
      {isOpen && hasLog && <LogView tasks={[task]} tail={LOG_LINES} isShort />}
    </li>
  );
}

function Steps({ steps }: Pick<OpenFinding, 'steps'>): JSX.Element {
  return (
    <>
      {steps.map(({ caption, line }, at) => (
        <div class="action" key={at}>
          {caption}
          {line !== undefined && <Command text={line} />}
        </div>
      ))}
    </>
  );
}

function useDismissal({ key: id, event }: OpenFinding) {
  const [sent, setSent] = useState<string>();
  const [refusal, setRefusal] = useState<string>();
  const dismiss = (): void => {
    setSent(event);
    setRefusal(undefined);
    send('/dismiss', { id }).catch((error: unknown) => {
      setSent(undefined);
      setRefusal(errorText(error));
    });
  };
  return { dismiss, isSent: sent === event, refusal };
}

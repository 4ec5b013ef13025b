import type { ComponentChildren, JSX, TargetedMouseEvent } from 'preact';
import { useState } from 'preact/hooks';

import type { Action } from '../model/details.js';
import type { Link } from '../model/inventory.js';
import type { Right } from '../model/roles.js';
import type { TaskRow } from '../model/rows.js';
import type { ServiceSummary } from '../model/summary.js';
import type { Swarm } from '../model/swarm.js';
import { kindOf, stateName, type TaskKind } from '../model/task-kind.js';
import { ago, bytes, dateText, inOrder } from '../model/text.js';
import { nodeHref, serviceHref, type OpenFinding, type Verdict } from '../model/verdict.js';

/** The props of every view. */
export interface ViewProps {
  readonly swarm: Swarm;
  readonly nowMs: number;
  readonly verdict: Verdict;
  /** Whether the viewer may change things and the data is up to date. */
  readonly canAct: boolean;
  /** The same within a stack. */
  readonly canIn: (right: Right, stack: string | undefined) => boolean;
  /** For commands, if it is not the default one. */
  readonly socket: string | undefined;
}

/** The props of the page of one object. */
export interface ObjectProps extends ViewProps {
  readonly name: string;
  readonly act: (action: Action) => void;
}

export type Tone = TaskKind | 'ok' | 'note' | 'warning' | 'critical';

/** Each tone has its own shape, so that colour is never the only difference. */
const SHAPES: Readonly<Record<Tone, JSX.Element>> = {
  ok: <path d="M3.2 8.4l3.1 3.1 6.5-7" class="line" />,
  note: <circle cx="8" cy="8" r="2.5" class="full" />,
  running: <circle cx="8" cy="8" r="5" class="full" />,
  starting: (
    <>
      <circle cx="8" cy="8" r="4.6" class="line" />
      <path d="M8 3.4a4.6 4.6 0 0 1 0 9.2z" class="full" />
    </>
  ),
  waiting: <circle cx="8" cy="8" r="4.6" class="line" stroke-dasharray="2.4 2.4" />,
  stopping: <path d="M3.5 8h9" class="line" />,
  stopped: <rect x="4" y="4" width="8" height="8" rx="1" class="line" />,
  done: <path d="M3.2 8.4l3.1 3.1 6.5-7" class="line" />,
  failed: <path d="M4 4l8 8M12 4l-8 8" class="line" />,
  warning: <path d="M8 2.6L14.2 13.4H1.8zM8 6.8v3M8 11.4v.4" class="line" />,
  critical: <path d="M4 4l8 8M12 4l-8 8" class="line" />,
};

export function Mark({ tone, label }: { readonly tone: Tone; readonly label?: string }): JSX.Element {
  const name = label === undefined ? { 'aria-hidden': true } : { role: 'img' as const, 'aria-label': label };
  return (
    <svg class={`mark ${tone}`} viewBox="0 0 16 16" {...name}>
      {SHAPES[tone]}
    </svg>
  );
}

export function State({ task }: { readonly task: TaskRow }): JSX.Element {
  const kind = kindOf(task);
  return (
    <span class="state">
      <Mark tone={kind} />
      {kind === 'stopping' ? 'stopping' : stateName(task.state)}
    </span>
  );
}

/** A time relative to now; the tooltip shows the exact time. */
export function Since({ atMs, nowMs }: { readonly atMs: number; readonly nowMs: number }): JSX.Element {
  return atMs <= 0 ? <></> : <time title={dateText(atMs)}>{ago(atMs, nowMs)}</time>;
}

export function NodeName({ swarm, id }: { readonly swarm: Swarm; readonly id: string }): JSX.Element {
  const node = swarm.nodes.get(id);
  if (id === '') return <span class="quiet">no node yet</span>;
  return node === undefined ? (
    <span class="quiet">a removed node</span>
  ) : (
    <a href={nodeHref(node)}>{breakable(node.name)}</a>
  );
}

/** Shorter names fit a line. */
const UNBROKEN_LENGTH_MAX = 20;

/** The end of a name that a long table always shows, because names often differ only there. */
const END_LENGTH = 10;

/** A name that wraps between its parts. Browsers do that only at hyphens. A long table cuts its middle instead. */
export function breakable(name: string): ComponentChildren {
  if (name.length <= UNBROKEN_LENGTH_MAX) return name;
  return [name.slice(0, -END_LENGTH), name.slice(-END_LENGTH)].map((half, at) => (
    <span key={at}>{half.split(/(?<=[_/.])(?=[a-z])/i).map((part, n) => [n > 0 && <wbr key={n} />, part])}</span>
  ));
}

/** Problems on the page that they would link to need no link, unless it leads to a task. */
export function shownHere(problems: readonly OpenFinding[], here: string): readonly OpenFinding[] {
  return problems.map((problem) => {
    const { href, ...rest } = problem;
    return href === here && problem.task === undefined ? rest : problem;
  });
}

const LINKS_MAX = 6;

export function Links(props: { readonly links: readonly Link[]; readonly none: string }): JSX.Element {
  const [showsAll, showAll] = useState(false);
  const all = inOrder(props.links, ({ name }) => name);
  if (all.length === 0) return <span class="quiet">{props.none}</span>;
  const shown = showsAll ? all : all.slice(0, LINKS_MAX);
  return (
    <span class="link-list">
      {shown.map(({ name, href }, at) => [
        at > 0 && ', ',
        <a key={href} href={href} {...(!href.startsWith('#') && { target: '_blank', rel: 'noreferrer' })}>
          {breakable(name)}
        </a>,
      ])}
      {shown.length < all.length && (
        <button type="button" class="small" onClick={() => showAll(true)}>
          {all.length - shown.length} more
        </button>
      )}
    </span>
  );
}

export function ServiceLinks({ names }: { readonly names: readonly string[] }): JSX.Element {
  return <Links links={names.map((name) => ({ name, href: serviceHref({ name }) }))} none="no service" />;
}

/** Slots as squares, or as a bar if there are many, with the count as text. */
export function Replicas({ summary }: { readonly summary: ServiceSummary }): JSX.Element {
  const { wanted, running, done, slots } = summary;
  const enough = running + done >= wanted;
  const total = Math.max(wanted, 1);
  return (
    <span class="replicas">
      {wanted <= SQUARES_MAX ? (
        <span class="squares" aria-hidden="true">
          {slots.slice(0, SQUARES_MAX).map(({ key, present }) => (
            <i key={key} class={kindOf(present)} />
          ))}
        </span>
      ) : (
        <span class="bar" aria-hidden="true">
          <i class="running" style={{ width: `${Math.min(100, (100 * (running + done)) / total)}%` }} />
        </span>
      )}
      <span class={enough ? 'amount' : 'amount short'}>
        {summary.isStopped === true && running === 0 ? 'stopped' : `${running + done}/${wanted}`}
      </span>
    </span>
  );
}

const SQUARES_MAX = 10;

export function Empty({
  title,
  children,
}: {
  readonly title: string;
  readonly children?: ComponentChildren;
}): JSX.Element {
  return (
    <div class="empty">
      <p class="title">{title}</p>
      {children}
    </div>
  );
}

/** Shown for a list without rows: either it is empty, or the filter hides everything. */
export function Nothing(props: {
  readonly what: string;
  readonly filter: string;
  readonly hint?: string;
}): JSX.Element {
  const { what, filter, hint } = props;
  if (filter === '') return <Empty title={`No ${what} yet`}>{hint}</Empty>;
  return (
    <Empty title={`Nothing matches “${filter}”`}>
      <p>
        <a href={location.hash.replace(/\?.*$/, '')}>Clear the filter</a>
      </p>
    </Empty>
  );
}

export function Command({ text }: { readonly text: string }): JSX.Element {
  return (
    <div class="command">
      <code>{text}</code>
      <CopyButton textOf={() => text} />
    </div>
  );
}

/** Browsers allow only secure pages and loopback to write to the clipboard. */
export function CopyButton({ textOf }: { readonly textOf: () => string }): JSX.Element {
  const copy = ({ currentTarget: button }: TargetedMouseEvent<HTMLButtonElement>): void => {
    void navigator.clipboard.writeText(textOf()).then(() => {
      button.textContent = 'Copied';
      setTimeout(() => (button.textContent = 'Copy'), 1_500);
    });
  };
  if (!isSecureContext) return <></>;
  return (
    <button type="button" class="small" onClick={copy}>
      Copy
    </button>
  );
}

/** Collapsed, so that the current tasks stay visible. */
export function EndedTasks(props: { readonly count: number; readonly children: ComponentChildren }): JSX.Element {
  return (
    <details>
      <summary>
        Ended tasks <span class="quiet">{props.count}</span>
      </summary>
      {props.children}
    </details>
  );
}

export function tally(tasks: Iterable<TaskRow>): string {
  const counts = new Map<TaskKind, number>();
  for (const task of tasks) counts.set(kindOf(task), (counts.get(kindOf(task)) ?? 0) + 1);
  return counts.size === 0 ? 'no tasks' : [...counts].map(([kind, many]) => `${many} ${kind}`).join(', ');
}

/** `0.25 CPUs, 512 MB`. */
export function amounts(some: { readonly cpus?: number; readonly memory?: number } | undefined): string {
  const { cpus, memory } = some ?? {};
  const parts = [
    cpus === undefined ? '' : `${Number(cpus.toFixed(2))} CPUs`,
    memory === undefined ? '' : bytes(memory),
  ];
  return parts.filter((part) => part !== '').join(', ');
}

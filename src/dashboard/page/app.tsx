import type { JSX, TargetedEvent } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';

import type { Action } from '../model/details.js';
import { mayIn, type Right } from '../model/roles.js';
import { parseRoute, VIEWS, type Route } from '../model/route.js';
import type { Viewer } from '../model/rows.js';
import type { Swarm } from '../model/swarm.js';
import { judge } from '../model/verdict.js';
import { ActionDialog } from './act.js';
import { ask } from './api.js';
import { CronJobs } from './cron.js';
import { History } from './history.js';
import { Help, useKeys } from './keys.js';
import { Live } from './live.js';
import { Logs } from './logs.js';
import { MapView } from './map.js';
import { Menu } from './menu.js';
import { Networks } from './networks.js';
import { Node, Nodes } from './nodes.js';
import { Now, Unread } from './now.js';
import { Mark, type ViewProps } from './parts.js';
import { Payloads } from './payloads.js';
import { Service } from './service.js';
import { Services } from './services.js';
import { Stack, Stacks } from './stacks.js';
import { Task } from './task.js';
import { Volume } from './volume.js';
import { Volumes } from './volumes.js';

/** The state of the browser's history entries that have been shown. A link makes an entry without a state. */
const VISITED = 'visited';

export function App({ refusal }: { readonly refusal: string | undefined }): JSX.Element {
  const live = useLive(refusal === undefined);
  const route = useRoute();
  const viewer = useViewer(refusal === undefined);
  const [action, setAction] = useState<Action>();
  const [isHelping, setHelping] = useState(false);
  useKeys(() => setHelping(true));
  // Back and Forward work while a dialog is open.
  useLayoutEffect(() => {
    setAction(undefined);
    setHelping(false);
  }, [route]);
  const problem = refusal ?? live.refusal;
  if (problem !== undefined) return <Closed problem={problem} />;
  const { swarm, nowMs, cutOffSinceMs } = live;
  const isFresh = cutOffSinceMs === undefined && swarm.connection.state === 'live';
  const props = {
    swarm,
    nowMs,
    socket: viewer?.socket,
    verdict: judge(swarm, viewer?.socket),
    canAct: isFresh && mayIn(viewer, 'operate', undefined),
    canIn: (right: Right, stack: string | undefined) => isFresh && mayIn(viewer, right, stack),
  };
  return (
    <>
      <a class="skip" href="#main" onClick={skip}>
        Skip to content
      </a>
      <Menu route={route} verdict={props.verdict} viewer={viewer} />
      <main id="main" tabIndex={-1} class={isFresh ? '' : 'old'}>
        <Top route={route} live={live} />
        <Notice live={live} />
        {swarm.connection.state === 'reading' ? (
          <p class="quiet">Loading</p>
        ) : (
          <Content route={route} props={props} act={setAction} />
        )}
      </main>
      {action !== undefined && <ActionDialog action={action} onClose={() => setAction(undefined)} />}
      {isHelping && <Help onClose={() => setHelping(false)} />}
    </>
  );
}

/** The hash of the address is the route, so an ordinary link to an element would not work. */
function skip(event: Event): void {
  event.preventDefault();
  document.getElementById('main')?.focus();
}

function Content({
  route,
  props,
  act,
}: {
  readonly route: Route;
  readonly props: ViewProps;
  readonly act: (action: Action) => void;
}): JSX.Element {
  const { view, item, query } = route;
  const filter = query.get('filter') ?? '';
  if (isUnread(props.swarm)) return <Unread {...props} />;
  switch (view) {
    case 'now':
      return <Now {...props} act={act} />;
    case 'map':
      return <MapView {...props} filter={filter} />;
    case 'services':
      return item === '' ? <Services {...props} filter={filter} /> : <Service {...props} name={item} act={act} />;
    case 'stacks':
      return item === '' ? (
        <Stacks {...props} filter={filter} />
      ) : (
        <Stack {...props} name={item} act={act} filter={filter} />
      );
    case 'cron':
      return <CronJobs {...props} filter={filter} />;
    case 'volumes':
      return item === '' ? <Volumes {...props} filter={filter} /> : <Volume {...props} name={item} act={act} />;
    case 'secrets':
      return <Payloads {...props} title="Secret" filter={filter} />;
    case 'configs':
      return <Payloads {...props} title="Config" filter={filter} />;
    case 'nodes':
      return item === '' ? <Nodes {...props} filter={filter} act={act} /> : <Node {...props} name={item} act={act} />;
    case 'tasks':
      return <Task {...props} name={item} />;
    case 'networks':
      return <Networks {...props} filter={filter} />;
    case 'history':
      return <History query={query} />;
    case 'logs':
      return <Logs {...props} query={query} filter={filter} />;
  }
}

/** The title, the filter of a list, and the age of the data. */
function Top({ route, live }: { readonly route: Route; readonly live: Live }): JSX.Element {
  const { view, item, query } = route;
  const { title = '', filter: example } = VIEWS.find(({ id }) => id === view) ?? {};
  const isList = item === '' && example !== undefined;
  const ofList = view === 'logs' ? 'Filter the lines shown' : `Filter, such as ${example}`;
  const change = ({ currentTarget }: TargetedEvent<HTMLInputElement>): void => {
    const changed = new URLSearchParams(query);
    if (currentTarget.value === '') changed.delete('filter');
    else changed.set('filter', currentTarget.value);
    const [path] = location.hash.split('?');
    history.replaceState(history.state, '', `${path}${changed.size === 0 ? '' : `?${changed.toString()}`}`);
    dispatchEvent(new HashChangeEvent('hashchange'));
  };
  return (
    <div class={view === 'now' ? 'top bare' : 'top'}>
      {isList && <h1 tabIndex={-1}>{title}</h1>}
      {item !== '' && (
        <a class="back" href={`#/${view === 'tasks' ? 'services' : view}`}>
          ← {view === 'tasks' ? 'Services' : title}
        </a>
      )}
      {(isList || view === 'stacks') && (
        <input
          type="search"
          id="filter"
          placeholder={isList ? ofList : 'Filter its services'}
          aria-label="Filter"
          value={query.get('filter') ?? ''}
          onInput={change}
          autocomplete="off"
          spellcheck={false}
        />
      )}
      <AsOf live={live} />
    </div>
  );
}

function AsOf({ live: { asOfMs, cutOffSinceMs } }: { readonly live: Live }): JSX.Element {
  if (asOfMs === 0) return <></>;
  return (
    <span class="as-of" title="This page updates automatically">
      <i class={cutOffSinceMs === undefined ? 'pulse' : 'pulse off'} aria-hidden="true" />
      as of {clockTime(asOfMs)}
    </span>
  );
}

function isUnread({ connection, nodes }: Swarm): boolean {
  return connection.state === 'lost' && nodes.size === 0;
}

function Notice({ live: { cutOffSinceMs, swarm } }: { readonly live: Live }): JSX.Element {
  const { connection } = swarm;
  const [sinceMs, why] =
    cutOffSinceMs !== undefined
      ? [cutOffSinceMs, 'No connection to the dashboard']
      : connection.state === 'lost'
        ? [connection.sinceMs, connection.problem ?? '']
        : [undefined, ''];
  if (sinceMs === undefined) return <></>;
  return (
    <p class="notice warning" role="status">
      <Mark tone="warning" />
      {why}. {!isUnread(swarm) && `What you see is from ${clockTime(sinceMs)}.`}
    </p>
  );
}

function clockTime(atMs: number): string {
  return new Date(atMs).toTimeString().slice(0, 8);
}

function Closed({ problem }: { readonly problem: string }): JSX.Element {
  return (
    <main class="closed">
      <img src="/icon.svg" alt="" />
      <h1>The dashboard is closed here</h1>
      <p>{problem}</p>
    </main>
  );
}

function useLive(isOpen: boolean): Live {
  const [, draw] = useState(0);
  const live = useMemo(() => new Live(() => draw((count) => count + 1)), []);
  useEffect(() => {
    if (isOpen) live.start();
  }, []);
  useLayoutEffect(() => live.drawn());
  return live;
}

function useViewer(isOpen: boolean): Viewer | undefined {
  const [viewer, setViewer] = useState<Viewer>();
  useEffect(() => {
    // If this fails, the live data shows why.
    if (isOpen) ask<Viewer>('/viewer').then(setViewer, () => undefined);
  }, []);
  return viewer;
}

/**
 * The route in the address. After a change, the new page's heading gets the focus, so that screen readers start there.
 * Back and Forward return to where the page was left.
 */
function useRoute(): Route {
  const [hash, setHash] = useState(location.hash);
  const before = useRef('');
  const positions = useRef(new Map<string, number>());
  // Ordinary effects run later, when the user may have pressed the next key.
  useLayoutEffect(() => {
    // The browser would scroll before the page has changed.
    history.scrollRestoration = 'manual';
    const onChange = (): void => {
      positions.current.set(before.current, scrollY);
      setHash(location.hash);
    };
    addEventListener('hashchange', onChange);
    return () => removeEventListener('hashchange', onChange);
  }, []);
  const route = useMemo(() => parseRoute(hash), [hash]);
  useLayoutEffect(() => {
    const page = `${route.view}/${route.item}`;
    document.title = `${route.item || (VIEWS.find(({ id }) => id === route.view)?.title ?? 'Task')} · Swarm`;
    if (before.current !== '' && before.current !== page) {
      scrollTo(0, history.state === VISITED ? (positions.current.get(page) ?? 0) : 0);
      document.querySelector<HTMLElement>('main h1')?.focus({ preventScroll: true });
    }
    before.current = page;
    if (history.state !== VISITED) history.replaceState(VISITED, '');
  }, [route]);
  return route;
}

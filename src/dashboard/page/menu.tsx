import type { JSX } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';

import { VIEWS, type Route, type View } from '../model/route.js';
import type { Viewer } from '../model/rows.js';
import type { Verdict } from '../model/verdict.js';
import { errorText, send } from './api.js';
import { Icon } from './icons.js';

/** A phone has space for these. The button "More" shows the others. */
const FIRST_VIEWS: readonly View[] = ['now', 'services', 'nodes', 'logs'];

export function Menu(props: {
  readonly route: Route;
  readonly verdict: Verdict;
  readonly viewer: Viewer | undefined;
}): JSX.Element {
  const { route, verdict, viewer } = props;
  const { tone, causes: problems } = verdict;
  const [isOpen, setOpen] = useState(false);
  useLayoutEffect(() => setOpen(false), [route]);
  const present = route.view === 'tasks' ? 'services' : route.view;
  return (
    <nav aria-label="Views" class={isOpen ? 'open' : ''}>
      <p class="brand">
        <img src="/icon.svg" alt="" />
        swarm
      </p>
      <ul>
        {VIEWS.map(({ id, title }) => (
          <li key={id} class={FIRST_VIEWS.includes(id) ? '' : 'further'}>
            <a href={`#/${id === 'now' ? '' : id}`} aria-current={id === present ? 'page' : undefined}>
              <Icon name={id} />
              {title}
              {id === 'now' && problems.length > 0 && <span class={`badge ${tone}`}>{problems.length}</span>}
            </a>
          </li>
        ))}
        <li class="more">
          <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            <Icon name="more" />
            More
          </button>
        </li>
      </ul>
      {viewer !== undefined && <LoginSession {...viewer} />}
    </nav>
  );
}

function LoginSession({ role, version }: Viewer): JSX.Element {
  const [failure, setFailure] = useState<string>();
  // The stream of changes then closes the page.
  const logOut = (): void => void send('/logout', {}).catch((error: unknown) => setFailure(errorText(error)));
  return (
    <div class="viewer">
      <p>
        {role === 'view' ? 'Read-only access' : 'You can make changes'}
        <br />
        <span title={version}>{version.replace(/\+.*$/, '')}</span>
      </p>
      {failure !== undefined && <p class="problem">You are still logged in: {failure}</p>}
      <button type="button" class="small" onClick={logOut}>
        Log out
      </button>
    </div>
  );
}

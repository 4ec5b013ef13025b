/** The views, in the order of the menu. `g` followed by `key` opens one. The filter box suggests `filter`. */
export const VIEWS = [
  { id: 'now', title: 'Now', key: 'o', filter: undefined },
  { id: 'map', title: 'Map', key: 'm', filter: 'web state:failed' },
  { id: 'services', title: 'Services', key: 's', filter: 'web state:failed' },
  { id: 'stacks', title: 'Stacks', key: 'k', filter: 'service:web' },
  { id: 'cron', title: 'Cron jobs', key: 'j', filter: 'state:failed' },
  { id: 'nodes', title: 'Nodes', key: 'n', filter: 'state:down' },
  { id: 'networks', title: 'Networks', key: 'w', filter: 'service:web' },
  { id: 'volumes', title: 'Volumes', key: 'v', filter: 'node:w1' },
  { id: 'secrets', title: 'Secrets', key: 'e', filter: 'state:unused' },
  { id: 'configs', title: 'Configs', key: 'c', filter: 'state:unused' },
  { id: 'logs', title: 'Logs', key: 'l', filter: 'error' },
  { id: 'history', title: 'History', key: 'h', filter: 'web state:failed' },
] as const;

export type View = (typeof VIEWS)[number]['id'] | 'tasks';

/** The route in the part of the address after `#`. */
export interface Route {
  readonly view: View;
  /** Name or id of one object; empty for a list. */
  readonly item: string;
  readonly query: URLSearchParams;
}

/** Parses `#/services/web?filter=x`. Anything unknown leads to the first view. */
export function parseRoute(hash: string): Route {
  const [path = '', query = ''] = hash.replace(/^#\/?/, '').split('?', 2);
  const [first = '', ...rest] = path.split('/');
  const view = first === 'tasks' ? first : VIEWS.find(({ id }) => id === first)?.id;
  return {
    view: view ?? 'now',
    item: view === undefined ? '' : decoded(rest.join('/')),
    query: new URLSearchParams(query),
  };
}

export function stackHref(name: string): string {
  return `#/stacks/${encodeURIComponent(name)}`;
}

export function volumeHref(name: string): string {
  return `#/volumes/${encodeURIComponent(name)}`;
}

export function logsHref(service: string): string {
  return `#/logs?service=${encodeURIComponent(service)}`;
}

/** Users may paste damaged addresses. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

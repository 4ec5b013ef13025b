import { errorText, SILENT_LOGGER } from '../../src/base/index.js';
import { ACTION_TARGETS } from '../../src/dashboard/actions.js';
import { Dashboard } from '../../src/dashboard/dashboard.js';
import { managerAt } from '../../src/dashboard/manager.js';
import { ROUTES } from '../../src/dashboard/routes.js';
import {
  engineRoutes,
  EventLog,
  isPassOn,
  Router,
  type HttpAnswer,
  type IncomingRequest,
} from '../../src/engine-api/index.js';
import { API, contextOf } from '../../test/scenarios/harness/docker-client.js';
import { effectOf, type Target, type Use } from './target.js';

const SITE = { host: 'localhost:9325', 'sec-fetch-site': 'same-origin' };

/** The bodies of the routes that create something. Those that update something send back what they have read. */
const BODIES: Readonly<Record<string, object>> = {
  '/services/create': {
    Name: 'posted_web',
    Labels: { 'com.docker.stack.namespace': 'posted' },
    TaskTemplate: {
      ContainerSpec: { Image: 'web:1', Mounts: [{ Type: 'volume', Source: 'posted', Target: '/files' }] },
    },
  },
  '/secrets/create': { Name: 'posted', Data: 'cHc=' },
  '/configs/create': { Name: 'posted', Data: 'cHc=' },
  '/networks/create': { Name: 'posted', Driver: 'overlay' },
};

/** The largest number that the dialog for scaling takes. */
const REPLICAS_MAX = 1_000_000;

interface Answer {
  readonly status: number;
  readonly text: string;
}

type Send = (method: string, address: string, body: unknown, signal: AbortSignal) => Promise<Answer>;

/** Every route of the Engine API. */
export function engineUses({ swarm }: Target): readonly Use[] {
  const { life } = swarm.cluster.manager;
  if (life === undefined) throw new Error('the manager does not run');
  const context = contextOf(life);
  const routes = engineRoutes(context, new EventLog(context));
  const send = sender(new Router(API, { log: SILENT_LOGGER, routes }), { 'content-type': 'application/json' });
  return routes.map(({ method, path }) => ({
    name: `docker ${method} ${path}`,
    effect: effectOf(`${method} ${path}`, method === 'GET' || method === 'HEAD'),
    run: async (target, signal) => {
      const address = path.replace(/:\w+/, target.idOf(path.split('/')[1] ?? '') ?? 'missing');
      if (!path.endsWith('/update'))
        return refusalIn(await send(method, `${address}?stdout=1&status=true`, BODIES[path], signal));
      const { text } = await send('GET', address.replace('/update', ''), undefined, signal);
      const { Version, Spec } = JSON.parse(text) as { Version?: { Index: number }; Spec?: object };
      return refusalIn(await send(method, `${address}?version=${Version?.Index}`, Spec, signal));
    },
  }));
}

/** Every route and every action of the dashboard. It runs in the manager's process until the swarm ends. */
export function dashboardUses({ swarm }: Target): readonly Use[] {
  const { clock, random, store } = swarm.cluster;
  const manager = managerAt(swarm.localChannel(), store);
  const dashboard = new Dashboard(
    { hosts: [], origins: [], version: '0', linkHint: '' },
    {
      clock: swarm.workingClock(clock),
      random,
      log: SILENT_LOGGER,
      pageFile: async () => new Uint8Array(),
      manager: () => manager,
    },
  );
  void dashboard.run(swarm.signal);
  const logIn = async (signal: AbortSignal): Promise<Send> => {
    const code = dashboard.newLink({ name: 'ann', role: 'admin', forMs: 3_600_000 }).replace('/#code=', '');
    const { headers } = await dashboard.handle(requestOf('POST', '/login', { code }, SITE, signal));
    return sender(dashboard, { ...SITE, cookie: headers?.['Set-Cookie']?.split(';')[0] ?? '' });
  };
  const pages = [...ROUTES.keys()]
    .filter((name) => !/^POST \/(plan|do)$/.test(name))
    .map(
      (name): Use => ({
        name: `dashboard ${name}`,
        effect: 'reads',
        run: async (target, signal) => {
          const [method = '', path = ''] = name.split(' ');
          const id = target.idOf(path === '/cron' ? 'service' : path.slice(1)) ?? target.stack;
          const send = await logIn(signal);
          return refusalIn(
            await send(method, `${path}?id=${id}&after=0&service=${target.idOf('service')}`, {}, signal),
          );
        },
      }),
    );
  const actions = Object.entries(ACTION_TARGETS).flatMap(([kind, field]) =>
    [false, true].map(
      (isDone): Use => ({
        name: `dashboard ${isDone ? 'does' : 'plans'} ${kind}`,
        effect: isDone ? effectOf(kind, false) : 'reads',
        run: async (target, signal) => {
          const send = await logIn(signal);
          const mode = target.service?.spec?.mode;
          const replicas = isDone && mode?.case === 'replicated' ? Number(mode.value.replicas) + 1 : REPLICAS_MAX;
          const action = { kind, replicas, revision: 1, ...(field && { [field]: target.idOf(field) ?? target.stack }) };
          const plan = await send('POST', '/plan', action, signal);
          if (!isDone || plan.status >= 400) return refusalIn(plan);
          const { version } = JSON.parse(plan.text) as { version: string };
          return refusalIn(await send('POST', '/do', { action, version }, signal));
        },
      }),
    ),
  );
  return [...pages, ...actions];
}

function sender(
  server: { handle(request: IncomingRequest): Promise<HttpAnswer> },
  headers: Readonly<Record<string, string>>,
): Send {
  return async (method, address, sent, signal) => {
    const answer = await server.handle(requestOf(method, address, sent, headers, signal));
    if (isPassOn(answer)) return { status: 501, text: 'the request is for an engine' };
    const { status, body = '' } = answer;
    const textOf = (part: string | Uint8Array): string =>
      typeof part === 'string' ? part : new TextDecoder().decode(part);
    if (typeof body === 'string' || body instanceof Uint8Array) return { status, text: textOf(body) };
    const parts = await Array.fromAsync(body, textOf).catch((error: unknown) => [errorText(error)]);
    return { status, text: parts.join('') };
  };
}

function requestOf(
  method: string,
  address: string,
  body: unknown,
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
): IncomingRequest {
  const [path = '', query = ''] = address.split('?');
  const bytes = new TextEncoder().encode(body === undefined ? '' : JSON.stringify(body));
  return {
    method,
    path,
    query: new URLSearchParams(query),
    headers: new Map(Object.entries(headers)),
    body: async () => bytes,
    chunks: () => ReadableStream.from([bytes]),
    signal,
  };
}

function refusalIn({ status, text }: Answer): string | undefined {
  return status < 400 ? undefined : `${status} ${text}`;
}

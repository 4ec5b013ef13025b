import { createHash } from 'node:crypto';

import { isUpdating, NodeStatus_State, TaskState, taskState, type Service, type Task } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { ACCOUNTS } from '../model/certificates.js';
import { enabledProxy, routesOf, type Route } from '../model/index.js';
import { routeId } from '../model/site-states.js';
import { checkRouter } from '../model/traefik-monitoring.js';
import { PLUGIN_NAME } from '../model/traefik.js';
import { PROBE_PREFIX } from './host-probe.js';
import { RouteHandling } from './route-handling.js';
import { servedCertificates, routedHostsOf, type RoutedHost } from './served-certificates.js';

/** A challenge comes before every route, a name before a wildcard, and a longer path before a shorter one. */
const PRIORITY = { challenge: 10_000, name: 1_000, wildcard: 1 };

/**
 * Kept connections end after a second without a request. That is sooner than servers close them, and sooner than the
 * nodes notice a lost one, so none leads to a lost node afterwards.
 */
const POOLED = { maxIdleConnsPerHost: 200, forwardingTimeouts: { idleConnTimeout: '1s' } };
const UNPOOLED = { maxIdleConnsPerHost: -1 };

/** What all proxies serve. */
export interface Table {
  readonly routes: readonly Route[];
  /** The names of the served routes. */
  readonly sites: readonly RoutedHost[];
  /** Changes with the routes and the certificates, and is the same on every manager. */
  readonly version: string;
  /** Traefik's file. It also changes with the tasks of the services. */
  readonly text: string;
}

/** Undefined unless the proxy is enabled. */
export function tableOf(tx: ReadTransaction, nowMs: number): Table | undefined {
  const settings = enabledProxy(tx);
  if (settings === undefined) return undefined;
  const routes = routesOf(tx);
  const served = routes.filter(({ backend }) => backend !== '');
  const sites = routedHostsOf(tx, nowMs, served);
  const [thumbprint, certificates] = [ACCOUNTS.get(tx, '')?.thumbprint ?? '', servedCertificates(sites, nowMs)];
  const handling = new RouteHandling(tx, served, settings);
  const routers = Object.fromEntries([
    ...served.flatMap((route) => routersOf(route, routeId(route), handling)),
    ...served.filter(({ redirectTo }) => !redirectTo).map(({ backend }) => checkRouter(backend, serviceKey(backend))),
    ...ownRouters(thumbprint, sites),
  ]);
  const middlewares = {
    ...handling.middlewares,
    secure: { redirectScheme: { scheme: 'https', port: `${settings.httpsPort}`, permanent: true } },
    ...(thumbprint !== '' && { challenge: { plugin: { [PLUGIN_NAME]: { thumbprint } } } }),
  };
  const pairs = certificates.map(({ chainPem, keyPem }) => ({ certFile: chainPem, keyFile: keyPem }));
  const backends = [...new Set(served.map(({ backend }) => backend))].join(' ');
  const version = `v${createHash('sha256')
    .update(JSON.stringify([routers, middlewares, pairs, backends, served.map(({ isHttp2 }) => isHttp2)]))
    .digest('hex')}`;
  const status = { plugin: { [PLUGIN_NAME]: { version, backends } } };
  const http = {
    routers,
    middlewares: { ...middlewares, status },
    ...(served.some(({ redirectTo }) => !redirectTo) && servicesOf(tx, served)),
  };
  const json = JSON.stringify({ http, ...(pairs.length > 0 && { tls: { certificates: pairs } }) });
  // JSON is YAML. Traefik reads the file as a template, and only a string can have two opening braces.
  return { routes, sites, version, text: json.replaceAll('{{', String.raw`\u007b\u007b`) };
}

function routersOf(route: Route, id: string, handling: RouteHandling): readonly [string, object][] {
  const { name, path, isHttps, backend, redirectTo } = route;
  const middlewares = handling.middlewaresOf(route);
  const router = {
    rule: handling.ruleOf(route),
    priority: (name.startsWith('*') ? PRIORITY.wildcard : PRIORITY.name) + path.length,
    service: redirectTo === undefined ? serviceKey(backend) : 'noop@internal',
    ...(middlewares.length > 0 && { middlewares }),
  };
  if (!isHttps) return [[`http-${id}`, { ...router, entryPoints: ['http'] }]];
  // The redirect to HTTPS passes a request on if a trusted proxy has terminated TLS.
  const overHttp = redirectTo === undefined ? ['secure', ...middlewares] : middlewares;
  return [
    [`http-${id}`, { ...router, entryPoints: ['http'], middlewares: overHttp }],
    [`https-${id}`, { ...router, entryPoints: ['https'], tls: {} }],
  ];
}

/** A proxy in front may redirect the CA to HTTPS, so both ports answer challenges. */
function ownRouters(thumbprint: string, sites: readonly RoutedHost[]): readonly [string, object][] {
  const service = 'noop@internal';
  const status = { rule: 'PathPrefix(`/`)', entryPoints: ['status'], middlewares: ['status'], service };
  if (thumbprint === '') return [['status', status]];
  const tokens = (prefix: string): string => `PathRegexp(\`^/[.]well-known/acme-challenge/${prefix}[A-Za-z0-9_-]+$\`)`;
  const ordered = sites.flatMap(({ name, isOrdered }) => (isOrdered ? name.replaceAll('.', '[.]') : [])).join('|');
  const rule =
    ordered === ''
      ? tokens(PROBE_PREFIX)
      : `${tokens('')} && (${tokens(PROBE_PREFIX)} || HostRegexp(\`^(${ordered})$\`))`;
  const challenge = { rule, priority: PRIORITY.challenge, middlewares: ['challenge'], service };
  return [
    ['status', status],
    ['http-challenge', { ...challenge, entryPoints: ['http'] }],
    ['https-challenge', { ...challenge, entryPoints: ['https'], tls: {} }],
  ];
}

function servicesOf(tx: ReadTransaction, routes: readonly Route[]) {
  const services: Record<string, object> = {};
  const serversTransports: Record<string, object> = {};
  for (const { backend, service, isHttp2, redirectTo } of routes) {
    if (redirectTo !== undefined || serviceKey(backend) in services) continue;
    const pool = poolOf(tx, service);
    const serversTransport = pool ?? 'unpooled';
    serversTransports[serversTransport] = pool === undefined ? UNPOOLED : POOLED;
    services[serviceKey(backend)] = {
      loadBalancer: { servers: [{ url: `${isHttp2 ? 'h2c' : 'http'}://${backend}` }], serversTransport },
    };
  }
  return { services, serversTransports };
}

/**
 * Names the kept connections to a service. The swarm balances and drains only new connections. So there is no pool while
 * tasks are about to stop, and a new one when a task has joined others.
 */
function poolOf(tx: ReadTransaction, service: Service): string | undefined {
  const running = runningTasks(tx, service.id);
  if (isUpdating(service) || running.some(({ desiredState }) => desiredState > TaskState.RUNNING)) return undefined;
  const ids = running.length > 1 ? running.map(({ id }) => id).sort() : [];
  return `pool-${createHash('sha256').update(ids.join()).digest('hex').slice(0, 16)}`;
}

/** Without those on nodes that are down. */
export function runningTasks(tx: ReadTransaction, serviceId: string): readonly Task[] {
  return tx
    .find('task', by.service(serviceId))
    .filter((task) => taskState(task) === TaskState.RUNNING)
    .filter(({ nodeId }) => (tx.get('node', nodeId)?.status?.state ?? NodeStatus_State.DOWN) !== NodeStatus_State.DOWN);
}

function serviceKey(backend: string): string {
  return `to-${backend.replaceAll(/\W/g, '-')}`;
}

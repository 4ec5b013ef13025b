// The routing table: Traefik's routes file, made from the labels, the certificates and the tasks in the store.
import { createHash } from 'node:crypto';

import type { Balancer } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { ACCOUNTS } from '../model/certificates.js';
import { enabledProxy, routesOf, type Route } from '../model/index.js';
import { routeId, siteStates } from '../model/site-states.js';
import { fileText, serviceKey, withBalancers } from '../model/traefik-balancers.js';
import { checkRouter } from '../model/traefik-monitoring.js';
import { PLUGIN_NAME } from '../model/traefik.js';
import { balancersOf } from './balancers.js';
import { GRPC_FAILURES, grpcRouter, type Router } from './grpc-failures.js';
import { PROBE_PREFIX } from './host-probe.js';
import { RouteHandling } from './route-handling.js';
import { runningTasks } from './routed-tasks.js';
import { servedCertificates, routedHostsOf, type RoutedHost } from './served-certificates.js';
import type { Releases } from './splits.js';

/**
 * The priorities of Traefik's routers. An ACME challenge comes before every route, and a name before a wildcard. The
 * length of a route's path is added, so that a longer path comes before a shorter one.
 */
const PRIORITY = { challenge: 10_000, name: 1_000, wildcard: 1 };

/** The routing table, which is the same for the proxies on all nodes. */
export interface Table {
  readonly routes: readonly Route[];
  /** The names of the served routes. */
  readonly hosts: readonly RoutedHost[];
  /** A hash that changes with the routes and the certificates, and is the same on every manager. */
  readonly version: string;
  /** Traefik's routes file. It has only the services' virtual addresses, which serve while an agent cannot guard others. */
  readonly text: string;
  /** The tasks' own addresses, which agents add to the file. */
  readonly balancers: Balancer[];
}

/** The current table, or undefined unless the proxy is enabled. */
export function tableOf(tx: ReadTransaction, nowMs: number, releases?: Releases): Table | undefined {
  const settings = enabledProxy(tx);
  if (settings === undefined) return undefined;
  const routes = routesOf(tx);
  const served = routes.filter(({ backend }) => backend !== '');
  const hosts = routedHostsOf(tx, nowMs, served);
  const thumbprint = ACCOUNTS.get(tx, '')?.thumbprint ?? '';
  const certificates = servedCertificates(hosts, nowMs);
  const handling = new RouteHandling(tx, served, settings);
  const balancers = balancersOf(served, {
    networkId: settings.networkId,
    failingReplicas: siteStates(tx).failingReplicas,
    runningTasks: (id) => runningTasks(tx, id),
    releaseOf: (service) => releases?.needsOf(tx, service),
  });
  const grpc = served.some(({ isHttp2 }) => isHttp2) ? GRPC_FAILURES : undefined;
  const routers = Object.fromEntries<object>([
    ...served.flatMap((route) =>
      routersOf(route, routeId(route), handling).flatMap((one) => (route.isHttp2 ? [one, grpcRouter(one)] : [one])),
    ),
    ...Object.entries(grpc?.routers ?? {}),
    ...served.filter(({ redirectTo }) => !redirectTo).map(({ backend }) => checkRouter(backend, serviceKey(backend))),
    ...pluginRouters(thumbprint, hosts),
  ]);
  const middlewares = {
    ...handling.middlewares,
    ...grpc?.middlewares,
    secure: { redirectScheme: { scheme: 'https', port: `${settings.httpsPort}`, permanent: true } },
    ...(thumbprint !== '' && { challenge: { plugin: { [PLUGIN_NAME]: { thumbprint } } } }),
  };
  const keyPairs = certificates.map(({ chainPem, keyPem }) => ({ certFile: chainPem, keyFile: keyPem }));
  const backends = [...new Set(served.map(({ backend }) => backend))].join(' ');
  const version = `v${createHash('sha256')
    .update(JSON.stringify([routers, middlewares, keyPairs, backends, balancers.map(({ cookie }) => cookie)]))
    .digest('hex')}`;
  const status = { plugin: { [PLUGIN_NAME]: { version, backends } } };
  const withoutBalancers = {
    routers,
    middlewares: { ...middlewares, status },
    ...(grpc && { services: grpc.services }),
  };
  const http = withBalancers(
    withoutBalancers,
    balancers.map((balancer) => ({ ...balancer, tasks: [] })),
  );
  const text = fileText({ http, ...(keyPairs.length > 0 && { tls: { certificates: keyPairs } }) });
  return { routes, hosts, version, text, balancers };
}

function routersOf(route: Route, id: string, handling: RouteHandling): readonly [string, Router][] {
  const { name, path, isHttps, backend, redirectTo } = route;
  const middlewares = handling.middlewaresOf(route);
  const router = {
    rule: handling.ruleOf(route),
    priority: (name.startsWith('*') ? PRIORITY.wildcard : PRIORITY.name) + path.length,
    service: redirectTo === undefined ? serviceKey(backend) : 'noop@internal',
    ...(middlewares.length > 0 && { middlewares }),
  };
  if (!isHttps) return [[`http-${id}`, { ...router, entryPoints: ['http'] }]];
  // `secure` is the middleware that redirects HTTP to HTTPS. It passes a request on instead if a trusted proxy has
  // already terminated TLS. So the HTTP router needs the route's own middlewares too.
  const overHttp = redirectTo === undefined ? ['secure', ...middlewares] : middlewares;
  return [
    [`http-${id}`, { ...router, entryPoints: ['http'], middlewares: overHttp }],
    [`https-${id}`, { ...router, entryPoints: ['https'], tls: {} }],
  ];
}

/**
 * The routers that lead to our Traefik plugin: for the agent's status requests, and for ACME challenges. Challenges are
 * answered on both the HTTP and the HTTPS port, because a proxy in front of the swarm may redirect the CA to HTTPS.
 */
function pluginRouters(thumbprint: string, hosts: readonly RoutedHost[]): readonly [string, object][] {
  const service = 'noop@internal';
  const status = { rule: 'PathPrefix(`/`)', entryPoints: ['status'], middlewares: ['status'], service };
  if (thumbprint === '') return [['status', status]];
  const tokens = (prefix: string): string => `PathRegexp(\`^/[.]well-known/acme-challenge/${prefix}[A-Za-z0-9_-]+$\`)`;
  const ordered = hosts.flatMap(({ name, isOrdered }) => (isOrdered ? name.replaceAll('.', '[.]') : [])).join('|');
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

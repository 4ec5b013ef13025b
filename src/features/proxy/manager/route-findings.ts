import { msFromTimestamp, nameOf, nodeName, stackOf, type Finding, type Service } from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { basicAuthOf } from '../model/basic-auth.js';
import {
  AUTH_LABEL,
  enabledProxy,
  HOST_LABEL,
  hostsOf,
  labelledServices,
  PROXY_NAME,
  proxyState,
  routeKey,
  routesOf,
  storedSettings,
  type Route,
} from '../model/index.js';

const ENABLE = argv`swarmctl proxy enable`;

/**
 * The findings about routes that are not served, have an unusable auth secret, or lead to a port that refuses
 * connections. Also those about nodes whose proxy lacks the current routes.
 */
export function routeFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  if (storedSettings(tx) === undefined) return [];
  if (enabledProxy(tx) === undefined) return labelledServices(tx).flatMap((service) => withoutProxy(service, nowMs));
  const ofNodes = Object.entries(proxyState(tx).behind).flatMap(([nodeId, since]): Finding[] => {
    const node = tx.get('node', nodeId);
    return node === undefined ? [] : [proxyBehind(nodeName(node), nodeId, msFromTimestamp(since))];
  });
  const ofRoutes = routesOf(tx).flatMap((route) => routeFinding(tx, route, nowMs) ?? []);
  // Several routes of a service can have a finding with the same id. Only that of the first route is kept.
  const byId = new Map(ofRoutes.toReversed().map((finding) => [finding.id, finding]));
  return [...ofNodes, ...byId.values()];
}

function routeFinding(tx: ReadTransaction, route: Route, nowMs: number): Finding | undefined {
  const { service, port, backend, problem } = route;
  if (problem !== '') {
    const steps = remedy(`correct its label ${HOST_LABEL}`, 'or, if that is right, attach it:', ENABLE);
    return { ...notRouted(service, routeKey(route), problem, nowMs), ...steps };
  }
  if (route.redirectTo !== undefined) return undefined;
  const authProblem = basicAuthOf(tx, service.spec)?.problem;
  if (authProblem) return locked(service, routeKey(route), authProblem);
  const { refusing } = proxyState(tx);
  if (!(backend in refusing)) return undefined;
  return {
    ...serviceFields(service, `host-refused:${nameOf(service)}:${port}`),
    code: 'host-refused',
    what: `${nameOf(service)} refuses connections to port ${port}, so ${routeKey(route)} answers 502`,
    why: 'its tasks run, but nothing listens on that port, or only on 127.0.0.1',
    ...remedy(
      `put the container's port into the label ${HOST_LABEL}, as in ${route.name}:8080, and let the program listen on 0.0.0.0`,
      'its log may name the port:',
      argv`docker service logs ${nameOf(service)}`,
    ),
    sinceMs: msFromTimestamp(refusing[backend]),
  };
}

function withoutProxy(service: Service, nowMs: number): readonly Finding[] {
  const steps = remedy(ENABLE, `or remove the label ${HOST_LABEL}`);
  return hostsOf(service.spec)
    .slice(0, 1)
    .map((host) => ({ ...notRouted(service, routeKey(host), 'the proxy is disabled', nowMs), ...steps }));
}

function locked(service: Service, route: string, problem: string): Finding {
  return {
    ...serviceFields(service, `host-locked:${nameOf(service)}`),
    code: 'host-locked',
    what: `nobody can log in to ${route}, which answers 401 to every request`,
    why: `label ${AUTH_LABEL}: ${problem}`,
    ...remedy('correct the secret or the label, and deploy again'),
    sinceMs: msFromTimestamp(service.meta?.updatedAt),
  };
}

function notRouted(service: Service, route: string, why: string, sinceMs: number) {
  const what = `${route} does not route to ${nameOf(service)}`;
  return {
    ...serviceFields(service, `host-unrouted:${nameOf(service)}`),
    code: 'host-unrouted',
    what,
    why,
    sinceMs,
  } as const;
}

function serviceFields(service: Service, id: string) {
  const stack = stackOf(service.spec);
  return {
    id,
    severity: 'critical',
    subject: nameOf(service),
    serviceId: service.id,
    ...(stack && { stack }),
  } as const;
}

function proxyBehind(name: string, nodeId: string, sinceMs: number): Finding {
  return {
    id: `proxy-behind:${nodeId}`,
    severity: 'warning',
    code: 'proxy-behind',
    subject: name,
    nodeId,
    what: `the proxy on ${name} has not loaded the current routes and certificates`,
    why: 'its agent cannot write them, or Traefik does not read them; requests that reach it may get old answers',
    ...remedy(
      `see the log of swarmd on ${name}, and`,
      argv`docker service logs ${PROXY_NAME}`,
      'then replace its tasks:',
      argv`docker service update --force ${PROXY_NAME}`,
    ),
    sinceMs,
  };
}

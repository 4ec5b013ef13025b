// Which tasks get the requests of a route.
import { hash } from 'node:crypto';

import {
  BalancerSchema,
  create,
  isUpdating,
  type Balancer,
  type FailingReplica,
  type Service,
  type Task,
} from '../../../api/index.js';
import { splitHostPort, withoutPrefixLength } from '../../../base/index.js';
import { hasStickySessions, type Route } from '../model/index.js';
import { routeId } from '../model/site-states.js';
import { serviceKey } from '../model/traefik-balancers.js';
import { isStaying, portOf, type TaskPort } from './routed-tasks.js';
import { weightsOf, type ReleaseNeeds } from './splits.js';

interface BalancerFacts {
  readonly networkId: string;
  readonly failingReplicas: readonly FailingReplica[];
  readonly runningTasks: (serviceId: string) => readonly Task[];
  readonly releaseOf: (service: Service) => ReleaseNeeds | undefined;
}

/**
 * One balancer for each backend of these served routes. It lists the tasks that get requests, and has the service's
 * virtual address as the fallback if none is listed.
 */
export function balancersOf(routes: readonly Route[], facts: BalancerFacts): Balancer[] {
  const byBackend = Map.groupBy(
    routes.filter(({ redirectTo }) => !redirectTo),
    ({ backend }) => backend,
  );
  return [...byBackend.values()].map((sharing) => balancerOf(sharing, facts));
}

/** The backend name with which a URL check reaches one particular task. */
export function taskBackend(backend: string, taskId: string): string {
  return `${backend}/${taskId}`;
}

function balancerOf(routes: readonly Route[], facts: BalancerFacts): Balancer {
  const { networkId, failingReplicas, runningTasks, releaseOf } = facts;
  const { service, backend, port, isHttp2 = false, isHttps } = routes[0] as Route;
  const currentPort: TaskPort = { port, isHttp2 };
  const running = runningTasks(service.id)
    .map((task) => ({ task, address: addressIn(task, networkId), ...(portOf(task, service, routes) ?? currentPort) }))
    .filter(({ address }) => address !== '')
    .sort((a, b) => a.task.id.localeCompare(b.task.id));
  const staying = running.filter(({ task }) => isStaying(task));
  const failing = staying.filter(({ task }) =>
    failingReplicas.some((one) => one.taskId === task.id && routes.some((route) => routeId(route) === one.routeId)),
  );
  const usable = failing.length < staying.length ? staying.filter((one) => !failing.includes(one)) : staying;
  const { countPeriodMs = 0, split } = releaseOf(service) ?? {};
  const usableTasks = usable.map(({ task }) => task);
  const weights = split && weightsOf(usableTasks, split);
  const hasCurrentPort = (one: TaskPort): boolean => one.port === port && one.isHttp2 === isHttp2;
  const fallback = staying.find(hasCurrentPort) ?? staying[0] ?? running[0] ?? currentPort;
  const isSticky = hasStickySessions(service.spec);
  // Sticky sessions and excluded replicas need each task's address. So does HTTP/2: Traefik sends all such requests
  // over one connection, which would stay with one task behind the virtual address until that task ends.
  const needsTaskAddresses = isSticky || isHttp2 || failing.length > 0 || !running.every(hasCurrentPort);
  // During an update the virtual address is used if possible. Otherwise every Traefik would reload for each replaced
  // task.
  const usesVirtualAddress = isUpdating(service) && !needsTaskAddresses && split === undefined;
  return create(BalancerSchema, {
    name: serviceKey(backend),
    serviceId: service.id,
    networkId,
    fallback: { address: splitHostPort(backend).host, port: fallback.port, isHttp2: fallback.isHttp2 },
    tasks: (usesVirtualAddress ? [] : staying).map((one) => ({
      address: one.address,
      port: one.port,
      isHttp2: one.isHttp2,
      isExcluded: weights ? !weights.get(one.task.id) : !usable.includes(one),
      weight: weights?.get(one.task.id) ?? 0,
      check: staying.length > 1 ? taskBackend(backend, one.task.id) : '',
    })),
    // Connections are not reused during an update, because a node's guard can divert only new connections from a
    // stopping task. Nor with sticky sessions, where a diverted connection that is reused would split a session between
    // two tasks.
    keepsConnections: !isUpdating(service) && !isSticky,
    cookie: isSticky ? `swarm_${hash('sha256', `${service.id} ${port}`).slice(0, 8)}` : '',
    isHttps,
    isSplit: split !== undefined,
    countPeriodMs,
  });
}

/** The task's IPv4 address in a network, or empty. */
export function addressIn({ networks }: Task, networkId: string): string {
  const addresses = networks.find(({ network }) => network?.id === networkId)?.addresses;
  return withoutPrefixLength(addresses?.find((address) => !address.includes(':')) ?? '');
}

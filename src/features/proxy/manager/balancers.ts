import { hash } from 'node:crypto';

import {
  BalancerSchema,
  create,
  isUpdating,
  TaskState,
  unlessWrong,
  type Balancer,
  type FailingReplica,
  type Task,
} from '../../../api/index.js';
import { splitHostPort, withoutPrefixLength } from '../../../base/index.js';
import { parseSticky, STICKY_LABEL, type Route } from '../model/index.js';
import { routeId } from '../model/site-states.js';
import { serviceKey } from '../model/traefik-balancers.js';
import { portOf, type TaskPort } from './task-ports.js';

interface BalancerFacts {
  readonly networkId: string;
  readonly failingReplicas: readonly FailingReplica[];
  readonly runningTasks: (serviceId: string) => readonly Task[];
}

/** One for each backend of these served routes. */
export function balancersOf(routes: readonly Route[], facts: BalancerFacts): Balancer[] {
  const byBackend = Map.groupBy(
    routes.filter(({ redirectTo }) => !redirectTo),
    ({ backend }) => backend,
  );
  return [...byBackend.values()].map((own) => balancerOf(own, facts));
}

/** The backend by which a URL check reaches one task. */
export function taskBackend(backend: string, taskId: string): string {
  return `${backend}/${taskId}`;
}

export function isStaying({ desiredState }: Task): boolean {
  return desiredState <= TaskState.RUNNING;
}

function balancerOf(routes: readonly Route[], { networkId, failingReplicas, runningTasks }: BalancerFacts): Balancer {
  const { service, backend, port, isHttp2 = false, isHttps } = routes[0] as Route;
  const newest: TaskPort = { port, isHttp2 };
  const running = runningTasks(service.id)
    .map((task) => ({ task, address: addressIn(task, networkId), ...(portOf(task, service, routes) ?? newest) }))
    .filter(({ address }) => address !== '')
    .sort((a, b) => a.task.id.localeCompare(b.task.id));
  const staying = running.filter(({ task }) => isStaying(task));
  const failing = staying.filter(({ task }) =>
    failingReplicas.some((one) => one.taskId === task.id && routes.some((route) => routeId(route) === one.routeId)),
  );
  const isNewest = (one: TaskPort): boolean => one.port === port && one.isHttp2 === isHttp2;
  const fallback = staying.find(isNewest) ?? staying[0] ?? running[0] ?? newest;
  const isSticky = unlessWrong(() => parseSticky(service.spec?.annotations?.labels[STICKY_LABEL])) === true;
  // The virtual address follows an update of equal tasks without a reload of every Traefik for each of them.
  // But Traefik sends all HTTP/2 requests over one connection, which would stay with its task until that ends.
  const isVirtual = isUpdating(service) && !isSticky && !isHttp2 && failing.length === 0 && running.every(isNewest);
  return create(BalancerSchema, {
    name: serviceKey(backend),
    serviceId: service.id,
    networkId,
    fallback: { address: splitHostPort(backend).host, port: fallback.port, isHttp2: fallback.isHttp2 },
    tasks: (isVirtual ? [] : staying).map((one) => ({
      address: one.address,
      port: one.port,
      isHttp2: one.isHttp2,
      isExcluded: failing.includes(one) && failing.length < staying.length,
      check: staying.length > 1 ? taskBackend(backend, one.task.id) : '',
    })),
    // A node diverts only new connections, and a diverted one that is kept would split a sticky session.
    keepsConnections: !isUpdating(service) && !isSticky,
    cookie: isSticky ? `swarm_${hash('sha256', `${service.id} ${port}`).slice(0, 8)}` : '',
    isHttps,
  });
}

function addressIn({ networks }: Task, networkId: string): string {
  const addresses = networks.find(({ network }) => network?.id === networkId)?.addresses;
  return withoutPrefixLength(addresses?.find((address) => !address.includes(':')) ?? '');
}

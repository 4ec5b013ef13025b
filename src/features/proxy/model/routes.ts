import {
  msFromTimestamp,
  nameOf,
  serviceNetworks,
  stackOf,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { by, type Index, type ReadTransaction } from '../../../store/index.js';
import { hasHostLabel, hostsOf, routeKey, wildcardOf, type Host } from './labels.js';
import { enabledProxy, proxyState } from './records.js';

/** An entry of a service's host or redirect label, and where its requests go. */
export interface Route extends Host {
  readonly service: Service;
  /** The service's virtual address and the port. Empty if the route is not served, or has no address yet. */
  readonly backend: string;
  /**
   * Why the route is not served, or empty. Current leaders refuse such a route, so it was stored by a stock
   * leader, or by the automatic rollback of a service.
   */
  readonly problem: string;
}

/**
 * The routes of all services, sorted by name and path. Empty unless the proxy is enabled. If services ask for
 * conflicting routes, the service that is stored as the route's holder wins, and otherwise the oldest service.
 */
export function routesOf(tx: ReadTransaction): readonly Route[] {
  const networkId = enabledProxy(tx)?.networkId;
  if (networkId === undefined) return [];
  const { holders } = proxyState(tx);
  const holderRank = (request: RouteRequest): number => (holders[routeKey(request)] === request.service.id ? 0 : 1);
  const createdMsOf = ({ service }: RouteRequest): number => msFromTimestamp(service.meta?.createdAt);
  const requests = labelledServices(tx)
    .flatMap((service) => hostsOf(service.spec).map((host) => ({ ...host, service })))
    .sort(
      (a, b) =>
        holderRank(a) - holderRank(b) || createdMsOf(a) - createdMsOf(b) || a.service.id.localeCompare(b.service.id),
    );
  const granted = new GrantedRoutes();
  const routes = requests.map((request): Route => {
    const { spec, endpoint } = request.service;
    const isAttached = serviceNetworks(spec).some(({ target }) => target === networkId);
    const problem = granted.conflict(request, spec) ?? (isAttached ? '' : "the service is not in the proxy's network");
    if (problem !== '') return { ...request, backend: '', problem };
    granted.add(request, spec);
    const address = endpoint?.virtualIps.find((ip) => ip.networkId === networkId)?.addr.split('/')[0];
    return { ...request, backend: address ? `${address}:${request.port}` : '', problem };
  });
  return routes.sort((a, b) => (routeKey(a) < routeKey(b) ? -1 : 1));
}

const LABELLED: Index<Service> = {
  keys: ({ spec }) => (hasHostLabel(spec) ? '' : undefined),
  same: (a, b) => a.spec === b.spec,
};

/** The services that have a host label. */
export function labelledServices(tx: ReadTransaction): readonly Service[] {
  return tx.find('service', by.key(LABELLED, ''));
}

const HOSTS: Index<Service> = {
  keys: ({ spec }) => hostsOf(spec).flatMap(({ name }) => [`is ${name}`, `in ${wildcardOf(name)}`]),
  same: LABELLED.same,
};

/** The services that ask for the name of one of these hosts, directly or through a wildcard. */
export function servicesNamed(tx: ReadTransaction, hosts: readonly Host[]): readonly Service[] {
  const keys = hosts.flatMap(({ name }) =>
    name.startsWith('*') ? `in ${name}` : [`is ${name}`, `is ${wildcardOf(name)}`],
  );
  return tx.find('service', { kind: 'or', any: keys.map((key) => by.key(HOSTS, key)) });
}

type RouteRequest = Host & { readonly service: Service };
type Granted = { readonly host: Host; readonly spec: ServiceSpec | undefined };

/**
 * The routes that services have been granted, against which further routes are checked. A name belongs to one stack,
 * with all its paths, and a path to one service. Services without a stack count as one stack.
 */
export class GrantedRoutes {
  readonly #byName = new Map<string, Granted[]>();
  /** The same routes, by the wildcard that equals or covers their name. */
  readonly #byWildcard = new Map<string, Granted[]>();

  add(host: Host, spec: ServiceSpec | undefined): void {
    append(this.#byName, host.name, { host, spec });
    append(this.#byWildcard, wildcardOf(host.name), { host, spec });
  }

  /** The granted routes that take requests for the same name, directly or through a wildcard. */
  overlapping({ name }: Host): readonly Granted[] {
    if (name.startsWith('*')) return this.#byWildcard.get(name) ?? [];
    return [name, wildcardOf(name)].flatMap((key) => this.#byName.get(key) ?? []);
  }

  /** Why a service with the spec `wanting` cannot get this route. Undefined if it can. */
  conflict(wanted: Host, wanting: ServiceSpec | undefined): string | undefined {
    for (const { host, spec } of this.overlapping(wanted)) {
      const stack = stackOf(spec);
      const service = `service ${nameOf({ spec })}`;
      if (stack !== stackOf(wanting))
        return `${host.name} belongs to ${stack ? `stack ${stack} (${service})` : service}`;
      if (routeKey(host) === routeKey(wanted)) return `${routeKey(host)} already routes to ${service}`;
    }
    return undefined;
  }
}

function append(lists: Map<string, Granted[]>, key: string, granted: Granted): void {
  const list = lists.get(key) ?? [];
  list.push(granted);
  lists.set(key, list);
}

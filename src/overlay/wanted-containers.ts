import type { Facts, LocalEndpoint, WantedPlace } from './facts.js';
import type { Diversion, Item } from './items.js';
import type { Container, GatewayBridge, LocalTask, TaskAttachment } from './node-spec.js';
import { subnetWith, type OverlayPlan } from './plan.js';
import { diversionsOf } from './upstreams.js';
import { returnRoutesOf } from './wanted-clients.js';

/** A container as its name server sees it. */
export interface DnsClient {
  readonly container: Container;
  /** In the order of the search. */
  readonly networks: readonly OverlayPlan[];
  /** Its place in the proxy's network, where it finds no names. */
  readonly shared: TaskAttachment | undefined;
  readonly nameServers: readonly string[];
  /** Whether all its networks are internal. */
  readonly isInternal: boolean;
  /** A plain container that swarmd has yet to inspect. The engine holds that back while the container starts. */
  readonly isUnnamed: boolean;
}

/** What name servers know about the containers here. Keys begin with the key of the network and a space. */
export interface LocalNames {
  /** By address. */
  readonly clients: ReadonlyMap<string, DnsClient>;
  /** The names of all tasks, by address. */
  readonly tasks: ReadonlyMap<string, string>;
  /** Names of tasks that are not ready, each with the task's sandbox. The engine would resolve them. */
  readonly unready: ReadonlyMap<string, string>;
}

type Connected = LocalEndpoint & { readonly container: Container; readonly plan: OverlayPlan };

/** The rules in the namespaces of the containers, and what their name servers must know. */
export function wantedContainers(
  { spec: { networks, wayOut: gatewayBridge }, views }: Pick<Facts, 'spec' | 'views'>,
  endpoints: readonly LocalEndpoint[],
): { readonly places: readonly WantedPlace[]; readonly names: LocalNames } {
  const connected = endpoints.flatMap(({ container, ...endpoint }): Connected[] => {
    const plan = networks[endpoint.networkId]?.plan;
    return container === undefined || plan === undefined ? [] : [{ ...endpoint, container, plan }];
  });
  const places: WantedPlace[] = [];
  const clients = new Map<string, DnsClient>();
  for (const [sandbox, own] of Map.groupBy(connected, ({ container }) => container.sandbox)) {
    const container = own.find((one) => one.container.process !== undefined)?.container ?? { sandbox };
    const named = own.filter(({ plan }) => !plan.isIngress);
    const task = own.find(({ owner }) => owner !== undefined)?.owner?.task;
    const shared = task?.attachments.find(({ added }) => added !== undefined);
    const client: DnsClient = {
      container,
      networks: named.map(({ plan }) => plan).sort(inSearchOrder),
      shared,
      nameServers: task?.nameServers ?? [],
      isInternal: own.every(({ plan }) => plan.isInternal),
      isUnnamed: own.some(({ owner }) => owner?.task.serviceId === '' && owner.task.state === 'starting'),
    };
    for (const { plan, address } of named) clients.set(`${plan.key} ${address}`, client);
    if (!own.some(({ containerExists }) => containerExists)) continue;
    // A running container that joins a further network cannot reach that one's name server yet.
    const asked = named.find((one) => one.container.process !== undefined) ?? named[0];
    const diversions = diversionsIn(named, views);
    const items = diversions && [
      ...own.flatMap(shieldOf),
      ...deliveryOf(task, own, gatewayBridge),
      ...own.flatMap((one) => returnRoutesOf(one, one.plan, views.get(one.networkId))),
      ...(asked === undefined ? [] : [redirectOf(asked, diversions)]),
    ];
    places.push({ place: { kind: 'container', container }, items });
  }
  return { places, names: { clients, ...taskNames(connected) } };
}

/** Source: Docker Engine. */
function inSearchOrder(a: OverlayPlan, b: OverlayPlan): number {
  return Number(a.isInternal) - Number(b.isInternal) || (a.name < b.name ? -1 : 1);
}

function shieldOf({ plan, address, owner }: Connected): readonly Item[] {
  const tcpTo = owner?.task.hostnamePorts && owner.task.hostnameAddress;
  const ports = owner?.attachment.ports ?? [];
  return plan.isIngress ? [{ kind: 'shield', name: '', address, ports, ...(tcpTo && { tcpTo }) }] : [];
}

/** Published ports arrive through the ingress network, or through the gateway bridge if they are those of the node. */
function deliveryOf(
  task: LocalTask | undefined,
  own: readonly Connected[],
  gatewayBridge: GatewayBridge | undefined,
): readonly Item[] {
  const { hostnamePorts: ports, hostnameAddress: address } = task ?? {};
  const from = [
    ...own.flatMap((one) => (one.plan.isIngress ? one.address : [])),
    ...(gatewayBridge ? [gatewayBridge.subnet] : []),
  ];
  return ports && address && from.length > 0 ? [{ kind: 'delivery', name: '', address, from, ports }] : [];
}

function redirectOf({ plan, address }: Connected, diversions: readonly Diversion[]): Item {
  const { gateway } = subnetWith(plan, address);
  return { kind: 'names', name: '', address, gateway, ...(diversions.length > 0 && { diversions }) };
}

/** Undefined until the other nodes have been heard. The rules of an earlier run serve meanwhile. */
function diversionsIn(own: readonly Connected[], views: Facts['views']): readonly Diversion[] | undefined {
  const diversions: Diversion[] = [];
  for (const { networkId, owner } of own) {
    const upstreams = owner?.task.upstreams?.filter((one) => one.networkId === networkId) ?? [];
    if (upstreams.length === 0) continue;
    const view = views.get(networkId);
    if (view?.isSynced !== true) return undefined;
    diversions.push(...diversionsOf(upstreams, view));
  }
  return diversions;
}

function taskNames(connected: readonly Connected[]): Omit<LocalNames, 'clients'> {
  const tasks = new Map<string, string>();
  const unready = new Map<string, string>();
  for (const { plan, address, container, owner } of connected) {
    if (owner === undefined || owner.task.serviceId === '') continue;
    const { name, state } = owner.task;
    tasks.set(`${plan.key} ${address}`, `${name}.${plan.name}`);
    for (const own of state === 'ready' || state === 'early' ? [] : [name, ...owner.attachment.ownAliases]) {
      unready.set(`${plan.key} ${own.toLowerCase()}`, container.sandbox);
    }
  }
  return { tasks, unready };
}

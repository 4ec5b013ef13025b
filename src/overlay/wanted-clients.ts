// What the routing mesh needs to keep the addresses of clients: at the task, and at the node where they enter.

import { RELAYED_SUBNET } from '../features/ports/model/index.js';
import type { LocalEndpoint } from './facts.js';
import type { FoundItem, ItemOf, PublishedPort } from './items.js';
import type { GatewayBridge, LocalTask, NodeSpec } from './node-spec.js';
import type { OverlayPlan } from './plan.js';
import type { NetworkView } from './view.js';

const LOOPBACK = '127.0.0.0/8';

/** A client from these subnets would look like a neighbour to the task, or like the task itself. */
export function ownSubnets(
  { networks, wayOut: gatewayBridge }: NodeSpec,
  { attachments }: LocalTask,
): readonly string[] {
  const overlays = attachments.flatMap(({ networkId }) => subnetsOf(networks[networkId]?.plan));
  return gatewayBridge === undefined ? overlays : [...overlays, gatewayBridge.subnet];
}

export function returnRoutesOf(
  { address, container, owner }: LocalEndpoint,
  plan: OverlayPlan,
  view: NetworkView | undefined,
): readonly FoundItem[] {
  // Routes need the container's devices, which it has once it runs.
  if (!plan.isIngress || owner?.task.keepsClientIp !== true || container?.process === undefined) return [];
  const id = { kind: 'return-routes', name: '' } as const;
  // The routes of an earlier run serve until the other nodes have been heard.
  if (view?.isSynced !== true || view.entries.length === 0) return [{ ...id, isUnknown: true }];
  const udpPorts = owner.attachment.ports.flatMap(({ protocol, targetPort }) => (protocol === 'udp' ? targetPort : []));
  return [{ ...id, address, subnets: subnetsOf(plan), udpPorts, entries: view.entries }];
}

/** One task that keeps addresses is enough: the balancer still rewrites them for the others. */
export function keptAtEntrance(
  plan: OverlayPlan,
  gatewayBridge: GatewayBridge,
  published: readonly PublishedPort[],
): Pick<ItemOf<'entrance'>, 'kept'> {
  const ports = published.filter(keepsAny).map(({ protocol, port }) => ({ protocol, port }));
  // Tasks believe the headers that come from there.
  const relayed = published.some(({ targets }) => targets.some(({ ipv6 }) => ipv6)) ? [RELAYED_SUBNET] : [];
  const outside = [LOOPBACK, ...relayed, gatewayBridge.subnet, ...subnetsOf(plan)];
  return ports.length === 0 ? {} : { kept: { ports, outside } };
}

/** What the entrance has rewritten comes from the gateway bridge, which means nothing on another node. */
export function keptAtBalancer(
  published: readonly PublishedPort[],
  gatewayBridge: GatewayBridge | undefined,
): readonly PublishedPort[] {
  if (gatewayBridge === undefined || !published.some(keepsAny)) return published;
  return published.map((port) => ({
    ...port,
    targets: port.targets.map((target) =>
      target.keepsOutside === undefined
        ? target
        : { ...target, keepsOutside: [...new Set([...target.keepsOutside, gatewayBridge.subnet])] },
    ),
  }));
}

function keepsAny({ targets }: PublishedPort): boolean {
  return targets.some(({ keepsOutside }) => keepsOutside !== undefined);
}

function subnetsOf(plan: OverlayPlan | undefined): readonly string[] {
  return plan?.subnets.map(({ subnet }) => subnet) ?? [];
}

import type { LocalEndpoint, NetworkFacts } from './facts.js';
import { macOf, withPrefixLength } from './plan.js';
import { balancerKey, endpointEntry, ENDPOINTS, ownNamesEntry, peerEntry, PEERS, startingKey } from './records.js';
import { isProxy } from './wanted-isolation.js';

/** An entry of this node in the gossip of a network. */
export interface Announcement {
  readonly table: string;
  readonly key: string;
  readonly value: Uint8Array;
}

type Located = Pick<LocalEndpoint, 'id' | 'address' | 'mac' | 'owner'>;

/**
 * What this node tells the others about a network. Undefined while too little is known. An endpoint's location is told
 * before its container starts, so that answers find it.
 */
export function announcementsOf(facts: NetworkFacts): readonly Announcement[] | undefined {
  const { network, node, found, endpoints, ownSubnets } = facts;
  const { plan, balancer } = network;
  if (node === undefined || found === undefined || balancer === '') return undefined;
  const location = ({ id: key, address, mac, owner }: Located, role = owner?.attachment.role): Announcement => ({
    table: PEERS,
    key,
    value: peerEntry(
      withPrefixLength(plan, address),
      mac,
      node.dataHost,
      plan.isIngress ? 0 : owner?.task.heirSinceMs,
      role,
    ),
  });
  // Nodes that await their upgrade let only what has the proxy's role reach a preview.
  const balancerRole = endpoints.some(isProxy) ? 'proxy' : undefined;
  return [
    location({ id: balancerKey(balancer), address: balancer, mac: macOf(balancer) }, balancerRole),
    ...endpoints.map((endpoint) => location(endpoint)),
    ...(plan.isIngress ? [] : endpoints.flatMap(namesWhileStarting)),
    ...endpoints.flatMap(({ id: key, containerExists, owner }) => {
      if (!containerExists || owner === undefined) return [];
      // If a task's container was started again, only swarmd can tell whether it is healthy.
      const isKnown = owner.task.serviceId === '' || owner.attachment.endpoint?.id === key;
      // Its first process may look up its own names.
      const isNamedAtOnce = owner.task.heirSinceMs !== undefined && !plan.isIngress;
      if (!isNamedAtOnce && (owner.task.state === 'starting' || !isKnown)) return [];
      return [{ table: ENDPOINTS, key, value: endpointEntry(owner.task, owner.attachment, ownSubnets.get(key)) }];
    }),
  ];
}

/** Replicas whose health needs a quorum must find each other first. Their service's name still waits for their health. */
function namesWhileStarting({ id, address, containerExists, owner }: LocalEndpoint): readonly Announcement[] {
  if (!containerExists || owner === undefined || owner.attachment.added !== undefined) return [];
  const { name, replicaName, state } = owner.task;
  if (replicaName === undefined || (state !== 'starting' && state !== 'early')) return [];
  return [{ table: ENDPOINTS, key: startingKey(id), value: ownNamesEntry(name, replicaName, address) }];
}

import type { Facts, LocalEndpoint } from './facts.js';
import { networkPlace } from './machine.js';
import type { LocalNetwork } from './node-spec.js';
import { withPrefixLength } from './plan.js';
import { balancerKey, endpointEntry, ENDPOINTS, ownNamesEntry, peerEntry, PEERS, startingKey } from './records.js';
import { ownSubnets } from './wanted-clients.js';
import { bridgeMac } from './wanted-network.js';

/** An entry of this node in the gossip of a network. */
export interface Announcement {
  readonly table: string;
  readonly key: string;
  readonly value: Uint8Array;
}

/**
 * What this node tells the others about a network. Undefined while too little is known. An endpoint's location is told
 * before its container starts, so that answers find it.
 */
export function announcementsOf(
  { spec, found }: Facts,
  network: LocalNetwork,
  endpoints: readonly LocalEndpoint[],
): readonly Announcement[] | undefined {
  const [{ node }, { plan, balancer }] = [spec, network];
  const present = found(networkPlace(plan));
  if (node === undefined || present === undefined || balancer === '') return undefined;
  const location = ({
    id: key,
    address,
    mac,
    owner,
  }: Pick<LocalEndpoint, 'id' | 'address' | 'mac' | 'owner'>): Announcement => ({
    table: PEERS,
    key,
    value: peerEntry(
      withPrefixLength(plan, address),
      mac,
      node.dataHost,
      plan.isIngress ? 0 : owner?.task.heirSinceMs,
      owner?.attachment.role,
    ),
  });
  return [
    location({ id: balancerKey(balancer), address: balancer, mac: bridgeMac(network, present) }),
    ...endpoints.map(location),
    ...(plan.isIngress ? [] : endpoints.flatMap(namesWhileStarting)),
    ...endpoints.flatMap(({ id: key, isPresent, owner }) => {
      if (!isPresent || owner === undefined) return [];
      // If a task's container was started again, only swarmd can tell whether it is healthy.
      const isKnown = owner.task.serviceId === '' || owner.attachment.endpoint?.id === key;
      // Its first process may look up its own names.
      const isNamedAtOnce = owner.task.heirSinceMs !== undefined && !plan.isIngress;
      if (!isNamedAtOnce && (owner.task.state === 'starting' || !isKnown)) return [];
      const keepsOutside = plan.isIngress && owner.task.keepsClientIp ? ownSubnets(spec, owner.task) : [];
      return [{ table: ENDPOINTS, key, value: endpointEntry(owner.task, owner.attachment, keepsOutside) }];
    }),
  ];
}

/** Replicas whose health needs a quorum must find each other first. Their service's name still waits for their health. */
function namesWhileStarting({ id, address, isPresent, owner }: LocalEndpoint): readonly Announcement[] {
  if (!isPresent || owner === undefined || owner.attachment.added !== undefined) return [];
  const { name, replicaName, state } = owner.task;
  if (replicaName === undefined || (state !== 'starting' && state !== 'early')) return [];
  return [{ table: ENDPOINTS, key: startingKey(id), value: ownNamesEntry(name, replicaName, address) }];
}

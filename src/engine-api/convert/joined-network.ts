import type { JoinedEndpoints, JoinedService } from '../../agent/index.js';
import { isIngressNetwork, nameOf, type Network } from '../../api/index.js';
import { parseIp } from '../../base/index.js';

export type JoinedState = JoinedEndpoints & { readonly network: Network };

/** The additional fields of a network that this node takes part in. `isVerbose` adds the services. */
export function joinedNetworkToJson(
  { network, peers, services }: JoinedState,
  isVerbose: boolean,
): Readonly<Record<string, unknown>> {
  return {
    Labels: network.spec?.annotations?.labels ?? {},
    ...(peers.length === 0 ? {} : { Peers: peers.map(({ name, host }) => ({ Name: name, IP: host })) }),
    ...(isVerbose
      ? { Services: Object.fromEntries(services.map((service) => [service.name, serviceToJson(service)])) }
      : {}),
  };
}

function serviceToJson({ virtualAddress, ports, tasks }: JoinedService): Readonly<Record<string, unknown>> {
  return {
    // If the service has no address, the record contains Go's text for a missing one, which clients reject.
    VIP: parseIp(virtualAddress) === undefined ? '' : virtualAddress,
    Ports: ports.map(({ targetPort, publishedPort }) => `Target: ${targetPort}, Publish: ${publishedPort}`),
    // Docker numbers its load balancers; ours have no numbers.
    LocalLBIndex: 0,
    Tasks: tasks.map(({ name, endpointId, address, host }) => ({
      Name: name,
      EndpointID: endpointId,
      EndpointIP: address,
      Info: host === undefined ? null : { 'Host IP': host },
    })),
  };
}

/**
 * This node's own endpoint in a network, listed among the containers under the name that Docker uses. Like Docker's, it
 * is gone with the last container, except in the ingress network.
 */
export function balancerToJson(
  { network, balancer }: JoinedState,
  containers: object | null,
): Readonly<Record<string, object>> {
  const isUsed = isIngressNetwork(network) || Object.keys(containers ?? {}).length > 0;
  if (balancer === undefined || !isUsed) return {};
  const name = isIngressNetwork(network) ? 'ingress' : nameOf(network);
  return {
    [isIngressNetwork(network) ? 'ingress-sbox' : `lb-${name}`]: {
      Name: `${name}-endpoint`,
      EndpointID: balancer.endpointId,
      MacAddress: balancer.mac,
      IPv4Address: balancer.address,
      IPv6Address: '',
    },
  };
}

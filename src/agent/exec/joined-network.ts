import type { Network } from '../../api/index.js';

/** A swarm network that this node has joined. */
export interface JoinedNetwork {
  readonly network: Network;
  readonly endpoints: (signal: AbortSignal) => Promise<JoinedEndpoints>;
}

/** What the nodes of a network share. */
export interface JoinedEndpoints {
  /** This node's endpoint for load balancing; undefined until it has one. */
  readonly balancer: JoinedBalancer | undefined;
  /** Nodes in the network, this one included. */
  readonly peers: readonly { readonly name: string; readonly host: string }[];
  /** Services with endpoints in the network on any node, sorted by name. */
  readonly services: readonly JoinedService[];
}

/** The endpoint through which a node balances the services of a network. */
export interface JoinedBalancer {
  readonly endpointId: string;
  /** With the prefix length of the network. */
  readonly address: string;
  readonly mac: string;
}

/** A service with endpoints in a network. */
export interface JoinedService {
  /** Empty for containers without a service. */
  readonly name: string;
  /** `<nil>` when there is none, as nodes write it. */
  readonly virtualAddress: string;
  readonly ports: readonly { readonly targetPort: number; readonly publishedPort: number }[];
  readonly tasks: readonly JoinedTask[];
}

export interface JoinedTask {
  readonly name: string;
  readonly endpointId: string;
  readonly address: string;
  /** Address of its node; undefined until that is known. */
  readonly host: string | undefined;
}

/** An address and port in the routes of the swarm's proxy: that of a task, or the virtual one. Plain JSON. */
export interface Upstream {
  readonly networkId: string;
  readonly serviceId: string;
  readonly virtualAddress: string;
  readonly address: string;
  readonly port: number;
  /** Upstreams of one balancer serve the same requests. */
  readonly balancer: string;
  /** Whether it may get the connections of others. */
  readonly isSubstitute: boolean;
}

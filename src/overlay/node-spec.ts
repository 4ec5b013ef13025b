import type { Upstream } from '../agent/exec/index.js';
import type { Ipv6Relay } from '../features/ports/model/index.js';
import type { OverlayPlan } from './plan.js';

/**
 * What swarmd wants from the network process. It is plain JSON, and one build hands it to the next: add fields, but do
 * not change the meaning of any.
 */
export interface NodeSpec {
  /** Absent until the managers have told it. */
  readonly node?: OwnNode;
  readonly keys: readonly NetworkKey[];
  /** Hosts of the managers. */
  readonly managers: readonly string[];
  /** Absent until swarmd has found it. Other releases read the field under this name. */
  readonly wayOut?: GatewayBridge;
  /** The ingress network and those of the tasks, by id. */
  readonly networks: Readonly<Record<string, LocalNetwork>>;
  readonly tasks: Readonly<Record<string, LocalTask>>;
  /** Whether all tasks are listed. Until then, what an earlier run has left stays. */
  readonly isComplete: boolean;
  /** Whether swarmd is connected to the engine, which then tells the network driver of each container's end. */
  readonly isEngineUp?: boolean;
  /** Absent under a stock leader. It stays as it is while there is no leader. */
  readonly news?: LeaderNews | undefined;
}

/** What the leader says about other nodes. It overrules their gossip. Bytes are in base64. */
export interface LeaderNews {
  /** By id. A `fallback` may serve while no other task of its service answers. */
  readonly endedTasks: Readonly<Record<string, 'out' | 'fallback'>>;
  readonly removedNodes: readonly RemovedNode[];
  /** Opens the keys that the leader has sealed for this node. */
  readonly nodeKey: string;
  /** By node id: network keys to pass on. */
  readonly sealedKeys: Readonly<Record<string, string>>;
}

export interface RemovedNode {
  readonly id: string;
  readonly name: string;
  /** Empty if it is unknown, or if another node has it. */
  readonly host: string;
}

export const EMPTY_SPEC: NodeSpec = { keys: [], managers: [], networks: {}, tasks: {}, isComplete: false };

export interface OwnNode {
  readonly id: string;
  /** Where other nodes send their gossip, and the packets of containers. */
  readonly gossipHost: string;
  readonly dataHost: string;
  readonly vxlanPort: number;
  /** This node's addresses in the networks, by their ids. */
  readonly balancers: Readonly<Record<string, string>>;
}

/** One of the cluster's keys for networks: the key in base64, the time in decimal. */
export interface NetworkKey {
  readonly subsystem: string;
  readonly key: string;
  readonly time: string;
}

/** The engine's bridge that leads outside. */
export interface GatewayBridge {
  /** Changes when the bridge is created again. */
  readonly id: string;
  readonly bridge: string;
  readonly subnet: string;
  readonly gateway: string;
  /** The operator has turned masquerading off for it. */
  readonly isRouted?: true;
}

export interface LocalNetwork {
  readonly plan: OverlayPlan;
  /** The last address that the managers gave this node in it; empty before the first. */
  readonly balancer: string;
}

/** A task of this node. A container without a service has one for each of its networks. */
export interface LocalTask {
  /** Ready tasks get new connections. Early ones are not healthy yet, and get them while their service has no other. */
  readonly state: 'starting' | 'early' | 'ready' | 'stopping';
  readonly name: string;
  /** Both empty for a container without a service. */
  readonly serviceId: string;
  readonly serviceName: string;
  readonly attachments: readonly TaskAttachment[];
  /** Empty: those of the engine. */
  readonly nameServers: readonly string[];
  readonly keepsClientIp?: true;
  /** When the task was created, if it takes over the addresses of the task before it. The younger of two wins. */
  readonly heirSinceMs?: number;
  /** The hostname of a replica with volumes of its own. It resolves before the task is healthy, so that peers find it. */
  readonly replicaName?: string;
  /** The published TCP ports of the container, if they lead to the address that its hostname stands for. */
  readonly hostnamePorts?: readonly number[];
  /** That address, once the container runs. */
  readonly hostnameAddress?: string;
  readonly privatePorts?: readonly IngressPort[];
  /** With private ports: the container's addresses outside the overlay networks. */
  readonly localAddresses?: readonly string[];
  /** Only for a task of the swarm's proxy. */
  readonly upstreams?: readonly Upstream[];
  /** Absent unless it runs. */
  readonly container?: Container;
}

/** A task in one network. */
export interface TaskAttachment {
  readonly networkId: string;
  readonly address: string;
  /** Empty if the service has none. */
  readonly virtualAddress: string;
  /** Further names of the service, and of this container. */
  readonly aliases: readonly string[];
  readonly ownAliases: readonly string[];
  /** Present if the swarm has added this network, in which the task reaches only the proxy and finds no names. */
  readonly added?: true;
  /** Present for a task of the proxy, in the proxy's network. */
  readonly role?: 'proxy';
  readonly ports: readonly (IngressPort & { readonly name: string; readonly ipv6?: Ipv6Relay })[];
  /** Absent unless the container runs. */
  readonly endpoint?: Pick<Endpoint, 'id' | 'mac' | 'cable'>;
}

export interface Container {
  /** The engine's path of the network namespace. It is new at each start. */
  readonly sandbox: string;
  /** Absent until swarmd has seen it run. */
  readonly process?: { readonly pid: number; readonly containerId: string };
}

/** A container's device in a network. */
export interface Endpoint {
  /** The engine's id for it. */
  readonly id: string;
  readonly networkId: string;
  readonly address: string;
  readonly mac: string;
  /** The name of its veth pair. Other releases read the field under this name. */
  readonly cable: string;
  /** Absent until the engine takes the veth pair. */
  readonly container?: Container;
}

export interface Port {
  readonly protocol: 'tcp' | 'udp' | 'sctp';
  readonly port: number;
}

/** A published port, with the port of the container behind it. */
export interface IngressPort extends Port {
  readonly targetPort: number;
}

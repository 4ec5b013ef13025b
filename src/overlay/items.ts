import type { Ipv6Relay } from '../features/ports/model/index.js';
import type { GatewayBridge, IngressPort, Port } from './node-spec.js';

/** Identifies an item in its place. The name is empty for kinds of which a place has only one. */
export interface ItemId {
  readonly kind: Item['kind'];
  readonly name: string;
}

/** Something that can exist in a place of the machine. */
export type Item = NetworkItem | HostItem | RelayItem | FenceItem | EncryptionItem | ContainerItem;

/** An item as it is read. `isUnknown`: it exists, but is damaged, or holds rules that another process wrote. */
export type FoundItem = Item | (ItemId & { readonly isUnknown: true });

export type ItemOf<Kind extends Item['kind']> = Extract<Item, { readonly kind: Kind }>;

type Named<Kind extends string, Fields = unknown> = Readonly<{ kind: Kind; name: string } & Fields>;

type NetworkItem =
  /** The network's namespace, with the bridge that joins its devices. Everything else goes with it. */
  | Named<'bridge', { mac: string }>
  /** The kernel's settings for forwarding in the namespace. */
  | Named<'tuning'>
  /** An address of the bridge, named with its prefix length. */
  | Named<'address'>
  /** A VXLAN device. `source`: the address that it sends from; empty if the machine's routes decide. */
  | Named<'tunnel', { vni: number; port: number; source: string; mtu: number; isEncrypted: boolean }>
  /** Fits TCP through the tunnels to a link that is narrower than the network. `mtu`: what the link has space for. */
  | Named<'clamp', { mtu: number }>
  | Named<'isolation', Isolated>
  /** A tunnel answers ARP requests for an endpoint on another node. Named `ADDRESS dev TUNNEL`. */
  | Named<'neighbour', { tunnel: string; mac: string }>
  /** A tunnel sends frames to another node. Named `MAC dev TUNNEL`. */
  | Named<'forward', { tunnel: string; host: string }>
  /** A veth pair from the bridge. Its other end has the same name on the machine, until a container takes it. */
  | Named<'veth', { mtu: number }>
  /** A veth pair to the engine's bridge. `address`: that of the namespace there, with the prefix length. */
  | Named<'uplink', Pick<GatewayBridge, 'bridge' | 'gateway'> & { address: string }>
  | Named<'balancer', Balancing>
  /**
   * A container on this node, named by its address. No rule needs its MAC address, but ARP caches must learn of a new
   * one. Only the process holds it.
   */
  | Named<'local-mac', { mac: string }>
  /** The sockets of a name server, named by its address. They end with the process. */
  | Named<'name-server'>;

type HostItem =
  /** Leads published ports to the uplink of the ingress network. `hasRelays`: also what relays send there. */
  | Named<'entrance', { bridge: string; address: string; ports: readonly Port[]; kept?: KeptClients; hasRelays?: true }>
  /** Lets these connections pass the engine's firewall, after the operator's rules. */
  | Named<'pass'>
  /** Keeps other programs from taking published ports by accident. It ends with the process. */
  | Named<'reservation', { ports: readonly Port[] }>;

/** Carries the IPv6 clients of a published port to the uplink's `address`. Named `80/tcp`. It ends with the process. */
type RelayItem = Named<'relay', Port & { address: string; way: Ipv6Relay }>;

/** Connections to these ports keep their source, unless it lies in a subnet that the uplink could not answer. */
interface KeptClients {
  readonly ports: readonly Port[];
  readonly outside: readonly string[];
}

/**
 * Keeps other machines from the loopback addresses, and from the containers' ports behind private ports: at these
 * addresses, and anywhere on the engine's gateway bridge. `bridge` is empty until that is known.
 */
type FenceItem = Named<
  'fence',
  { bridge: string; containers: readonly { readonly addresses: readonly string[]; readonly ports: readonly Port[] }[] }
>;

/** Associations and policies are named as in `ip xfrm`. */
type EncryptionItem =
  /** Drops packets of these VXLAN numbers that arrive or would leave in clear text. */
  | Named<'guard', { version: 4 | 6; port: number; vnis: readonly number[] }>
  /** The secret cannot be read back. It never changes under one name. */
  | Named<'association', { secret: string }>
  /** `index`: the SPI to encrypt with, or `block`. */
  | Named<'policy', { index: string }>;

type ContainerItem =
  /** At the container's address in the ingress network, only its published ports are open. `tcpTo`: see delivery. */
  | Named<'shield', { address: string; ports: readonly IngressPort[]; tcpTo?: string }>
  /** Leads TCP connections that arrive at these ports of the addresses or subnets `from` to the container's `address`. */
  | Named<'delivery', { address: string; from: readonly string[]; ports: readonly number[] }>
  /** Leads answers to clients outside the ingress network's `subnets` back through the node that they came from. */
  | Named<
      'return-routes',
      { address: string; subnets: readonly string[]; udpPorts: readonly number[]; entries: readonly EntryNode[] }
    >
  /** Leads the container's look-ups from this address of its own to the name server at the gateway. */
  | Named<'names', { address: string; gateway: string; diversions?: readonly Diversion[] }>;

/** Keeps a container's new TCP connections away from an address and port. */
export interface Diversion {
  readonly address: string;
  readonly port: number;
  /** `ADDRESS:PORT`. If it is absent, they are refused. */
  readonly to?: string;
  /** Its open connections are reset too. */
  readonly isGone: boolean;
}

/** Lets the tasks in the proxy's network exchange packets only with the proxy, and with the name servers. */
interface Isolated {
  /** The tasks on this node, other than the proxy's. */
  readonly tasks: readonly BridgedTask[];
  /** The proxy's tasks on this node. */
  readonly proxies: readonly BridgedTask[];
  /** The proxy's tasks on other nodes, and the load balancers through which they connect. */
  readonly remote: readonly BridgedTask[];
  /** The addresses of this node's load balancer and name servers. */
  readonly ownAddresses: readonly string[];
}

/** A task, with the veth pair or tunnel that leads to it from the bridge. */
export interface BridgedTask {
  readonly device: string;
  readonly address: string;
  readonly mac: string;
}

/** The bridge of a node in the ingress network. */
export interface EntryNode {
  readonly address: string;
  readonly mac: string;
}

export interface PortTarget {
  readonly address: string;
  readonly port: number;
  /** If present, the task sees the addresses of clients outside these subnets. */
  readonly keepsOutside?: readonly string[];
  readonly ipv6?: Ipv6Relay;
}

/** A published port with its target tasks. */
export interface PublishedPort extends Port {
  readonly targets: readonly PortTarget[];
}

/** The virtual address of a service and the addresses of its tasks. */
export interface BalancedService {
  readonly virtualAddress: string;
  readonly backends: readonly string[];
}

/** The load balancing of a network on this machine. */
export interface Balancing {
  /** This machine's address in the network, which is the source of balanced connections. */
  readonly balancer: string;
  readonly isInternal: boolean;
  readonly services: readonly BalancedService[];
  /** Only in the ingress network. */
  readonly ports: readonly PublishedPort[];
  /** Addresses of all endpoints that exist. Balanced connections to others are reset. */
  readonly endpoints: readonly string[];
}

export function itemKey({ kind, name }: ItemId): string {
  return `${kind} ${name}`;
}

/** The known items of one kind. */
export function itemsOf<Kind extends Item['kind']>(items: readonly FoundItem[], kind: Kind): ItemOf<Kind>[] {
  return items.filter((item): item is ItemOf<Kind> => item.kind === kind && !('isUnknown' in item));
}

/** The names of all items of one kind. */
export function namesOf(items: readonly ItemId[], kind: Item['kind']): string[] {
  return items.filter((item) => item.kind === kind).map(({ name }) => name);
}

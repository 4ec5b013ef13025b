import type { DescMessage, MessageShape } from '@bufbuild/protobuf';

import { create, fromBinary, gossip, toBinary } from '../api/index.js';
import { formatIp, formatSubnet, parseIp, parseSubnet, withoutPrefixLength } from '../base/index.js';
import type { TableEntry } from '../gossip/index.js';
import type { BalancedService, PortTarget, PublishedPort } from './items.js';
import { NO_ADDRESS, virtualAddressOf } from './names.js';
import type { LocalTask, Port, TaskAttachment } from './node-spec.js';
import { versionOf } from './plan.js';

/** Tables of a network. Source: Docker Engine. */
export const ENDPOINTS = 'endpoint_table';
export const PEERS = 'overlay_peer_table';

const PORT_MAX = 65_535;
const MAC = /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/i;

/** The index is the number on the wire. */
const PROTOCOLS: readonly Port['protocol'][] = ['tcp', 'udp', 'sctp'];
const { TCP, UDP, SCTP } = gossip.IngressPort_Protocol;
const ON_WIRE = { tcp: TCP, udp: UDP, sctp: SCTP };

/** An entry's key, which is the id of its endpoint, and the node that wrote it. */
interface Origin {
  readonly key: string;
  readonly node: string;
}

export type Read<T> = Origin & { readonly record: T };

/** The location of an endpoint. */
export interface Peer extends Origin {
  readonly address: string;
  readonly mac: string;
  /** Address of its node. */
  readonly host: string;
  /** 0 unless the address passes from task to task. */
  readonly heirSinceMs: number;
  /** `proxy` for a task of the proxy and for the load balancer beside it, in the proxy's network. Otherwise empty. */
  readonly role: string;
}

/** The key for a node's load balancing address. */
export function balancerKey(address: string): string {
  return `balancer-${address}`;
}

/**
 * The key for the names of an endpoint that is not healthy yet. It differs from the endpoint's own, because stock engines
 * add an endpoint to its service only when the entry is created.
 */
export function startingKey(endpointId: string): string {
  return `starting-${endpointId}`;
}

/** Encodes the location of an endpoint. `address` includes the prefix length. */
export function peerEntry(address: string, mac: string, host: string, heirSinceMs = 0, role = ''): Uint8Array {
  const record = create(gossip.PeerRecordSchema, {
    endpointIp: address,
    endpointMac: mac,
    tunnelEndpointIp: host,
    heirSinceMs: BigInt(heirSinceMs),
    role,
  });
  return toBinary(gossip.PeerRecordSchema, record);
}

/** Encodes an endpoint with its names and ports. */
export function endpointEntry(
  { name, serviceId, serviceName, state }: LocalTask,
  attachment: TaskAttachment,
  keepsClientsOutside: readonly string[] = [],
): Uint8Array {
  const record = create(gossip.EndpointRecordSchema, {
    name,
    serviceName,
    serviceId,
    virtualIp: attachment.virtualAddress || NO_ADDRESS,
    endpointIp: attachment.address,
    ingressPorts: attachment.ports.map(({ protocol, port, ipv6, ...rest }) => ({
      ...rest,
      protocol: ON_WIRE[protocol],
      publishedPort: port,
      relaysIpv6: ipv6 !== undefined,
      wantsProxyHeader: ipv6 === 'proxy-protocol',
    })),
    aliases: [...attachment.aliases],
    taskAliases: [...attachment.ownAliases],
    serviceDisabled: state === 'stopping',
    early: state === 'starting' || state === 'early',
    keepsClientsOutside: [...keepsClientsOutside],
  });
  return toBinary(gossip.EndpointRecordSchema, record);
}

/** Encodes only a task's own names, as for a container without a service. */
export function ownNamesEntry(name: string, hostname: string, address: string): Uint8Array {
  const record = { name, virtualIp: NO_ADDRESS, endpointIp: address, taskAliases: [hostname] };
  return toBinary(gossip.EndpointRecordSchema, create(gossip.EndpointRecordSchema, record));
}

/** The valid locations. Tunnels support only hosts with the same IP version as this one. */
export function peersOf(entries: ReadonlyMap<string, TableEntry>, ownHost: string): readonly Peer[] {
  return readable(gossip.PeerRecordSchema, entries).flatMap(({ key, node, record }) => {
    const { endpointIp, endpointMac: mac, tunnelEndpointIp, role } = record;
    const address = virtualAddressOf(withoutPrefixLength(endpointIp));
    const host = parseIp(tunnelEndpointIp);
    if (address === undefined || !MAC.test(mac) || host?.version !== versionOf(ownHost)) return [];
    return [
      {
        key,
        node,
        address,
        mac: mac.toLowerCase(),
        host: formatIp(host),
        heirSinceMs: Number(record.heirSinceMs),
        role,
      },
    ];
  });
}

export function endpointRecords(entries: ReadonlyMap<string, TableEntry>): readonly Read<gossip.EndpointRecord>[] {
  return readable(gossip.EndpointRecordSchema, entries)
    .filter(({ record }) => virtualAddressOf(record.endpointIp) !== undefined)
    .sort((a, b) => (a.record.endpointIp < b.record.endpointIp ? -1 : 1));
}

/** Services with a virtual address, each with its tasks. */
export function balancedServices(records: readonly gossip.EndpointRecord[]): readonly BalancedService[] {
  return [...Map.groupBy(records, ({ virtualIp }) => virtualIp)]
    .filter(([virtualAddress]) => virtualAddressOf(virtualAddress) !== undefined)
    .map(([virtualAddress, tasks]) => ({ virtualAddress, backends: tasks.map(({ endpointIp }) => endpointIp) }));
}

/** Published ports of tasks in the ingress network, with their targets. */
export function publishedPorts(records: readonly gossip.EndpointRecord[]): readonly PublishedPort[] {
  const ports = new Map<string, PublishedPort & { targets: PortTarget[] }>();
  for (const { endpointIp: address, ingressPorts, keepsClientsOutside } of records) {
    const keepsOutside = keepsClientsOutside.flatMap(validSubnet);
    for (const { protocol: kind, publishedPort: port, targetPort, relaysIpv6, wantsProxyHeader } of ingressPorts) {
      const protocol = PROTOCOLS[kind];
      if (!isPort(port) || !isPort(targetPort) || protocol === undefined) continue;
      const known = ports.get(`${protocol} ${port}`) ?? { protocol, port, targets: [] };
      known.targets.push({
        address,
        port: targetPort,
        ...(keepsOutside.length > 0 ? { keepsOutside } : {}),
        ...(relaysIpv6 ? { ipv6: wantsProxyHeader ? 'proxy-protocol' : 'plain' } : {}),
      });
      ports.set(`${protocol} ${port}`, known);
    }
  }
  return [...ports.values()];
}

/** Decodes entries. Skips malformed ones. */
export function readable<T extends DescMessage>(
  schema: T,
  entries: ReadonlyMap<string, TableEntry>,
): Read<MessageShape<T>>[] {
  return [...entries].flatMap(([key, { node, value }]) => {
    try {
      return [{ key, node, record: fromBinary(schema, value) }];
    } catch {
      return [];
    }
  });
}

function validSubnet(text: string): readonly string[] {
  const subnet = parseSubnet(text);
  return subnet?.address.version === 4 ? [formatSubnet(subnet)] : [];
}

function isPort(port: number): boolean {
  return port > 0 && port <= PORT_MAX;
}

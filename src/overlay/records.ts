import type { DescMessage, MessageShape } from '@bufbuild/protobuf';

import { create, fromBinary, toBinary, formatIp, gossip, parseIp, withoutPrefixLength } from '../api/index.js';
import type { TableEntry } from '../gossip/index.js';
import { virtualAddressOf } from './names.js';
import { PROTOCOLS, type BalancedService, type PublishedPort } from './rules.js';
import type { RemotePeer } from './tunnel.js';

/** Tables of a network. Source: Docker Engine. */
export const ENDPOINTS = 'endpoint_table';
export const PEERS = 'overlay_peer_table';

const PORT_MAX = 65_535;
const MAC = /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/i;

/** Encodes the location of an endpoint. `address` includes the prefix length. */
export function peerEntry(address: string, mac: string, host: string): Uint8Array {
  const record = create(gossip.PeerRecordSchema, { endpointIp: address, endpointMac: mac, tunnelEndpointIp: host });
  return toBinary(gossip.PeerRecordSchema, record);
}

/** Encodes an endpoint with its names and ports. */
export function endpointEntry(record: gossip.EndpointRecord): Uint8Array {
  return toBinary(gossip.EndpointRecordSchema, record);
}

/**
 * Endpoints on other hosts, without invalid entries. Tunnels support only hosts with the same IP version as this one.
 */
export function remotePeers(entries: ReadonlyMap<string, TableEntry>, ownHost: string): readonly RemotePeer[] {
  return readable(gossip.PeerRecordSchema, entries).flatMap(([, record]) => {
    const { endpointIp, endpointMac: mac, tunnelEndpointIp } = record;
    const address = virtualAddressOf(withoutPrefixLength(endpointIp));
    const parsed = parseIp(tunnelEndpointIp);
    if (address === undefined || !MAC.test(mac) || parsed?.version !== parseIp(ownHost)?.version) return [];
    const host = parsed === undefined ? ownHost : formatIp(parsed);
    return host === ownHost ? [] : [{ address, mac, host }];
  });
}

export function endpointRecords(entries: ReadonlyMap<string, TableEntry>): readonly gossip.EndpointRecord[] {
  return readable(gossip.EndpointRecordSchema, entries)
    .map(([, record]) => record)
    .filter(({ endpointIp }) => virtualAddressOf(endpointIp) !== undefined)
    .sort((a, b) => (a.endpointIp < b.endpointIp ? -1 : 1));
}

/** Services with a virtual address, each with the tasks that accept connections. */
export function balancedServices(records: readonly gossip.EndpointRecord[]): readonly BalancedService[] {
  const services = new Map<string, string[]>();
  for (const { virtualIp, endpointIp, serviceDisabled } of records) {
    const virtualAddress = virtualAddressOf(virtualIp);
    if (virtualAddress === undefined || serviceDisabled) continue;
    services.set(virtualAddress, [...(services.get(virtualAddress) ?? []), endpointIp]);
  }
  return [...services].map(([virtualAddress, backends]) => ({ virtualAddress, backends }));
}

/** Published ports of tasks in the ingress network, with their targets. */
export function publishedPorts(records: readonly gossip.EndpointRecord[]): readonly PublishedPort[] {
  const ports = new Map<string, PublishedPort & { targets: { address: string; port: number }[] }>();
  for (const { endpointIp: address, ingressPorts, serviceDisabled } of records) {
    for (const { protocol: kind, publishedPort: port, targetPort } of serviceDisabled ? [] : ingressPorts) {
      const protocol = PROTOCOLS[kind];
      if (!isPort(port) || !isPort(targetPort) || protocol === undefined) continue;
      const known = ports.get(`${protocol} ${port}`) ?? { protocol, port, targets: [] };
      known.targets.push({ address, port: targetPort });
      ports.set(`${protocol} ${port}`, known);
    }
  }
  return [...ports.values()];
}

/** Decodes entries, with their keys. Skips malformed ones. */
export function readable<T extends DescMessage>(
  schema: T,
  entries: ReadonlyMap<string, TableEntry>,
): (readonly [key: string, message: MessageShape<T>])[] {
  return [...entries].flatMap(([key, { value }]) => {
    try {
      return [[key, fromBinary(schema, value)] as const];
    } catch {
      return [];
    }
  });
}

function isPort(port: number): boolean {
  return port > 0 && port <= PORT_MAX;
}

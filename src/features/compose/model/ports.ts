import type { NamedService, Port } from './project.js';
import type { Remarks } from './remarks.js';

const EVERY_ADDRESS = ['', '0.0.0.0', '::'];

/** Whether the port is published on one address of the host, such as 127.0.0.1, instead of on all addresses. */
export function hasAddress({ host_ip = '' }: Port): boolean {
  return !EVERY_ADDRESS.includes(host_ip);
}

/**
 * Whether the nodes should relay IPv6 clients of this port into the routing mesh, which itself has only IPv4. That is
 * so if Compose would open the port on every IPv6 address, and it is a TCP or UDP port of the mesh with a fixed number.
 */
export function wantsRelay({ host_ip = '', mode, published, protocol }: Port): boolean {
  return ['', '::'].includes(host_ip) && mode !== 'host' && Number(published) > 0 && protocol !== 'sctp';
}

/**
 * Splits a service's ports. `open` has those for all addresses, as entries of the stack file's `ports`. `onAddress` has
 * those for one address, as texts for a label, because a swarm's spec has no field for the address.
 */
export function translatePorts(
  { name, service }: NamedService,
  remarks: Remarks,
): { readonly open: readonly object[]; readonly onAddress: readonly string[] } {
  // The map removes duplicates, because the same port may be listed both for 0.0.0.0 and for ::.
  const open = new Map<string, object>();
  const onAddress: string[] = [];
  const ports = service.network_mode === 'host' || service.network_mode === 'none' ? [] : (service.ports ?? []);
  for (const [at, port] of ports.entries()) {
    const { mode, host_ip = '', target, protocol = 'tcp' } = port;
    const key = `services.${name}.ports.${at}`;
    const published = Number(port.published ?? 0);
    const address = host_ip.includes(':') ? `[${host_ip}]` : host_ip;
    const numbers = `${published || ''}:${target}/${protocol}`;
    if (Number.isNaN(published)) remarks.refuse(key, 'all replicas share one port: publish one number, not a range');
    else if (!hasAddress(port)) open.set(numbers, { mode, target, protocol, published: published || undefined });
    else onAddress.push(`${address}:${numbers}`);
  }
  return { open: [...open.values()], onAddress };
}

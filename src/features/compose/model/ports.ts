import type { NamedService, Port } from './project.js';
import type { Remarks } from './remarks.js';

const EVERY_ADDRESS = ['', '0.0.0.0', '::'];

/** Whether the port is published on one address, instead of all. */
export function hasAddress({ host_ip = '' }: Port): boolean {
  return !EVERY_ADDRESS.includes(host_ip);
}

/** Whether Compose would open the port on every IPv6 address, and the routing mesh can do so too. */
export function wantsRelay({ host_ip = '', mode, published, protocol }: Port): boolean {
  return ['', '::'].includes(host_ip) && mode !== 'host' && Number(published) > 0 && protocol !== 'sctp';
}

/** Splits the ports into entries of `ports`, and those with an address, which go into a label. */
export function translatePorts(
  { name, service }: NamedService,
  remarks: Remarks,
): { readonly open: readonly object[]; readonly onAddress: readonly string[] } {
  // One port may be listed for 0.0.0.0 and for ::.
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

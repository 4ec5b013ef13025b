import { readFileSync } from 'node:fs';

import { runTool, type Namespace } from './tools.js';

/** Devices in a network's namespace: its bridge, and its end of the uplink. */
export const BRIDGE = 'br0';
export const OUT = 'eth0';

/** A device, as `ip -json -details address` prints it. */
export interface Link {
  readonly ifindex: number;
  readonly ifname: string;
  readonly address: string;
  readonly mtu: number;
  readonly master?: string;
  readonly flags: readonly string[];
  readonly addr_info?: readonly { readonly family: string; readonly local: string; readonly prefixlen: number }[];
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_slave_data?: { readonly hairpin?: boolean };
    readonly info_data?: {
      readonly id?: number;
      readonly port?: number;
      readonly port_range?: { readonly low: number };
      readonly local?: string;
      readonly local6?: string;
    };
  };
}

/** @param filter arguments of `ip address show`. */
export async function listLinks(namespace: Namespace, ...filter: readonly string[]): Promise<readonly Link[]> {
  return JSON.parse(await runTool(namespace, ['ip', '-json', '-details', 'address', 'show', ...filter])) as Link[];
}

/** The IPv4 addresses of a device, with their prefix lengths. */
export function addressesOf(link: Link | undefined): readonly string[] {
  return (link?.addr_info ?? []).flatMap(({ family, local, prefixlen }) =>
    family === 'inet' ? `${local}/${prefixlen}` : [],
  );
}

/** Whether this machine has the device. /sys may show the devices of another namespace. */
export function hasLink(name: string): boolean {
  return readFileSync('/proc/self/net/dev', 'utf8')
    .split('\n')
    .some((line) => line.trimStart().startsWith(`${name}:`));
}

export async function hostLink(name: string): Promise<Link | undefined> {
  return hasLink(name) ? (await listLinks(undefined, 'dev', name))[0] : undefined;
}

/** The machine's end of a network's uplink. */
export function uplinkName(key: string): string {
  return `su-${key}`;
}

import { closeSync } from 'node:fs';

import { NativeSockets } from './native-sockets.js';
import { NETLINK_ROUTE, receive, type Message } from './netlink.js';
import type { Namespace } from './tools.js';

/** The bits of the groups to which the kernel reports changes. */
export const GROUPS = { links: 0x1, neighbours: 0x4, addresses: 0x10, routes: 0x40, ipv6Addresses: 0x100 } as const;

const RTM_NEWADDR = 20;
const RTM_NEWNEIGH = 28;
const RTM_DELNEIGH = 29;
/** Marks the entries of a VXLAN device, unlike those of its bridge. */
const NTF_SELF = 0x2;
const DEVICE_INDEX_OFFSET = 4;
const NEIGHBOUR_FLAGS_OFFSET = 10;

/**
 * Counts the changes that the kernel reports in a namespace. The reports wait in a socket until somebody asks, so they
 * do not wake the process. The socket keeps the namespace alive until it is closed.
 */
export class DeviceEvents {
  #socket: number | undefined;
  #count = 0;

  constructor(
    private readonly namespace: Namespace,
    private readonly groups: number,
    private readonly isRelevant: (event: Message) => boolean,
  ) {}

  /** Differs from all earlier results if something may have changed since. Undefined if the kernel cannot be asked. */
  count(): number | undefined {
    this.#socket ??= NativeSockets.shared()?.netlink(this.namespace, NETLINK_ROUTE, this.groups);
    if (this.#socket === undefined) return undefined;
    try {
      while (!receive(this.#socket).some(this.isRelevant)) continue;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return this.#count;
    }
    // Something has changed, or reports were lost. A new socket spares reading the rest.
    this.close();
    return this.count();
  }

  close(): void {
    if (this.#socket !== undefined) closeSync(this.#socket);
    this.#socket = undefined;
    this.#count++;
  }
}

/** False for what the kernel learns from traffic and forgets again: the neighbours and MAC addresses of the bridge. */
export function isConfiguration({ type, requester, body }: Message): boolean {
  if (type !== RTM_NEWNEIGH && type !== RTM_DELNEIGH) return true;
  return requester !== 0 || (body.readUInt8(NEIGHBOUR_FLAGS_OFFSET) & NTF_SELF) !== 0;
}

/** For a report about a device or an address. */
export function deviceIndexOf({ body }: Message): number {
  return body.readUInt32LE(DEVICE_INDEX_OFFSET);
}

/** The kernel reports an address as new each time that a router extends its lifetime. */
export function isNewAddress({ type }: Message): boolean {
  return type === RTM_NEWADDR;
}

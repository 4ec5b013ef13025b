import { closeSync, openSync, readFileSync, watch, write } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';

import { isIngressNetwork } from '../../../api/index.js';
import type { NetworkUse } from './networks.js';
import { configuredAddress } from './overlay-copy.js';

/** Addresses of a container in its own /etc/hosts. */
export interface OwnHosts {
  /** The file on this machine. */
  readonly file: string;
  readonly hostname: string;
  /** The address to which the hostname must not resolve; empty for none. */
  readonly hidden: string;
}

/** Undefined if the engine writes the right file for a container in these networks. */
export function ownHostsOf(uses: readonly NetworkUse[]): Pick<OwnHosts, 'hidden'> | undefined {
  const ingress = uses.find(({ network }) => isIngressNetwork(network));
  if (ingress !== undefined && uses.length > 1) return { hidden: configuredAddress(ingress.endpoint) };
  return uses.some(({ endpoint }) => endpoint.IPAMConfig === null) ? { hidden: '' } : undefined;
}

/**
 * Starts a container, and meanwhile keeps other addresses than those of its own networks out of its /etc/hosts.
 * Programs look up their hostname there (`hostname -i`) to tell others where they are, and addresses for published ports
 * would mislead them. The engine writes the file shortly before the first process runs.
 */
export async function startWithOwnHosts(own: OwnHosts, start: () => Promise<void>): Promise<void> {
  // The last repair reports what fails.
  using _ = follow(dirname(own.file), () => void repair(own).catch(() => undefined));
  await start();
  await repair(own);
}

/** The first address of the hostname in a container's hosts file. A server that listens on that name takes this one. */
export function hostnameAddressIn(file: string, hostname: string, own: readonly string[]): string | undefined {
  try {
    const lines = readFileSync(file, 'latin1').matchAll(/^(?:::ffff:)?([\d.]+)\s+(\S+)/gm);
    const first = [...lines].find(([, address = '', name = '']) => own.includes(address) && name.startsWith(hostname));
    return first?.[1] ?? own[0];
  } catch {
    return own[0];
  }
}

function follow(directory: string, onChange: () => void): Disposable {
  try {
    const watcher = watch(directory, onChange);
    // The container may be removed meanwhile.
    watcher.on('error', () => undefined);
    return { [Symbol.dispose]: () => watcher.close() };
  } catch {
    return { [Symbol.dispose]: () => undefined };
  }
}

/**
 * Corrects the hosts file in place. Lines keep their lengths, because the engine may be adding others. The file is read
 * at once, to be ahead of the container's first process. It was just written, so only a write can wait for the disk.
 */
async function repair({ file, hostname, hidden }: OwnHosts): Promise<void> {
  let descriptor: number;
  try {
    descriptor = openSync(file, 'r+');
  } catch {
    return;
  }
  const writes: Promise<unknown>[] = [];
  try {
    let at = 0;
    for (const line of readFileSync(descriptor, 'latin1').split('\n')) {
      const [, mapped = '', address = '', name] = /^(::ffff:)?(\d+\.\d+\.\d+\.\d+)\t(\S+)/.exec(line) ?? [];
      const isOwn = name === hostname || name?.startsWith(`${hostname}.`) === true;
      if (isOwn && address === hidden) writes.push(writeAt(descriptor, '#', at));
      // Engine 28 writes addresses from outside its pools as IPv6.
      else if (isOwn && mapped !== '') writes.push(writeAt(descriptor, address + ' '.repeat(mapped.length), at));
      at += line.length + 1;
    }
    await Promise.all(writes);
  } finally {
    await Promise.allSettled(writes);
    closeSync(descriptor);
  }
}

function writeAt(descriptor: number, text: string, position: number): Promise<unknown> {
  return promisify(write)(descriptor, text, position);
}

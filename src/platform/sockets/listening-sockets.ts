import { readdir, readFile, readlink } from 'node:fs/promises';
import { basename } from 'node:path';

import { Code, formatIp, SwarmError } from '../../base/index.js';
import { overlapsAny, type ListeningSocket, type NodePort } from '../../features/inventory/model/index.js';
import { HAS_PROC } from '../system/proc.js';

/** The state of a socket that waits for clients. Source: Linux, `tcp_states.h`. */
const WAITING = { tcp: '0A', udp: '07' } as const;

const NAME_LENGTH_MAX = 64;

type Owner = NonNullable<ListeningSocket['owner']>;

/** The TCP and UDP sockets on these ports in this process's network, without those of swarmd and its network process. */
export async function listeningSockets(ports: readonly NodePort[], signal: AbortSignal): Promise<ListeningSocket[]> {
  if (ports.length === 0) return [];
  if (!HAS_PROC) throw new SwarmError(Code.UNIMPLEMENTED, 'only Linux tells which ports are in use');
  const found = await socketsOn(ports);
  if (found.size === 0) return [];
  const owners = await ownersOf(new Set(found.keys()), signal);
  // A socket that was closed during the search has no owner either.
  const open = owners.size === found.size ? found : await socketsOn(ports);
  return [...found].flatMap(([link, port]): ListeningSocket[] => {
    const owner = owners.get(link);
    if (owner === undefined) return open.has(link) ? [{ port }] : [];
    return owner.pid === process.pid || owner.name.startsWith('swarmd-network') ? [] : [{ port, owner }];
  });
}

/** By the target of their links in /proc/PID/fd. */
async function socketsOn(ports: readonly NodePort[]): Promise<ReadonlyMap<string, NodePort>> {
  const isAsked = overlapsAny(ports);
  const sockets = new Map<string, NodePort>();
  for (const protocol of ['tcp', 'udp'] as const) {
    if (!ports.some((port) => port.protocol === protocol)) continue;
    for (const [link, port] of await socketsOf('self', protocol)) if (isAsked(port)) sockets.set(link, port);
  }
  return sockets;
}

/** All sockets that wait for clients in the network of a process, by the target of their links. */
export async function socketsOf(
  pid: number | 'self',
  protocol: keyof typeof WAITING,
): Promise<ReadonlyMap<string, NodePort>> {
  const sockets = new Map<string, NodePort>();
  const path = `/proc/${pid}/net/${protocol}`;
  const table = (await readFile(path, 'latin1')) + (await readFile(`${path}6`, 'latin1').catch(() => ''));
  const withIpv4 = new Set<number>();
  const row = new RegExp(`^ *\\d+: (\\w+):(\\w+) \\S+ ${WAITING[protocol]}(?: +\\S+){5} +(\\d+)`, 'gm');
  for (const [, address = '', number = '', inode] of table.matchAll(row)) {
    const port = { port: Number.parseInt(number, 16), protocol, address: addressOf(address) };
    if (address.length === 8) withIpv4.add(port.port);
    // The kernel lets a socket on `::` share its port with one for IPv4 only if it takes no IPv4.
    if (port.address === '' && withIpv4.has(port.port)) port.address = '::';
    sockets.set(`socket:[${inode}]`, port);
  }
  return sockets;
}

/** A socket on `::` takes IPv4 too, unless it has an option that the table does not show. */
function addressOf(hex: string): string {
  const value = BigInt(`0x${Buffer.from(hex, 'hex').swap32().toString('hex')}`);
  if (hex.length === 8 || value >> 32n === 0xffffn) return formatIp({ version: 4, value: value & 0xffff_ffffn });
  return value === 0n ? '' : formatIp({ version: 6, value });
}

/** Of the processes that share a socket, the first is usually the parent of the others. */
async function ownersOf(links: ReadonlySet<string>, signal: AbortSignal): Promise<ReadonlyMap<string, Owner>> {
  const targetOf = (path: string): Promise<string> => readlink(`/proc/${path}`).catch(() => '');
  const network = await targetOf('thread-self/ns/net');
  const pids = (await readdir('/proc')).map(Number).filter(Number.isInteger);
  const networks = await Promise.all(pids.map((pid) => targetOf(`${pid}/ns/net`)));
  const owners = new Map<string, Owner>();
  for (const pid of pids.filter((_pid, at) => networks[at] === network).sort((a, b) => a - b)) {
    signal.throwIfAborted();
    const files = await readdir(`/proc/${pid}/fd`).catch(() => []);
    const targets = await Promise.all(files.map((file) => targetOf(`${pid}/fd/${file}`)));
    const held = targets.filter((link) => links.has(link) && !owners.has(link));
    const owner = held.length === 0 ? undefined : await describeProcess(pid);
    if (owner !== undefined) for (const link of held) owners.set(link, owner);
    if (owners.size === links.size) break;
  }
  return owners;
}

/** Undefined if it has ended. A process chooses its own name, which will reach a terminal. */
async function describeProcess(pid: number): Promise<Owner | undefined> {
  const read = (file: string): Promise<string> => readFile(`/proc/${pid}/${file}`, 'latin1').catch(() => '');
  const cgroup = await read('cgroup');
  // The name in `stat` is that of a thread, such as MainThread.
  const program = basename(/^[^\0 :]*/.exec(await read('cmdline'))?.[0] ?? '').slice(0, NAME_LENGTH_MAX);
  const [, name, session] = /\((.*)\) \S+ \S+ \S+ (\d+)/s.exec(await read('stat')) ?? [];
  return name === undefined
    ? undefined
    : { pid, name: (program || name).replace(/[^ -~]/g, '?'), cgroup, session: Number(session) };
}

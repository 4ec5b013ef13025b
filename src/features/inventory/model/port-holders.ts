import { create, PortHolderSchema, type HostPort, type PortHolder } from '../../../api/index.js';
import { ipBits, parseIp, parseSubnet, subnetContains, type Subnet } from '../../../base/index.js';
import {
  composeContainerOf,
  containerNameOf,
  isContainerRunning,
  isTaskContainer,
  type ContainerEntry,
} from './engine-entries.js';

export type NodePort = Pick<HostPort, 'port' | 'protocol' | 'address'>;

export interface ListeningSocket {
  readonly port: NodePort;
  /** Absent if the process is hidden from this one. */
  readonly owner?: { readonly pid: number; readonly name: string; readonly cgroup: string; readonly session: number };
}

/** What holds the ports, besides tasks. A container's published port counts even if nothing listens on it. */
export function holdersOf(
  asked: readonly NodePort[],
  sockets: readonly ListeningSocket[],
  containers: readonly ContainerEntry[],
): PortHolder[] {
  const published = containers.filter(isContainerRunning).flatMap((entry) =>
    (entry.Ports ?? []).map(({ IP = '', PublicPort = 0, Type }) => ({
      entry,
      port: { port: PublicPort, protocol: Type, address: IP },
      program: '',
    })),
  );
  const isAsked = overlapsAny(asked);
  const isPublished = overlapsAny(published.map(({ port }) => port));
  const listening = sockets
    .filter(({ port }) => !isPublished(port))
    .map(({ port, owner }) => ({
      entry: containers.find(({ Id }) => Id !== undefined && owner?.cgroup.includes(Id)),
      port,
      program: owner === undefined ? '' : `${owner.name} (process ${owner.pid})`,
    }));
  return [...published, ...listening]
    .filter(({ entry = {}, port }) => isAsked(port) && !isTaskContainer(entry))
    .map(({ entry = {}, port, program }) =>
      create(PortHolderSchema, {
        port,
        program,
        container: containerNameOf(entry),
        containerId: entry.Id ?? '',
        project: composeContainerOf(entry)?.project ?? '',
      }),
    );
}

/** Makes a test of whether a port shares its number, its protocol and an address with one of these. */
export function overlapsAny(ports: readonly NodePort[]): (port: NodePort) => boolean {
  const byNumber = Map.groupBy(ports, ({ port }) => port);
  return ({ port, protocol, address }) =>
    byNumber.get(port)?.some((other) => other.protocol === protocol && sharesAddress(other.address, address)) === true;
}

function sharesAddress(one: string, other: string): boolean {
  const a = subnetOf(one);
  const b = subnetOf(other);
  return a === undefined || b === undefined || subnetContains(a, b.address) || subnetContains(b, a.address);
}

function subnetOf(text: string): Subnet | undefined {
  const address = parseIp(text);
  if (address === undefined) return parseSubnet(text);
  return { address, prefixLength: address.value === 0n ? 0 : ipBits(address.version) };
}

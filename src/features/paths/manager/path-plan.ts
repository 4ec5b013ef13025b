import type { PathEnd, TunnelEnd } from '../../../api/index.js';
import { parseIp } from '../../../base/index.js';

/** Nodes form a ring in the order of their ids, which are random. Each probes this many on either side. */
const NEIGHBOURS = 8;

/** A packet of this size passes every link. */
export const SMALL_BYTES = 200;

/** A node that takes part in a check. */
export interface End extends Pick<PathEnd, 'gossipHost' | 'dataHost' | 'dataPort' | 'tunnels'> {
  readonly id: string;
  readonly name: string;
}

/** One kind of packet from one node to another. */
export interface Trial {
  readonly from: End;
  readonly to: End;
  /** `tcp` and `udp` go to the port of the gossip, the others through the tunnel of a network. */
  readonly way: 'tcp' | 'udp' | 'vxlan' | 'esp';
  readonly networkId: string;
  /** Size of the packet between the nodes; 0 for the gossip. */
  readonly bytes: number;
}

/** A trial whose packets are lost. */
export interface Fault extends Trial {
  /** The largest size that passes, if it was measured. */
  readonly passes?: number;
}

export function pathKey({ from, to }: Pick<Trial, 'from' | 'to'>): string {
  return `${from.id} ${to.id}`;
}

export function wayKey(trial: Trial): string {
  return `${pathKey(trial)} ${trial.way}`;
}

export function isLarge({ bytes }: Trial): boolean {
  return bytes > SMALL_BYTES;
}

/** Whether other nodes could reach a node there. */
export function isUsableHost(host: string): boolean {
  return parseIp(host) !== undefined && !/^(127\.|0\.|::1?$)/.test(host);
}

export function hostOf(end: End, { networkId }: Trial): string {
  return networkId === '' ? end.gossipHost : end.dataHost;
}

/** The trials between neighbours, and on the paths of earlier faults. */
export function planTrials(ends: readonly End[], earlier: readonly Fault[]): readonly Trial[] {
  const faulty = new Set(earlier.map(pathKey));
  return ends.flatMap((from, here) =>
    ends.flatMap((to, there) => {
      const distance = Math.abs(here - there);
      const isNear = distance > 0 && Math.min(distance, ends.length - distance) <= NEIGHBOURS;
      return isNear || faulty.has(pathKey({ from, to })) ? trialsOn(from, to) : [];
    }),
  );
}

/** Of the networks that both nodes have, the plain and the encrypted one with the largest packets stand for all. */
function trialsOn(from: End, to: End): readonly Trial[] {
  const theirs = new Set(to.tunnels.map(({ networkId }) => networkId));
  const shared = from.tunnels.filter(({ networkId }) => theirs.has(networkId)).sort((a, b) => b.mtu - a.mtu);
  const through = ({ networkId, mtu, isEncrypted }: TunnelEnd): readonly Trial[] =>
    [SMALL_BYTES, mtu].map((bytes) => ({ from, to, way: isEncrypted ? 'esp' : 'vxlan', networkId, bytes }));
  return [
    ...(['tcp', 'udp'] as const).map((way) => ({ from, to, way, networkId: '', bytes: 0 })),
    ...[false, true].flatMap((kind) => shared.find(({ isEncrypted }) => isEncrypted === kind) ?? []).flatMap(through),
  ];
}

import type { ProbeAnswer } from '../agent/exec/index.js';
import { itemsOf } from './items.js';
import type { GatewayBridge, NodeSpec, Port } from './node-spec.js';
import type { Upkeep } from './upkeep.js';

/** Where the ways into and out of this node's networks lead. */
export interface WayEnds {
  readonly gatewayBridge: GatewayBridge;
  /** The key of the ingress network, and its address on the engine's bridge. */
  readonly key: string;
  readonly address: string;
  /** Absent if no port is published. */
  readonly port: Port | undefined;
  readonly hasRelays?: true | undefined;
}

/** Sends a packet each way through the machine's forwarding and firewall. */
export type CheckWays = (ends: WayEnds) => Promise<ProbeAnswer>;

/** Undefined until the machine leads published ports to the ingress network. */
export function wayEnds({ networks, wayOut: gatewayBridge }: NodeSpec, host: Upkeep | undefined): WayEnds | undefined {
  const key = Object.values(networks).findLast(({ plan }) => plan.isIngress)?.plan.key;
  const [entrance] = itemsOf(host?.found ?? [], 'entrance');
  if (key === undefined || gatewayBridge === undefined || entrance?.bridge !== gatewayBridge.bridge) return undefined;
  const { address, ports, hasRelays } = entrance;
  const first = (wanted: Port['protocol']) => ports.find(({ protocol }) => protocol === wanted);
  return { gatewayBridge, key, address, port: first('tcp') ?? first('udp'), hasRelays };
}

import type { Probe, ProbeAnswer } from '../agent/exec/index.js';
import { sleep, within, type Clock, type Timer } from '../base/index.js';
import { GOSSIP_PORT, type GossipReceiver, type GossipTransport } from '../gossip/index.js';
import { itemsOf, namesOf } from './items.js';
import { ENCRYPTION, networkPlace, type Place } from './machine.js';
import type { LocalNetwork, NodeSpec } from './node-spec.js';
import { innerMtu, versionOf } from './plan.js';
import type { Upkeep } from './upkeep.js';

/** Waits count ticks, so that a process that was stalled reads its sockets before it gives up. */
const TICK_MS = 20;
const CONNECT_TICKS = 25;
const ARRIVAL_TICKS = 50;
const CONNECTION_MS_MAX = 5_000;
/** The sockets close this long after the last step. */
const IDLE_MS = 15_000;

/**
 * A probe is a frame of a kind that the gossip does not have: the kind, the length of the id, the id, the number of
 * copies, padding.
 */
const KIND = 0x70;
const HEAD_BYTES = 5;
/** The headers of IPv4 and UDP. */
const DATAGRAM_HEAD_BYTES = 28;
const DATAGRAM_COPIES = 2;
/** Copies to the gossip's port, for all receivers together. They measure the loss, and fit a socket's buffer. */
const COUNTED_COPIES = 64;
/** How long to wait for the other copies. */
const COPIES_TICKS = 10;

/** A UDP socket at this node's address in a network. It sends to the same port at other addresses. */
export interface TunnelSocket {
  send(address: string, datagram: Uint8Array): void;
  close(): void;
}

export type OpenTunnelSocket = (
  at: { readonly key: string; readonly address: string; readonly port: number },
  onDatagram: (datagram: Uint8Array) => void,
) => Promise<TunnelSocket>;

interface PathProbesDeps {
  readonly clock: Clock;
  readonly openSocket: OpenTunnelSocket;
  readonly spec: () => NodeSpec;
  readonly upkeep: (place: Place) => Upkeep | undefined;
}

/** This node's part in a check of the paths between nodes. It answers no probe, and notes only those that it expects. */
export class PathProbes {
  /** The copies that have arrived, and those that were sent, by id. */
  #expected = new Map<string, { arrived: number; sent: number }>();
  /** By network id. */
  readonly #sockets = new Map<string, Promise<TunnelSocket>>();
  /** While its port is open. */
  #transport: GossipTransport | undefined;
  #idle: Timer | undefined;

  constructor(
    private readonly deps: PathProbesDeps,
    private readonly signal: AbortSignal,
  ) {
    signal.addEventListener('abort', () => this.#reset(), { once: true });
  }

  /** Shares the port of the gossip. Returns the transport for the gossip, which sees no probes. */
  share(transport: GossipTransport): GossipTransport {
    const filtered = (gossip: GossipReceiver): GossipReceiver => ({
      onDatagram: (datagram, from) => (this.#take(datagram) ? undefined : gossip.onDatagram(datagram, from)),
      onFrame: (frame) => (this.#take(frame) ? Promise.resolve(undefined) : gossip.onFrame(frame)),
    });
    return {
      send: transport.send.bind(transport),
      exchange: transport.exchange.bind(transport),
      keepAlive: transport.keepAlive.bind(transport),
      serve: (gossip, signal) => {
        this.#transport = transport;
        return transport.serve(filtered(gossip), signal).finally(() => {
          this.#transport = undefined;
          this.#reset();
        });
      },
    };
  }

  async step(step: string, probes: readonly Probe[]): Promise<ProbeAnswer> {
    this.signal.throwIfAborted();
    const { node, networks } = this.deps.spec();
    if (node === undefined || this.#transport === undefined) return { obstacle: 'overlay networks have not started' };
    this.#idle?.cancel();
    this.#idle = this.deps.clock.setTimer(IDLE_MS, () => this.#reset());
    const possible = probes.filter((probe) => this.#isReady(probe));
    if (step === 'expect') return this.#expect(possible);
    if (step === 'send') return this.#send(possible, this.#transport);
    if (step === 'collect') return this.#collect(possible);
    // A namespace may have been replaced since the last check.
    this.#reset();
    const tunnels = Object.values(networks)
      .sort((a, b) => Number(b.plan.isIngress) - Number(a.plan.isIngress))
      .map(tunnelEndOf);
    return { end: { gossipHost: node.gossipHost, dataHost: node.dataHost, dataPort: node.vxlanPort, tunnels } };
  }

  async #expect(probes: readonly Probe[]): Promise<ProbeAnswer> {
    this.#expected = new Map(probes.map(({ id }) => [id, { arrived: 0, sent: 0 }]));
    for (const { networkId } of probes) await this.#socketIn(networkId);
    return { done: idsOf(probes) };
  }

  async #send(probes: readonly Probe[], transport: GossipTransport): Promise<ProbeAnswer> {
    let connections = 0;
    const counted = Math.ceil(COUNTED_COPIES / probes.filter(({ way }) => way === 'udp').length);
    for (const probe of probes) {
      const copies = probe.way === 'udp' ? Math.max(counted, DATAGRAM_COPIES) : DATAGRAM_COPIES;
      const to = { host: probe.host, port: GOSSIP_PORT };
      const packet = this.#packetOf(probe, copies);
      if (probe.way === 'tcp') {
        connections++;
        const ended = (): number => connections--;
        const connect = (inner: AbortSignal) => transport.exchange(to, packet, false, inner);
        within(this.deps.clock, CONNECTION_MS_MAX, this.signal, connect).then(ended, ended);
        continue;
      }
      const socket = await this.#socketIn(probe.networkId);
      for (let copy = 0; copy < copies; copy++) {
        if (probe.way === 'udp') transport.send(to, packet);
        else socket?.send(probe.address, packet);
      }
    }
    await this.#wait(CONNECT_TICKS, () => connections === 0);
    return { done: idsOf(probes.filter((probe) => this.#isReady(probe))) };
  }

  async #collect(probes: readonly Probe[]): Promise<ProbeAnswer> {
    const isMissing = ({ id }: Probe): boolean => this.#expected.get(id)?.arrived === 0;
    await this.#wait(ARRIVAL_TICKS, () => !probes.some(isMissing));
    const counts = probes.flatMap(({ id, way }) => (way === 'udp' ? (this.#expected.get(id) ?? []) : []));
    const lost = (): number => counts.reduce((sum, { arrived, sent }) => sum + Math.max(sent - arrived, 0), 0);
    await this.#wait(COPIES_TICKS, () => lost() === 0);
    return {
      copiesSent: counts.reduce((sum, { sent }) => sum + sent, 0),
      copiesLost: lost(),
      done: idsOf(probes.filter(({ id }) => this.#expected.get(id)?.arrived)),
      missed: idsOf(probes.filter((probe) => isMissing(probe) && this.#isReady(probe))),
    };
  }

  /** A tunnel is ready once the kernel knows the way to the other end. */
  #isReady({ way, networkId, address, host }: Probe): boolean {
    if (way !== 'tunnel') return way === 'tcp' || way === 'udp';
    const { spec, upkeep } = this.deps;
    const network = spec().networks[networkId];
    if (network === undefined) return false;
    const { found = [], failure } = upkeep(networkPlace(network.plan)) ?? {};
    const neighbour = itemsOf(found, 'neighbour').find(({ name }) => name.startsWith(`${address} `));
    const forward = itemsOf(found, 'forward').find(({ name }) => name.startsWith(`${neighbour?.mac} `));
    const hasKeys = !network.plan.isEncrypted || upkeep(ENCRYPTION)?.isCurrent === true;
    const hasAddress = namesOf(found, 'address').includes(`${network.balancer}/32`);
    return failure === undefined && forward?.host === host && hasKeys && hasAddress;
  }

  #packetOf({ id, networkId, host, bytes }: Probe, copies: number): Uint8Array {
    const plan = this.deps.spec().networks[networkId]?.plan;
    const size = plan && innerMtu({ ...plan, outerMtu: Math.min(bytes, plan.outerMtu) }, versionOf(host));
    const packet = Buffer.alloc(Math.max(HEAD_BYTES + id.length + 1, (size ?? 0) - DATAGRAM_HEAD_BYTES));
    packet.writeUInt8(KIND);
    packet.writeUInt32BE(id.length, 1);
    packet.write(id, HEAD_BYTES, 'latin1');
    packet.writeUInt8(copies, HEAD_BYTES + id.length);
    return packet;
  }

  /** Returns whether the packet is a probe. */
  #take(packet: Uint8Array): boolean {
    if (packet[0] !== KIND) return false;
    const id = String.fromCodePoint(...packet.subarray(HEAD_BYTES, HEAD_BYTES + (packet[HEAD_BYTES - 1] ?? 0)));
    const count = this.#expected.get(id);
    if (count !== undefined) {
      count.arrived++;
      count.sent = packet[HEAD_BYTES + id.length] ?? 0;
    }
    return true;
  }

  #socketIn(networkId: string): Promise<TunnelSocket> | undefined {
    const network = this.deps.spec().networks[networkId];
    if (network === undefined) return undefined;
    const at = { key: network.plan.key, address: network.balancer, port: GOSSIP_PORT };
    const socket = this.#sockets.get(networkId) ?? this.deps.openSocket(at, (packet) => void this.#take(packet));
    this.#sockets.set(networkId, socket);
    return socket;
  }

  async #wait(ticks: number, isMet: () => boolean): Promise<void> {
    for (let tick = 0; tick < ticks && !isMet(); tick++) await sleep(this.deps.clock, TICK_MS, this.signal);
  }

  #reset(): void {
    this.#idle?.cancel();
    this.#expected.clear();
    for (const opening of this.#sockets.values()) opening.then((socket) => socket.close()).catch(() => undefined);
    this.#sockets.clear();
  }
}

function tunnelEndOf({ plan, balancer }: LocalNetwork) {
  return { networkId: plan.id, address: balancer, mtu: plan.outerMtu >>> 0, isEncrypted: plan.isEncrypted };
}

function idsOf(probes: readonly Probe[]): string[] {
  return probes.map(({ id }) => id);
}

import { aborted, Code, concatBytes, sameBytes, sleep, SwarmError } from '../base/index.js';
import { GOSSIP_PORT, type GossipCipher, type GossipReceiver, type GossipTransport } from '../gossip/index.js';
import { simulateKeepAlive } from './keep-alive.js';
import type { SimNetwork } from './network.js';
import type { ProcessClock } from './process.js';

const TAG_BYTES = 16;
/** A connection tries again this often while its packets are lost. */
const RETRANSMIT_MS = 1_000;

/** Hides nothing and costs little: the key is the tag. */
export const SIM_GOSSIP_CIPHER: GossipCipher = {
  seal: (key, _nonce, plain) => concatBytes([plain, key.subarray(0, TAG_BYTES)]),
  open: (key, _nonce, sealed) =>
    sameBytes(sealed.subarray(-TAG_BYTES), key.subarray(0, TAG_BYTES)) ? sealed.subarray(0, -TAG_BYTES) : undefined,
};

/** Carries the gossip with the delays and partitions of a simulated network. */
export class SimGossipNetwork {
  /** A firewall between the hosts. */
  drops: (packet: Readonly<{ from: string; to: string; way: string; bytes: number }>) => boolean = () => false;
  readonly #servers = new Map<string, { readonly receiver: GossipReceiver; readonly clock: ProcessClock }>();

  constructor(private readonly network: SimNetwork) {}

  /** The transport of the process with this clock. Its port closes when the clock is killed. */
  transport(host: string, clock: ProcessClock): GossipTransport {
    const { network } = this;
    const travel = async (from: string, to: string, signal: AbortSignal): Promise<void> => {
      while (network.isBlocked(from, to) || network.isBlocked(to, from)) await sleep(clock, RETRANSMIT_MS, signal);
      await sleep(clock, network.delayMs(from, to), signal);
    };
    const transport: GossipTransport = {
      send: ({ host: to }, datagram) => {
        if (!clock.isAlive || network.isBlocked(host, to)) return;
        if (this.drops({ from: host, to, way: 'udp', bytes: datagram.length })) return;
        const arrive = (): void => this.#receiverAt(to)?.onDatagram(datagram, { host, port: GOSSIP_PORT });
        network.clock.setTimer(network.delayMs(host, to), arrive);
      },
      exchange: async ({ host: to }, frame, wantsReply, signal) => {
        while (this.drops({ from: host, to, way: 'tcp', bytes: 0 })) await sleep(clock, RETRANSMIT_MS, signal);
        await travel(host, to, signal);
        const receiver = this.#receiverAt(to);
        const reply = await receiver?.onFrame(frame).catch(() => undefined);
        await travel(to, host, signal);
        if (receiver !== undefined && (reply !== undefined || !wantsReply)) return reply ?? new Uint8Array();
        throw new SwarmError(Code.UNAVAILABLE, `${to} has refused or closed the connection`);
      },
      keepAlive: ({ host: to, port }, frame, onStarted, signal) => {
        const receiver = this.#receiverAt(to);
        const isBlocked = (): boolean => network.isBlocked(host, to) || network.isBlocked(to, host);
        const path = {
          connect: () => transport.exchange({ host: to, port }, frame, true, signal),
          isReachable: () => !isBlocked() && !this.drops({ from: host, to, way: 'tcp', bytes: 0 }),
          isOpen: () => this.#receiverAt(to) === receiver,
          isAlive: () => clock.isAlive,
        };
        return simulateKeepAlive(network.clock, path, onStarted, signal);
      },
      serve: async (receiver, signal) => {
        if (this.#receiverAt(host) !== undefined) throw new Error('simulated: address already in use');
        this.#servers.set(host, { receiver, clock });
        await aborted(signal);
        if (clock.isAlive) this.#servers.delete(host);
      },
    };
    return transport;
  }

  #receiverAt(host: string): GossipReceiver | undefined {
    const server = this.#servers.get(host);
    return server?.clock.isAlive === true ? server.receiver : undefined;
  }
}

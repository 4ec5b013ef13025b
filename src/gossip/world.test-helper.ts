import { create } from '@bufbuild/protobuf';

import { EncryptionKeySchema, type EncryptionKey } from '../api/index.js';
import {
  aborted,
  canceled,
  Code,
  orAborted,
  sameBytes,
  SILENT_LOGGER,
  sleep,
  SwarmError,
  type Clock,
  type Logger,
  type Random,
} from '../base/index.js';
import { AesGcm } from '../platform/index.js';
import { SimClock, SeededRandom } from '../sim/index.js';
import { simulateKeepAlive } from '../sim/keep-alive.js';
import { SimThread, type SimProcessors } from '../sim/processors.js';
import { Gossip, type GossipDeps, type GossipOptions } from './gossip.js';
import type { GossipCipher } from './keyring.js';
import type { GossipSnapshot } from './snapshot.js';
import type { GossipReceiver, GossipTransport, KeepAliveEnd, PeerAddress } from './transport.js';

/** The cluster's gossip key with this number. */
export function gossipKey(time: number): EncryptionKey {
  return create(EncryptionKeySchema, {
    subsystem: 'networking:gossip',
    key: new Uint8Array(16).fill(time),
    lamportTime: BigInt(time),
  });
}

export const KEYS: readonly EncryptionKey[] = [1, 2, 3].map(gossipKey);

/** Appends the key in place of a tag. Real encryption would take a third of a simulation's time. */
const KEY_CHECK: GossipCipher = {
  seal: (key, _nonce, plain) => Buffer.concat([plain, key]),
  open: (key, _nonce, sealed) =>
    sameBytes(sealed.subarray(-key.length), key) ? sealed.subarray(0, -key.length) : undefined,
};

/** A simulated network between hosts. */
export class TestHosts {
  readonly clock = new SimClock();
  readonly random: Random;
  log: Logger = SILENT_LOGGER;
  cipher = KEY_CHECK;
  /** For the members that start from now on. Without them, work takes no time. */
  processors: SimProcessors | undefined;
  readonly #receivers = new Map<string, GossipReceiver>();
  /** Hosts cut off from all others. Connections across the cut hang. */
  readonly cut = new Set<string>();
  /** Share of datagrams and keep-alives that get lost. */
  loss = 0;
  /** Further addresses of hosts, as behind NAT. */
  readonly aliases = new Map<string, string>();
  readonly sent = { datagrams: 0, frames: 0, keepAlives: 0 };
  readonly #stalledUntilMs = new Map<string, number>();

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
  }

  /** Holds back a host's timers and what arrives for it. Afterwards the timers run first, as in Node.js. */
  stall(host: string, ms: number): void {
    this.#stalledUntilMs.set(host, this.clock.monotonicMs() + ms);
  }

  /** `lagMs` delays the timers that a stall has held back further. */
  clockOf(host: string, lagMs = 0): Clock {
    const { clock } = this;
    return {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      setTimer: (delayMs, callback) => {
        let timer = clock.setTimer(delayMs, () => {
          const leftMs = (this.#stalledUntilMs.get(host) ?? 0) - clock.monotonicMs();
          if (leftMs > 0) timer = clock.setTimer(leftMs + lagMs, callback);
          else callback();
        });
        return { cancel: () => timer.cancel() };
      },
    };
  }

  transport(host: string): GossipTransport {
    const isOpen = (to: string): boolean => this.cut.has(host) === this.cut.has(to);
    const transport: GossipTransport = {
      send: (address: PeerAddress, datagram) => {
        const to = this.aliases.get(address.host) ?? address.host;
        this.sent.datagrams++;
        if (datagram.length > 1_400) throw new Error(`a datagram of ${datagram.length} bytes`);
        if (this.random.float() < this.loss || !isOpen(to)) return;
        this.clockOf(to, 1).setTimer(1, () => this.#receivers.get(to)?.onDatagram(datagram, { host, port: 7946 }));
      },
      exchange: async (address, frame, _wantsReply, signal) => {
        const to = this.aliases.get(address.host) ?? address.host;
        this.sent.frames++;
        if (!isOpen(to)) await aborted(signal);
        await sleep(this.clockOf(to, 1), 3, signal);
        const receiver = this.#receivers.get(to);
        if (receiver === undefined) throw new SwarmError(Code.UNAVAILABLE, `${to} is not there`);
        const reply = await orAborted(receiver.onFrame(frame), signal);
        await sleep(this.clockOf(host, 1), 1, signal);
        return reply ?? frame;
      },
      keepAlive: (address, frame, onStarted, signal) => {
        const to = this.aliases.get(address.host) ?? address.host;
        const receiver = this.#receivers.get(to);
        this.sent.keepAlives++;
        const path = {
          connect: () => transport.exchange(address, frame, true, signal),
          isReachable: () => isOpen(to),
          isLost: () => this.random.float() < this.loss,
          isOpen: () => this.#receivers.get(to) === receiver,
        };
        const resumed = (end: KeepAliveEnd) => sleep(this.clockOf(host, 1), 1, signal).then(() => end);
        return simulateKeepAlive(this.clock, path, onStarted, signal).then(resumed);
      },
      serve: async (receiver, signal) => {
        this.#receivers.set(host, receiver);
        await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
        this.#receivers.delete(host);
      },
    };
    return transport;
  }
}

/** A member on a simulated host. */
export interface TestMember {
  readonly gossip: Gossip;
  readonly stop: () => Promise<void>;
}

export type MemberSettings = Omit<GossipOptions, 'address'> & Partial<GossipDeps>;

export function startMember(
  hosts: TestHosts,
  host: string,
  seeds: readonly string[],
  settings: MemberSettings = {},
): TestMember {
  const thread = hosts.processors && new SimThread(hosts.processors);
  const [transport, clock] = [hosts.transport(host), hosts.clockOf(host)];
  const deps = {
    transport: thread?.transport(transport) ?? transport,
    cipher: hosts.cipher,
    clock: thread?.clock(clock) ?? clock,
    random: hosts.random,
    log: hosts.log.child({ host }),
    onChanged: () => undefined,
    applied: async () => undefined,
  };
  const gossip = new Gossip({ address: host, ...settings }, { ...deps, ...settings });
  gossip.setKeys(KEYS);
  gossip.setSeeds(seeds);
  const life = new AbortController();
  const running = gossip.run(life.signal);
  const stop = async (): Promise<void> => {
    life.abort(canceled('the member'));
    await running;
  };
  return { gossip, stop };
}

/** A snapshot as another process reads it. */
export const snapshotOf = (gossip: Gossip): GossipSnapshot =>
  JSON.parse(JSON.stringify(gossip.snapshot())) as GossipSnapshot;

export const hostOf = (at: number): string => `10.0.${Math.floor(at / 250)}.${(at % 250) + 1}`;
/** The values of a network, sorted. */
export const textsOf = (gossip: Gossip, network: string): readonly string[] =>
  [...gossip.entries(network, 'table').values()].map(({ value }) => Buffer.from(value).toString()).sort();

/** Members that all know each other, with real encryption. */
export async function startMembers(seed: number, size: number): Promise<{ hosts: TestHosts; all: TestMember[] }> {
  const hosts = new TestHosts(seed);
  hosts.cipher = new AesGcm();
  const all = Array.from({ length: size }, (_, at) => startMember(hosts, hostOf(at), [hostOf(0)]));
  await hosts.clock.runUntil(() => all.every(({ gossip }) => gossip.peers.length === size - 1), 60_000);
  return { hosts, all };
}

export const end = async ({ hosts, all }: { hosts: TestHosts; all: readonly TestMember[] }): Promise<void> => {
  const ends = Promise.all(all.map(({ stop }) => stop()));
  await hosts.clock.advance(1);
  await ends;
};

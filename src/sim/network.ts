import { SILENT_LOGGER, type Clock, type Logger } from '../base/index.js';
import type { RpcNetwork } from '../rpc/index.js';
import { SimConnection, type End, type Weather } from './network-connection.js';
import { SimHost } from './network-host.js';
import type { SeededRandom } from './random.js';

/** Behaviour of the network without faults. */
export interface SimNetworkOptions {
  /** Minimum and maximum transmission time between hosts, uniformly distributed. Default: 0.2 to 2 ms. */
  readonly delayMsMin?: number;
  readonly delayMsMax?: number;
  /** Probability that a message breaks its connection. Default: 0. */
  readonly tearRate?: number;
}

/** Kinds of crashes. */
export type Crash =
  /** The process dies, and the kernel resets its connections. */
  | 'process'
  /** The machine dies without closing its connections. */
  | 'machine';

/** Transmission time within a host. */
const LOCAL_DELAY_MS = 0.05;

/**
 * A network in memory, on virtual time, determined by its seed. Messages are encoded, so that hosts share no objects.
 * Callers are authorized by the same code as in the real network.
 */
export class SimNetwork implements Weather {
  readonly clock: Clock;
  readonly log: Logger;
  readonly #random: SeededRandom;
  readonly #delayMsMin: number;
  readonly #delayMsMax: number;
  readonly #hosts = new Map<string, SimHost>();
  readonly #connections = new Set<SimConnection>();
  readonly #blocked = new Set<string>();
  readonly #slow = new Map<string, number>();
  /** Machines that are powered off. */
  readonly #off = new Set<string>();
  /** May be changed at any time. */
  tearRate: number;

  constructor(
    options: SimNetworkOptions,
    deps: { readonly clock: Clock; readonly random: SeededRandom; readonly log?: Logger },
  ) {
    this.clock = deps.clock;
    this.log = deps.log ?? SILENT_LOGGER;
    this.#random = deps.random;
    this.#delayMsMin = options.delayMsMin ?? 0.2;
    this.#delayMsMax = Math.max(this.#delayMsMin, options.delayMsMax ?? 2);
    this.tearRate = options.tearRate ?? 0;
  }

  /** The network of a host. The name is also its address. After a crash, this returns a new network. */
  host(name: string): RpcNetwork {
    const known = this.#hosts.get(name);
    if (known !== undefined) return known;
    const host = new SimHost(name, this);
    this.#hosts.set(name, host);
    if (this.#off.delete(name)) this.#checkAll();
    return host;
  }

  /** Blocks messages from one host to another until {@link heal}. The other direction stays open. */
  block(from: string, to: string): void {
    this.#blocked.add(wayKey(from, to));
    this.#checkAll();
  }

  /** Blocks all messages between two groups of hosts until {@link heal}. */
  partition(side: readonly string[], otherSide: readonly string[]): void {
    for (const a of side) {
      for (const b of otherSide) {
        this.#blocked.add(wayKey(a, b));
        this.#blocked.add(wayKey(b, a));
      }
    }
    this.#checkAll();
  }

  /** Delays all messages from and to a host until {@link heal}. */
  slowDown(host: string, moreMs: number): void {
    this.#slow.set(host, moreMs);
  }

  /** Removes all blocks and delays. Waiting messages arrive. */
  heal(): void {
    this.#blocked.clear();
    this.#slow.clear();
    this.#checkAll();
  }

  /** Breaks all connections between two hosts. */
  tear(a: string, b: string): void {
    for (const connection of this.#connections) {
      const { client, server } = connection.hosts;
      if ((client === a && server === b) || (client === b && server === a)) {
        connection.lose('client', 'connection reset by peer');
      }
    }
  }

  /** Crashes a host. Its listeners disappear, and its calls fail. */
  crash(name: string, crash: Crash): void {
    const reason = `the host ${name} has crashed`;
    this.#hosts.get(name)?.shutDown();
    this.#hosts.delete(name);
    if (crash === 'machine') this.#off.add(name);
    for (const connection of this.#connections) {
      for (const end of ['client', 'server'] as const) {
        if (connection.hosts[end] !== name) continue;
        if (crash === 'process') connection.lose(end, reason);
        else connection.fallSilent(end, reason);
      }
    }
  }

  /** Only for hosts. */
  hostAt(name: string): SimHost | undefined {
    return this.#hosts.get(name);
  }

  /** Only for hosts. */
  connect(hosts: Readonly<Record<End, string>>): SimConnection {
    const connection = new SimConnection(hosts, this, this.clock, (gone) => this.#connections.delete(gone));
    this.#connections.add(connection);
    return connection;
  }

  delayMs(from: string, to: string): number {
    if (from === to) return LOCAL_DELAY_MS;
    const moreMs = Math.max(this.#slow.get(from) ?? 0, this.#slow.get(to) ?? 0);
    return this.#delayMsMin + this.#random.float() * (this.#delayMsMax + moreMs - this.#delayMsMin);
  }

  isTorn(from: string, to: string): boolean {
    return from !== to && this.tearRate > 0 && this.#random.float() < this.tearRate;
  }

  isBlocked(from: string, to: string): boolean {
    return this.#off.has(from) || this.#off.has(to) || this.#blocked.has(wayKey(from, to));
  }

  #checkAll(): void {
    for (const connection of this.#connections) connection.check();
  }
}

function wayKey(from: string, to: string): string {
  return `${from} ${to}`;
}

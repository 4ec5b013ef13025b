import { NEVER, randomInt, sleep } from '../../../src/base/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { SimGossipNetwork } from '../../../src/sim/gossip-network.js';
import { SimPackets } from '../../../src/sim/packets.js';
import { SimProcessors } from '../../../src/sim/processors.js';
import type { SeededRandom } from '../../../src/sim/random.js';
import { tracingLogger } from '../harness/seed-run.test-helper.js';
import type { EngineContainer } from './engine.js';
import { Host } from './host.js';
import { TunnelSockets } from './tunnel-sockets.js';

/** How often a rule is checked while the world has time to meet it. */
const POLL_PERIOD_MS = 1_000;

/** A cluster whose nodes have networks. */
export class World {
  readonly cluster: SimCluster;
  readonly random: SeededRandom;
  /** The hosts in service. */
  readonly hosts: Host[] = [];
  /** Hosts that count as down or were removed, but still take packets. */
  lost: readonly Host[] = [];
  readonly packets = new SimPackets((from, to) =>
    this.cluster.network.isBlocked(from, to)
      ? undefined
      : [...this.hosts, ...this.lost].find(({ kernel }) => kernel.host === to)?.kernel,
  );
  /** Called when something has changed that a request could notice. */
  onChanged: (() => void) | undefined;
  /** Those of the network processes. */
  readonly processors: SimProcessors;
  readonly gossip: SimGossipNetwork;
  readonly sockets: TunnelSockets;
  readonly #failures: unknown[] = [];

  constructor(
    seed: number,
    private readonly isTraced: boolean,
  ) {
    this.cluster = new SimCluster({ seed });
    this.random = this.cluster.random.fork();
    this.processors = new SimProcessors(this.cluster.clock);
    this.processors.count = 2;
    this.gossip = new SimGossipNetwork(this.cluster.network);
    this.sockets = new TunnelSockets(this.packets, this.gossip);
  }

  get nowMs(): number {
    return this.cluster.clock.monotonicMs();
  }

  /** The containers whose processes run. */
  get running(): readonly EngineContainer[] {
    return this.hosts.flatMap(({ engine }) => [...engine.containers.values()].filter((one) => one.sandbox?.isRunning));
  }

  async addHost(role: 'manager' | 'worker'): Promise<void> {
    const { cluster } = this;
    const machine = cluster.addHost();
    if (this.hosts.length > 0)
      machine.joinOptions = { joinAddr: cluster.manager.addr, joinToken: cluster.joinToken(role) };
    const note = this.isTraced ? (line: string) => void cluster.trace.lines.push(line) : undefined;
    const host = new Host(machine, cluster, {
      clock: cluster.clock,
      random: this.random.fork(),
      log: tracingLogger(note, cluster.clock, { host: machine.name }),
      processors: this.processors,
      gossip: this.gossip,
      sockets: this.sockets,
      onChanged: () => this.onChanged?.(),
      onFailure: (error) => this.fail(error),
    });
    this.hosts.push(host);
    host.startSwarmd();
    await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
  }

  lose(host: Host): void {
    this.hosts.splice(this.hosts.indexOf(host), 1);
    this.lost = [...this.lost, host];
  }

  regain(host: Host): void {
    this.forget(host);
    this.hosts.push(host);
  }

  forget(host: Host): void {
    this.lost = this.lost.filter((other) => other !== host);
  }

  /** Has the current or the next step throw. */
  fail(error: unknown): void {
    if (this.#failures.push(error) === 1) this.cluster.trace.note('a rule is broken');
  }

  async step(ms: number): Promise<void> {
    await this.cluster.step(ms);
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  /** Advances the time until `faults` finds none. Throws the first one if there still are some at `endMs`. */
  async meet(rule: string, endMs: number, faults: () => readonly string[] | Promise<readonly string[]>): Promise<void> {
    for (;;) {
      const [fault] = await this.cluster.wait(Promise.resolve(faults()));
      if (fault === undefined) return this.cluster.trace.note(`met: ${rule}`);
      if (this.nowMs >= endMs) throw new Error(`${rule}: ${fault}`);
      await this.step(POLL_PERIOD_MS);
    }
  }

  /** Waits for a random time without advancing it. Short times are more likely. */
  pause(maxMs: number): Promise<void> {
    return sleep(this.cluster.clock, 1 + this.random.float() ** 3 * maxMs, NEVER);
  }

  chance(probability: number): boolean {
    return this.random.float() < probability;
  }

  pick<T>(choices: readonly T[]): T | undefined {
    return choices.length === 0 ? undefined : choices[randomInt(this.random, choices.length)];
  }
}

import { gossip as wire } from '../api/index.js';
import { WakeUp, backOffMs, sleep, type Clock, type Random } from '../base/index.js';
import type { Background } from './background.js';
import type { Budget } from './budget.js';
import type { Exchanges } from './exchanges.js';
import { memberAddress, pick, type Members } from './members.js';
import type { Prober } from './prober.js';
import type { Rest } from './rest.js';
import type { LostAddress } from './snapshot.js';
import type { Tables } from './tables.js';
import type { PeerAddress } from './transport.js';

/** Period between pings to missing managers and dead members. Unlike a connection, a ping never hangs. */
const PING_PERIOD_MS = 1_000;
/** So many of the latest dead members are pinged in each period, and as many random ones and managers. */
const PINGED_AT_ONCE = 4;
/** Pause between connections to managers and dead members, normally and while no manager has answered. */
const CONNECT_CALM_MS = 60_000;
const CONNECT_BACK_OFF = { factorMs: 1_000, maxMs: 10_000 };
const SEEDS_AT_ONCE = 3;
/** Maximum number of connections in one period. */
const MEETINGS_MAX = 8;
/** How long a new run waits for a manager's answer, or for a ping to the run before, until it counts as alone. */
const SEARCH_MS = 2_000;
/** How long to search for a dead member. Source: libnetwork. */
const LOST_KEPT_MS = 24 * 3_600_000;
/** Time for a missing member to answer a ping, and then for the members behind it to send their entries. */
const ANSWER_MS = 350;
const REUNION_MS = 1_500;

export interface SeekerDeps {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly rest: Rest;
  readonly random: Random;
  readonly members: Members;
  readonly tables: Tables;
  readonly prober: Prober;
  readonly exchanges: Exchanges;
  readonly background: Background;
  /** Called when {@link Seeker.hasSearched} may have changed. */
  readonly onProgress: () => void;
}

/** Finds the other members through the managers, and dead members at their last address. */
export class Seeker {
  readonly #wakeUp = new WakeUp();
  /** Hosts of the managers. */
  #seeds: readonly string[] = [];
  /** By host, the latest last. */
  readonly #lost = new Map<string, { readonly address: PeerAddress; readonly untilMs: number }>();
  /** The member that answered at a seed; undefined after a failure. Behind NAT or a relay, its address is another. */
  readonly #answers = new Map<string, string | undefined>();
  /** Pings of this period by sequence number, and the hosts to which it has connected. */
  readonly #pinged = new Map<number, PeerAddress>();
  readonly #met = new Set<string>();
  #hasMet = false;
  #searchEndMs = Infinity;
  #connectedMs = -Infinity;
  #returnMs = -Infinity;
  #tries = 0;

  constructor(
    private readonly self: PeerAddress & { readonly isRestart: boolean },
    private readonly deps: SeekerDeps,
  ) {}

  /** Whether this node has learned who the other members are, or has tried in vain. */
  get hasSearched(): boolean {
    if (this.#hasMet || this.deps.clock.monotonicMs() >= this.#searchEndMs) return true;
    return !this.self.isRestart && this.#seeds.every((host) => this.#answers.has(host));
  }

  setSeeds(hosts: readonly string[]): void {
    const seeds = hosts.filter((host) => host !== this.self.host);
    if (seeds.some((host) => !this.#seeds.includes(host))) this.#searchEndMs = Infinity;
    this.#seeds = seeds;
    this.hurry();
  }

  /** Searches at once, because other members may be reachable now. */
  hurry(): void {
    this.#connectedMs = -Infinity;
    this.deps.rest.interrupt();
    this.#wakeUp.notify();
  }

  /** Adds the address of a dead member to the search. */
  lose({ host, port }: PeerAddress, leftMs = LOST_KEPT_MS): void {
    this.#lost.set(host, { address: { host, port }, untilMs: this.deps.clock.monotonicMs() + leftMs });
  }

  /** Ends the search at an address. Returns whether there was one. */
  giveUp({ host }: PeerAddress): boolean {
    if (this.#lost.has(host)) this.noteReturn();
    return this.#lost.delete(host);
  }

  /** Call it when a member that was dead or silent answers. */
  noteReturn(): void {
    this.#returnMs = this.deps.clock.monotonicMs();
  }

  /** Pings the dead members now. If one of them or a silent one is back, waits for its entries. */
  async catchUp(hasSilent: boolean, signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    if (this.#lost.size > 0 || hasSilent) {
      this.#ping(this.lost().slice(-PINGED_AT_ONCE));
      await sleep(clock, ANSWER_MS, signal);
    }
    const leftMs = this.#returnMs + REUNION_MS - clock.monotonicMs();
    if (leftMs > 0) await sleep(clock, leftMs, signal);
  }

  lost(): readonly LostAddress[] {
    const nowMs = this.deps.clock.monotonicMs();
    return [...this.#lost.values()].map(({ address, untilMs }) => ({ ...address, leftMs: untilMs - nowMs }));
  }

  onAck(sequence: number): void {
    const address = this.#pinged.get(sequence);
    if (address === undefined) return;
    if (this.#lost.has(address.host)) this.noteReturn();
    this.meet(address);
  }

  /** Exchanges whole states with whatever member has this address. */
  meet(address: PeerAddress): void {
    const { budget, rest, members, tables, exchanges, background, onProgress } = this.deps;
    if (this.#met.has(address.host) || this.#met.size >= MEETINGS_MAX / budget.slowdown || !budget.hasReserve) return;
    this.#met.add(address.host);
    rest.interrupt();
    background.start(async (signal) => {
      const name = await exchanges.exchangeState(address, true, signal);
      if (this.#seeds.includes(address.host)) this.#answers.set(address.host, name);
      if (name !== undefined && name !== members.me.name) {
        this.#hasMet = true;
        tables.attachments.announce(wire.EventType.JOIN);
      }
      onProgress();
    });
  }

  async run(signal: AbortSignal): Promise<never> {
    const { clock, budget, rest } = this.deps;
    for (;;) {
      const dueMs = clock.monotonicMs() + budget.slowdown * PING_PERIOD_MS;
      const isSearching = this.#pinged.size > 0 || !this.hasSearched;
      if (isSearching || !(await rest.wait(signal))) await this.#wakeUp.waitUntil(clock, dueMs, signal);
      const nowMs = clock.monotonicMs();
      this.#searchEndMs = Math.min(this.#searchEndMs, nowMs + SEARCH_MS);
      for (const [host, { untilMs }] of this.#lost) if (untilMs <= nowMs) this.#lost.delete(host);
      this.#pinged.clear();
      this.#met.clear();
      this.#seek(nowMs);
      this.deps.onProgress();
    }
  }

  #ping(addresses: readonly PeerAddress[]): void {
    for (const address of addresses) this.#pinged.set(this.deps.prober.pingAnyone(address), address);
  }

  #seek(nowMs: number): void {
    const { members, random } = this.deps;
    const hosts = new Set(members.others().map((member) => memberAddress(member).host));
    const seeds = this.#seeds.filter((host) => this.#answers.get(host) !== members.me.name);
    const unlisted = seeds
      .filter((host) => !this.#hasMet || !hosts.has(host))
      .map((host) => ({ host, port: this.self.port }));
    const missing = unlisted.filter(({ host }) => members.other(this.#answers.get(host) ?? '') === undefined);
    const lost = this.lost();
    const earlier = pick(lost.slice(0, -PINGED_AT_ONCE), PINGED_AT_ONCE, random);
    this.#ping([...pick(missing, PINGED_AT_ONCE, random), ...lost.slice(-PINGED_AT_ONCE), ...earlier]);
    // A manager's relay takes only connections.
    const isCalm = seeds.length === 0 || missing.length < seeds.length;
    if (isCalm) this.#tries = 0;
    if (nowMs < this.#connectedMs + (isCalm ? CONNECT_CALM_MS : backOffMs(this.#tries, CONNECT_BACK_OFF))) return;
    this.#connectedMs = nowMs;
    this.#tries++;
    for (const address of [...pick(unlisted, SEEDS_AT_ONCE, random), ...pick(lost, 1, random)]) this.meet(address);
  }
}

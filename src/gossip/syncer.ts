import type { gossip as wire } from '../api/index.js';
import { backOffMs, delayOnGrid, sleep, WakeUp, type Clock, type Random } from '../base/index.js';
import type { Background } from './background.js';
import type { Budget } from './budget.js';
import type { Exchanges } from './exchanges.js';
import { hasAdditions, memberAddress, pick, type GossipMember, type Members } from './members.js';
import { PAYLOAD_BYTES_MAX } from './table-messages.js';
import type { Tables } from './tables.js';
import type { Teller } from './teller.js';

/** Wait for a member's entries before it is asked again. */
const ASK_BACK_OFF = { factorMs: 500, maxMs: 30_000 };
/** Requests without an answer after which a network counts as synced without that member. */
const TRIES_AWAITED = 2;
/** Maximum number of open requests. One that is overdue does not count, so it holds up no other. */
const ASKED_AT_ONCE = 16;
/** So many of the open requests include the entries of third nodes. More would only repeat them. */
const WHOLE_AT_ONCE = 3;
/** A node that joins a network sends its entries unasked. The others wait this long for them. */
const JOINER_MS = 250;
const EARLY_MAX = 1_024;
/** Average period between exchanges of whole states with another member. Source: memberlist. */
const STATE_PERIOD_MS = 30_000;
/** After updates may have been lost, the periods before the next of those exchanges. */
const REPAIR_PERIODS_MS = [500, 2_000, 8_000];
/** About so many members exchange everything with one that was away. The others learn the rest from them. */
const PAIRS = 8;

interface Request {
  readonly tries: number;
  readonly askedMs: number;
  readonly dueMs: number;
}

export interface SyncerDeps {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly random: Random;
  readonly members: Members;
  readonly tables: Tables;
  readonly teller: Teller;
  readonly exchanges: Exchanges;
  readonly background: Background;
  readonly isSilent: (node: string) => boolean;
  readonly hasSearched: () => boolean;
  readonly onSynced: (networkId: string) => void;
}

/** Exchanges entries with each participant of this node's networks: once, and again when updates may have been lost. */
export class Syncer {
  /** Notify it when members or participants may have changed. */
  readonly wakeUp = new WakeUp();
  readonly #synced: Set<string>;
  /** By node, the networks whose entries it has sent. */
  readonly #received = new Map<string, Set<string>>();
  /** Nodes with which whole states must be exchanged first. */
  readonly #stale = new Set<string>();
  /** The networks that nodes have asked for before they were known here. A stock engine waits 30 s for the answer. */
  readonly #early = new Map<string, readonly string[]>();
  readonly #requests = new Map<string, Request>();
  /** Exchanges with random members since updates may have been lost. */
  #repairs = Infinity;
  readonly #repairWakeUp = new WakeUp();

  constructor(
    synced: readonly string[],
    private readonly deps: SyncerDeps,
  ) {
    this.#synced = new Set(synced);
  }

  /** Networks whose first exchanges are over. */
  get synced(): ReadonlySet<string> {
    return this.#synced;
  }

  /** Exchanges everything with a node again, at once. */
  refresh(node: string): void {
    if (this.deps.members.other(node) === undefined) return;
    this.#stale.add(node);
    this.#requests.delete(node);
    this.wakeUp.notify();
  }

  /** Call it when updates to or from a node may have been lost. */
  onGap(node: string): void {
    if (this.#isPaired()) this.refresh(node);
    else this.repair();
  }

  /** Call it when any updates may have been lost. Random members make up for them, once this node is calm. */
  repair(): void {
    this.#repairs = 0;
    this.#repairWakeUp.notify();
  }

  /** Exchanges the entries of one network with a node again. */
  repeat(node: string, networkId: string): void {
    if (!this.deps.budget.isCalm && !this.#isPaired()) return this.repair();
    this.#received.get(node)?.delete(networkId);
    this.wakeUp.notify();
  }

  forgetNetwork(networkId: string): void {
    this.#synced.delete(networkId);
    for (const networks of this.#received.values()) networks.delete(networkId);
  }

  forgetNode(node: string): void {
    this.#received.delete(node);
    this.#stale.delete(node);
    this.#requests.delete(node);
    this.wakeUp.notify();
  }

  /** Notes that a node's entries have arrived, and sends this node's if it asks for them. */
  onBulk({ nodeName, networks, unsolicited, partial }: wire.BulkSync, isDatagram: boolean): void {
    const { members, tables } = this.deps;
    const member = members.other(nodeName);
    if (member === undefined) {
      if (unsolicited && this.#early.size < EARLY_MAX) this.#early.set(nodeName, networks);
      return;
    }
    // The entries of a node that is not known to take part were dropped.
    const taken = networks.filter(
      (id) => tables.attachments.takesPart(id) && tables.attachments.takesPart(id, nodeName),
    );
    this.#received.set(nodeName, new Set([...(this.#received.get(nodeName) ?? []), ...taken]));
    if (taken.length > 0 && !this.#stale.has(nodeName)) this.#requests.delete(nodeName);
    if (unsolicited)
      this.#sendEntries(member, tables.bulk(networks, false, partial ? nodeName : undefined), isDatagram);
    this.wakeUp.notify();
  }

  onJoined(member: GossipMember): void {
    const networks = this.#early.get(member.name);
    this.#early.delete(member.name);
    if (networks !== undefined) this.#sendEntries(member, this.deps.tables.bulk(networks, false), false);
  }

  /** Sends updates on a connection. If that fails or the budget is spent, a later exchange makes up for them. */
  deliver(member: GossipMember, payload: Uint8Array): void {
    const { budget, members, exchanges, background } = this.deps;
    const makeUp = (): void => {
      if (members.other(member.name) !== undefined) this.#stale.add(member.name);
      this.wakeUp.notify();
    };
    if (!budget.hasCapacity) return makeUp();
    background.start(async (signal) => (await exchanges.send(member, payload, signal)) || makeUp());
  }

  async run(signal: AbortSignal): Promise<never> {
    const { clock } = this.deps;
    for (;;) await this.wakeUp.waitUntil(clock, this.#step(clock.monotonicMs()), signal);
  }

  /** Exchanges everything with random members from time to time, which makes up for losses that nobody noticed. */
  async runAtRandom(signal: AbortSignal): Promise<never> {
    const { clock, budget, random } = this.deps;
    for (;;) {
      const sinceMs = clock.monotonicMs();
      const share = 0.5 + random.float();
      const routineMs = delayOnGrid(clock, share * STATE_PERIOD_MS);
      const dueMs = (): number => {
        const repairMs = budget.isCalm ? REPAIR_PERIODS_MS[this.#repairs] : undefined;
        return sinceMs + (repairMs === undefined ? routineMs : share * repairMs);
      };
      while (clock.monotonicMs() < dueMs()) {
        // Nothing tells when the node is calm again.
        const wakeAtMs = budget.isCalm ? dueMs() : clock.monotonicMs() + budget.tickMs;
        await this.#repairWakeUp.waitUntil(clock, wakeAtMs, signal);
      }
      if (budget.isCalm) this.#repairs++;
      await this.#exchangeAtRandom(signal);
    }
  }

  async #exchangeAtRandom(signal: AbortSignal): Promise<void> {
    const { clock, budget, random, members, tables, exchanges, isSilent } = this.deps;
    const answering = (): readonly GossipMember[] => members.others().filter(({ name }) => !isSilent(name));
    for (const member of pick(answering(), 1, random))
      await exchanges.exchangeState(memberAddress(member), false, signal);
    const left = new Set(tables.attachments.networks());
    for (const id of left) {
      if (!budget.hasCapacity) await sleep(clock, budget.tickMs, signal);
      const participants = answering().filter(({ name }) => tables.attachments.takesPart(id, name));
      for (const member of pick(participants, 1, random)) {
        // One connection serves all networks that the two share.
        const shared = tables.attachments
          .networks()
          .filter((other) => tables.attachments.takesPart(other, member.name) && left.delete(other));
        await exchanges.send(member, tables.bulk(shared, true), signal);
      }
    }
  }

  /** If every member turned to one that was late, it would be late again. */
  #isPaired(): boolean {
    const { budget, random, members } = this.deps;
    return random.float() * budget.slowdown * (members.size - 1) < PAIRS;
  }

  /** Sends a request or its answer. If either gets lost, the member that lacks entries asks again, on a connection. */
  #sendEntries(member: GossipMember, bulk: Uint8Array, mayBeDatagram: boolean): void {
    const { teller, exchanges, background } = this.deps;
    if (mayBeDatagram && bulk.length <= PAYLOAD_BYTES_MAX) teller.sendPayload([member], bulk);
    else background.start((signal) => exchanges.send(member, bulk, signal));
  }

  /** Starts the requests that are due. Returns when to look again. */
  #step(nowMs: number): number | undefined {
    const { budget, members, tables, isSilent } = this.deps;
    const { slowdown } = budget;
    const joined = tables.attachments.networks();
    const awaited = new Set<string>();
    const overdueMs = nowMs - slowdown * ASK_BACK_OFF.factorMs;
    let open = [...this.#requests.values()].filter(({ askedMs }) => askedMs > overdueMs).length;
    for (const member of members.ring()) {
      const { name } = member;
      const missing = this.#missing(name, joined);
      if (isSilent(name) || (missing.length === 0 && !this.#stale.has(name))) {
        this.#requests.delete(name);
        continue;
      }
      // A stock engine stalls for 30 s if our request crosses its own, so it gets time to ask first.
      const isUrgent = this.#stale.has(name) || (hasAdditions(member) && missing.some((id) => !this.#synced.has(id)));
      let request = this.#requests.get(name) ?? { tries: 0, askedMs: -Infinity, dueMs: nowMs + JOINER_MS };
      const isDue = nowMs >= request.dueMs || (isUrgent && request.tries === 0);
      if (isDue && open < ASKED_AT_ONCE / slowdown && budget.hasCapacity) {
        // A member that did not answer may not know this one.
        if (request.tries > 0 && this.#isPaired()) this.#stale.add(name);
        const tries = request.tries + 1;
        request = { tries, askedMs: nowMs, dueMs: nowMs + slowdown * backOffMs(tries, ASK_BACK_OFF) };
        const isWhole = ++open <= WHOLE_AT_ONCE / slowdown;
        this.deps.background.start((signal) => this.#ask(member, isWhole, tries === 1, signal));
      }
      this.#requests.set(name, request);
      if (request.tries <= TRIES_AWAITED) for (const id of missing) awaited.add(id);
    }
    for (const id of joined) {
      if (this.#synced.has(id) || awaited.has(id) || !this.deps.hasSearched()) continue;
      this.#synced.add(id);
      this.deps.onSynced(id);
    }
    const times = [...this.#requests.values()].map(({ dueMs }) => (dueMs > nowMs ? dueMs : nowMs + budget.tickMs));
    return times.length === 0 ? undefined : Math.min(...times);
  }

  #missing(node: string, joined: readonly string[]): readonly string[] {
    return joined.filter(
      (id) => this.deps.tables.attachments.takesPart(id, node) && this.#received.get(node)?.has(id) !== true,
    );
  }

  async #ask(member: GossipMember, isWhole: boolean, isFirst: boolean, signal: AbortSignal): Promise<void> {
    const { exchanges, tables } = this.deps;
    const { name } = member;
    this.deps.teller.introduce(memberAddress(member));
    const mayBeDatagram = isFirst && !isWhole && !this.#stale.has(name) && hasAdditions(member);
    if (this.#stale.has(name)) {
      if ((await exchanges.exchangeState(memberAddress(member), false, signal)) !== name) return;
      this.#stale.delete(name);
      this.#received.delete(name);
      this.wakeUp.notify();
    }
    const networks = this.#missing(name, tables.attachments.networks());
    if (networks.length > 0)
      this.#sendEntries(member, tables.bulk(networks, true, isWhole ? undefined : name), mayBeDatagram);
  }
}

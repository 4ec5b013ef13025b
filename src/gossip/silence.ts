import { gossip as wire } from '../api/index.js';
import { sleep, type Clock } from '../base/index.js';
import type { Background } from './background.js';
import type { Budget } from './budget.js';
import type { Exchanges } from './exchanges.js';
import { KeepAlives } from './keep-alives.js';
import { hasAdditions, memberAddress, type GossipMember, type Members } from './members.js';
import type { Prober } from './prober.js';
import type { Rest } from './rest.js';
import { enveloped } from './table-messages.js';
import type { Teller } from './teller.js';
import type { KeepAliveEnd } from './transport.js';

/**
 * Ticks without an answer after which updates may have been lost. Waits are counted in ticks, so a stall of this node is
 * one tick, and they get longer when it slows down.
 */
const GAP_TICKS = 2;
/** Ticks without an answer after which a neighbour asks all members to check, and asks once more. */
const DOUBT_TICKS = 3;
const DOUBT_AGAIN_TICKS = 4;
/** Ticks without an answer before a connection is tried, in case only datagrams get lost. */
const CONTACT_TICKS = 4;
const SILENT_TICKS = 6;
/**
 * An unanswered keep-alive may be one lost packet, so a ping follows it. The others are asked to check if the answer
 * takes this much longer than the member's last one.
 */
const KEEP_ALIVE_PING_MS = 50;
/** Ticks between the pings to neighbours that answer. */
const IDLE_PING_TICKS = 2;
/** The ticks until the next ping and the next connection: a multiple of the ticks so far, up to a maximum. */
const PING_BACK_OFF = { factor: 1 / 8, max: 4 };
const CONTACT_BACK_OFF = { factor: 4, max: 240 };
/** Maximum number of silent members that are pinged in one tick. */
const SILENT_PINGS_MAX = 8;
/** Members with our additions that watch each member. */
const WATCHERS = 2;
/** Maximum number of answering neighbours. It matters only among many members that watch nobody themselves. */
const NEIGHBOURS_MAX = 8;
/** Maximum number of names in one datagram. */
const DOUBTS_MAX = 64;

/** A member that has not answered its ping yet. */
interface Watch {
  readonly name: string;
  /** Numbers of the first ping and of all its repeats. A late answer counts. */
  readonly firstSequence: number;
  readonly sequence: number;
  readonly sinceMs: number;
  /** Ticks without an answer, and their number at which the next ping and the next connection are due. */
  ticks: number;
  pingTicks: number;
  contactTicks: number;
  /** Whether a ping of the member has arrived in this tick. */
  isHeard: boolean;
}

export interface SilenceDeps {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly rest: Rest;
  readonly members: Members;
  readonly prober: Prober;
  readonly teller: Teller;
  readonly exchanges: Exchanges;
  readonly background: Background;
  /** Called when a member falls silent, and when that ends. */
  readonly onChanged: (name: string) => void;
  /** Called when a member answers after a gap in which updates may have been lost. */
  readonly onBack: (name: string) => void;
}

/**
 * Finds members that do not answer, long before memberlist declares them dead. Each member pings its neighbours in the
 * ring of names, and asks all others to check one that stops answering. Each member judges only by its own pings.
 * During a rest, keep-alives take the place of the pings to the neighbours.
 */
export class Silence {
  readonly #watches = new Map<string, Watch>();
  readonly #silent: Set<string>;
  /** The tick in which each member has last answered, and how long that took. */
  readonly #answered = new Map<string, { readonly tick: number; readonly afterMs: number }>();
  readonly #keepAlives: KeepAlives;
  #ticks = 0;
  /** The latest member whose keep-alive went unanswered, until it answers a ping. */
  #unanswered: string | undefined;

  constructor(
    silent: readonly string[],
    private readonly deps: SilenceDeps,
  ) {
    this.#silent = new Set(silent);
    this.#keepAlives = new KeepAlives({ ...deps, onEnded: (name, end) => this.#onKeepAliveEnded(name, end) });
  }

  get silent(): ReadonlySet<string> {
    return this.#silent;
  }

  /** Whether a member has answered the latest of the pings that neighbours get. */
  hasJustAnswered(name: string): boolean {
    if (this.deps.rest.isResting) return false;
    return !this.#watches.has(name) && this.#ticks - (this.#answered.get(name)?.tick ?? -Infinity) < IDLE_PING_TICKS;
  }

  /** If all members answer, leaves the neighbours to the kernel. Returns whether it watches them now. */
  handOver(): boolean {
    const ring = this.deps.members.ring();
    const isAllWell =
      this.#watches.size === 0 && this.#silent.size === 0 && ring.every(({ state }) => state === 'alive');
    return isAllWell && this.#keepAlives.cover(ring.slice(0, WATCHERS));
  }

  /** Pings a member until it answers. Answers to earlier pings no longer count. */
  checkAnew(member: GossipMember): void {
    this.#watch(member, this.#watches.get(member.name)?.ticks ?? 0);
  }

  /** Pings a member until it answers. `ticks` is the time for which it has not answered another member. */
  check(name: string, ticks = 0): void {
    const member = this.deps.members.other(name);
    const watch = this.#watches.get(name);
    if (member === undefined || !this.deps.budget.hasReserve) return;
    if (watch === undefined) this.#watch(member, ticks);
    else watch.ticks = Math.max(watch.ticks, ticks);
  }

  /** Pings silent members now, those first that have waited longest. */
  hurry(): void {
    for (const watch of this.#mostOverdue()) this.#insist(watch);
  }

  onDoubt({ nodeNames }: wire.Doubt): void {
    const ticks = this.#doubtedTicks();
    for (const name of nodeNames) this.check(name, ticks);
  }

  /** A member that sends pings is there. If it owes an answer, it is late; if it is silent, it may answer now. */
  onPing(name: string): void {
    const { clock, budget } = this.deps;
    const watch = this.#watches.get(name);
    if (watch === undefined) return;
    budget.onHeard(name, clock.monotonicMs() - watch.sinceMs);
    if (watch.isHeard || !this.#silent.has(name)) return;
    watch.isHeard = true;
    this.#insist(watch);
  }

  onAck(sequence: number): void {
    const { clock, budget, members, onChanged, onBack } = this.deps;
    const watch = [...this.#watches.values()].find(
      (one) => one.firstSequence === sequence || one.sequence === sequence,
    );
    if (watch === undefined) return;
    const { name } = watch;
    const afterMs = clock.monotonicMs() - watch.sinceMs;
    budget.onHeard(name, afterMs);
    this.#watches.delete(name);
    this.#answered.set(name, { tick: this.#ticks, afterMs });
    if (name === this.#unanswered) this.#unanswered = undefined;
    members.prove(name);
    if (this.#silent.delete(name)) onChanged(name);
    // A member that was only busy answers the first ping too. It has lost nothing, and needs no more work.
    if (watch.ticks >= (sequence === watch.firstSequence ? SILENT_TICKS : GAP_TICKS)) onBack(name);
  }

  forget(name: string): void {
    this.#watches.delete(name);
    this.#answered.delete(name);
    if (name === this.#unanswered) this.#unanswered = undefined;
    this.#silent.delete(name);
  }

  tick(): void {
    const { budget, members, onChanged } = this.deps;
    const ring = members.ring();
    const neighbours = this.#neighbours(ring);
    // Behind a neighbour that does not answer, more may have failed.
    const isDue = ++this.#ticks % IDLE_PING_TICKS === 0 || (this.#watches.size > 0 && budget.isCalm);
    // Those failed as long ago as the neighbour did, which the kernel has reported later than a ping would have.
    const isReported = this.#unanswered !== undefined && !this.#silent.has(this.#unanswered);
    const firstTicks = isReported ? DOUBT_TICKS - 1 : 0;
    const doubted: string[] = [];
    for (const { name, state } of ring) {
      const watch = this.#watches.get(name);
      if (watch === undefined) {
        const isInDoubt = this.#silent.has(name) || (state === 'suspect' && budget.isCalm);
        if (isInDoubt || (isDue && neighbours.has(name))) this.check(name, firstTicks);
      } else if (this.#silent.has(name)) [watch.ticks, watch.isHeard] = [watch.ticks + 1, false];
      // A tick without a ping does not count against the member.
      else if (budget.hasReserve) {
        const ticks = ++watch.ticks;
        this.#insist(watch);
        if (neighbours.has(name) && (ticks === DOUBT_TICKS || ticks === DOUBT_AGAIN_TICKS)) doubted.push(name);
        if (ticks < SILENT_TICKS) continue;
        this.#silent.add(name);
        onChanged(name);
      }
    }
    for (const watch of this.#mostOverdue()) if (watch.ticks >= watch.pingTicks) this.#insist(watch);
    while (doubted.length > 0) this.#doubt(doubted.splice(0, DOUBTS_MAX), ring);
  }

  #onKeepAliveEnded(name: string, end: KeepAliveEnd): void {
    const { clock, rest, members, background } = this.deps;
    const ticks = this.#doubtedTicks();
    rest.interrupt();
    // A process that has closed its connections may be restarting. The usual pings give it time.
    if (end === 'closed') return;
    this.check(name, ticks);
    if (!this.#watches.has(name) || this.#silent.has(name)) return;
    this.#unanswered = name;
    background.start(async (signal) => {
      await sleep(clock, (this.#answered.get(name)?.afterMs ?? 0) + KEEP_ALIVE_PING_MS, signal);
      if (this.#watches.has(name)) this.#doubt([name], members.ring());
    });
  }

  /** The ticks that count against a doubted member. One less if ticks are running, because the next may come at once. */
  #doubtedTicks(): number {
    return this.deps.rest.isResting ? DOUBT_TICKS : DOUBT_TICKS - 1;
  }

  #mostOverdue(): readonly Watch[] {
    return [...this.#watches.values()]
      .filter(({ name }) => this.#silent.has(name) && this.deps.members.other(name) !== undefined)
      .sort((a, b) => a.pingTicks - a.ticks - (b.pingTicks - b.ticks))
      .slice(0, SILENT_PINGS_MAX);
  }

  #doubt(nodeNames: string[], ring: readonly GossipMember[]): void {
    const { budget, teller } = this.deps;
    const doubt = enveloped(wire.MessageType.DOUBT, wire.DoubtSchema, { nodeNames });
    const asked = ring.filter((member) => hasAdditions(member) && !this.#silent.has(member.name));
    teller.sendPayload(asked, doubt, () => budget.hasReserve);
  }

  /** The next members in the ring. One that does not answer cannot watch, so this node takes over its neighbours. */
  #neighbours(ring: readonly GossipMember[]): ReadonlySet<string> {
    const neighbours = new Set<string>();
    let watchers = WATCHERS;
    let remaining = NEIGHBOURS_MAX;
    for (const member of ring) {
      if (watchers === 0 || remaining === 0) break;
      neighbours.add(member.name);
      if (!this.#watches.has(member.name)) {
        remaining--;
        if (hasAdditions(member)) watchers--;
      } else if (this.deps.budget.isCalm || this.#silent.has(member.name)) watchers += WATCHERS;
      else watchers--;
    }
    return neighbours;
  }

  #watch(member: GossipMember, ticks: number): void {
    const { clock, rest, prober } = this.deps;
    if (rest.isResting) rest.interrupt();
    const sequences = { firstSequence: prober.newSequence(), sequence: prober.newSequence() };
    const times = { sinceMs: clock.monotonicMs(), ticks, pingTicks: ticks, contactTicks: CONTACT_TICKS };
    this.#watches.set(member.name, { name: member.name, ...sequences, ...times, isHeard: false });
    prober.ping(member, sequences.firstSequence);
  }

  #insist(watch: Watch): void {
    const { budget, members, prober, exchanges, background } = this.deps;
    const { sequence, ticks } = watch;
    const member = members.other(watch.name);
    if (member === undefined) return;
    prober.ping(member, sequence);
    watch.pingTicks = nextTicks(ticks, PING_BACK_OFF);
    if (ticks < watch.contactTicks) return;
    watch.contactTicks = nextTicks(ticks, CONTACT_BACK_OFF);
    background.start(async (signal) => {
      const timeoutMs = SILENT_TICKS * budget.tickMs;
      if (await exchanges.contact(memberAddress(member), member.name, timeoutMs, signal)) this.onAck(sequence);
    });
  }
}

function nextTicks(ticks: number, { factor, max }: typeof PING_BACK_OFF): number {
  return ticks + Math.max(1, Math.min(Math.floor(ticks * factor), max));
}

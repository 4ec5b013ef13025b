import { concatBytes, randomInt, sameBytes, type Random } from '../base/index.js';
import type { Broadcasts } from './broadcasts.js';
import { addressText, encodeMessage, type Accusation, type ListedMember, type MemberFacts } from './messages.js';
import type { PeerAddress } from './transport.js';

/** Period between probes, in milliseconds. Suspicions are measured in it. Source: memberlist. */
export const PROBE_PERIOD_MS = 1_000;
/** Shortest suspicion in probe periods, times the logarithm of the number of members. Source: memberlist. */
const SUSPICION_PERIODS = 4;
/** A suspicion that no other member confirms lasts this many times longer. Source: memberlist. */
const SUSPICION_UNCONFIRMED = 6;
/** Confirmations by other members that give the shortest suspicion. Source: memberlist. */
const CONFIRMATIONS = SUSPICION_PERIODS - 2;
/** How long a dead or departed member stays listed, in milliseconds. Source: memberlist. */
const GONE_KEPT_MS = 30_000;

/**
 * Start of the node meta of members that know our additions to the protocol. A space and the node's id may follow. Stock
 * engines pass it on unread.
 */
const ADDITIONS_META = new TextEncoder().encode('skts1k');

/** States of members; the index is the number on the wire. */
const STATES = ['alive', 'suspect', 'dead', 'left'] as const;

export interface GossipMember extends MemberFacts {
  readonly state: (typeof STATES)[number];
  /** Start of this state, in monotonic time. */
  readonly sinceMs: number;
}

interface Suspicion {
  readonly sinceMs: number;
  readonly shortestMs: number;
  readonly confirmationsNeeded: number;
  /** Members that reported the suspicion, the first one included. */
  readonly accusers: Set<string>;
}

export interface MembersDeps {
  readonly random: Random;
  readonly broadcasts: Broadcasts;
  readonly onJoined: (member: GossipMember) => void;
  readonly onGone: (member: GossipMember) => void;
  /** Called when this member has refuted that it is suspect or dead. */
  readonly onRefuted: () => void;
  readonly monotonicMs: () => number;
}

/**
 * The list of members, by the rules of SWIM as memberlist implements them. A member that does not answer is suspect
 * first. It can refute that with a higher incarnation; otherwise it is declared dead.
 */
export class Members {
  readonly #self: string;
  readonly #deps: MembersDeps;
  readonly #members = new Map<string, GossipMember>();
  readonly #suspicions = new Map<string, Suspicion>();
  /**
   * Members that may be earlier runs. They are not passed on until they answer, because stock engines drop a member
   * when they learn of another name at its address.
   */
  readonly #unproven = new Set<string>();
  /** The other names in the order of {@link ring}. Undefined after a name has come or gone. */
  #ring: readonly string[] | undefined;
  /** Names still to probe in this round, the next one last. */
  #round: string[] = [];

  constructor(self: MemberFacts, resumed: readonly MemberFacts[], deps: MembersDeps) {
    this.#self = self.name;
    this.#deps = deps;
    const nowMs = deps.monotonicMs();
    const me: GossipMember = { ...self, state: 'alive', sinceMs: nowMs };
    this.#members.set(me.name, me);
    this.#tellAlive(me);
    for (const facts of resumed) {
      this.#members.set(facts.name, { ...facts, state: 'alive', sinceMs: nowMs });
      this.#unproven.add(facts.name);
    }
  }

  get me(): GossipMember {
    return this.#members.get(this.#self) as GossipMember;
  }

  /** Known members, this one included. */
  get size(): number {
    return this.#members.size;
  }

  /** Another member, if it is alive or suspect. */
  other(name: string): GossipMember | undefined {
    const member = this.#members.get(name);
    return member !== undefined && name !== this.#self && isThere(member) ? member : undefined;
  }

  /** The other members in the order of their names, starting after this one. */
  ring(): readonly GossipMember[] {
    if (this.#ring === undefined) {
      const names = [...this.#members.keys()].sort();
      const at = names.indexOf(this.#self);
      this.#ring = [...names.slice(at + 1), ...names.slice(0, at)];
    }
    return this.#ring.map((name) => this.#members.get(name) as GossipMember).filter(isThere);
  }

  /** Members with the same address and another name: earlier or later runs on that machine. */
  rivals(member: MemberFacts): readonly GossipMember[] {
    return this.others().filter((other) => other.name !== member.name && sameAddress(other, member));
  }

  /** Call when a member has answered a ping that was sent after its rivals were known. They are earlier runs then. */
  prove(name: string): void {
    const member = this.other(name);
    if (member === undefined) return;
    if (this.#unproven.delete(name)) this.#tellAlive(member);
    for (const { name: node, incarnation } of this.rivals(member)) {
      this.dead({ node, incarnation, from: this.#self }, this.#deps.monotonicMs());
    }
  }

  /** The other members that are alive or suspect. */
  others(): readonly GossipMember[] {
    return [...this.#members.values()].filter((member) => member.name !== this.#self && isThere(member));
  }

  /** Random other members. Includes recently dead ones, so that they can refute their death. */
  some(count: number, nowMs: number): readonly GossipMember[] {
    const others = [...this.#members.values()].filter(
      (member) => member.name !== this.#self && (isThere(member) || nowMs - member.sinceMs < GONE_KEPT_MS),
    );
    return pick(others, count, this.#deps.random);
  }

  /** The next member to probe: each once per round, in random order. */
  next(): GossipMember | undefined {
    for (;;) {
      const name = this.#round.pop();
      if (name === undefined) break;
      const member = this.#members.get(name);
      if (member !== undefined && isThere(member)) return member;
    }
    const others = this.others();
    this.#round = pick(others, others.length, this.#deps.random).map((member) => member.name);
    return this.#members.get(this.#round.pop() ?? '');
  }

  /** All known members, as sent to another member. */
  listed(): readonly ListedMember[] {
    return [...this.#members.values()]
      .filter(({ name }) => !this.#unproven.has(name))
      .map((member) => ({ ...member, state: STATES.indexOf(member.state) }));
  }

  /** Merges the list of another member. Members that are dead there become suspect here, so that they can refute it. */
  merge(listed: readonly ListedMember[], nowMs: number): void {
    for (const member of listed) {
      const accusation = { node: member.name, incarnation: member.incarnation };
      if (member.state === STATES.indexOf('alive')) this.alive(member, nowMs);
      else if (member.state === STATES.indexOf('left')) this.dead({ ...accusation, from: member.name }, nowMs);
      else this.suspect({ ...accusation, from: this.#self }, nowMs);
    }
  }

  /** Handles a message that a member is alive. */
  alive(facts: MemberFacts, nowMs: number): void {
    const known = this.#members.get(facts.name);
    if (facts.name === this.#self) {
      // A message from an earlier run under the same name, or an echo of one of this run.
      if (known !== undefined && facts.incarnation > known.incarnation) this.#refute(known, facts.incarnation);
      return;
    }
    if (addressText(facts.address) === '') return;
    if (sameAddress(facts, this.me)) {
      // An earlier run on this machine.
      this.#tellAlive(this.me);
      this.#tell(facts.name, { kind: 'dead', node: facts.name, incarnation: facts.incarnation, from: this.#self });
      return;
    }
    if (known !== undefined) {
      const hasMoved = !sameBytes(known.address, facts.address) || known.port !== facts.port;
      if (hasMoved && isThere(known)) return;
      if (facts.incarnation <= known.incarnation && !hasMoved) return;
    }
    this.#suspicions.delete(facts.name);
    if (known === undefined) this.#ring = undefined;
    const hasCome = known === undefined || !isThere(known);
    const sinceMs = known?.state === 'alive' ? known.sinceMs : nowMs;
    const member = { ...plain(facts), state: 'alive', sinceMs } as const;
    this.#members.set(member.name, member);
    if (hasCome && this.rivals(member).length > 0) this.#unproven.add(member.name);
    if (!this.#unproven.has(member.name)) this.#tellAlive(member);
    if (hasCome) this.#deps.onJoined(member);
  }

  /** Handles a message that a member does not answer. */
  suspect(accusation: Accusation, nowMs: number): void {
    const { node, incarnation, from } = accusation;
    const member = this.#members.get(node);
    if (member === undefined || incarnation < member.incarnation) return;
    const suspicion = this.#suspicions.get(node);
    if (suspicion !== undefined) {
      if (suspicion.accusers.has(from) || suspicion.accusers.size > suspicion.confirmationsNeeded) return;
      suspicion.accusers.add(from);
      this.#tell(node, { kind: 'suspect', ...accusation });
      return;
    }
    if (member.state !== 'alive') return;
    if (node === this.#self) {
      this.#refute(member, incarnation);
      return;
    }
    this.#tell(node, { kind: 'suspect', ...accusation });
    this.#members.set(node, { ...member, incarnation, state: 'suspect', sinceMs: nowMs });
    const magnitude = Math.max(1, Math.log10(this.#members.size));
    this.#suspicions.set(node, {
      sinceMs: nowMs,
      shortestMs: SUSPICION_PERIODS * magnitude * PROBE_PERIOD_MS,
      confirmationsNeeded: this.#members.size - 2 < CONFIRMATIONS ? 0 : CONFIRMATIONS,
      accusers: new Set([from]),
    });
  }

  /** Handles a message that a member is gone. A member that reports itself has left. */
  dead(accusation: Accusation, nowMs: number): void {
    const { node, incarnation, from } = accusation;
    const member = this.#members.get(node);
    if (member === undefined || incarnation < member.incarnation) return;
    this.#suspicions.delete(node);
    if (!isThere(member)) return;
    if (node === this.#self) {
      this.#refute(member, incarnation);
      return;
    }
    this.#unproven.delete(node);
    // A member that hears of the next run first keeps the entries until that run has written them again.
    for (const rival of this.rivals(member)) if (!this.#unproven.has(rival.name)) this.#tellAlive(rival);
    this.#tell(node, { kind: 'dead', ...accusation });
    const gone = { ...member, incarnation, state: from === node ? 'left' : 'dead', sinceMs: nowMs } as const;
    this.#members.set(node, gone);
    this.#deps.onGone(gone);
  }

  /** Declares dead the members whose suspicion has expired, and drops those that have been gone for long. */
  expire(nowMs: number, slowdown: number): void {
    for (const [node, suspicion] of this.#suspicions) {
      const incarnation = this.#members.get(node)?.incarnation ?? 0;
      if (nowMs >= suspicion.sinceMs + slowdown * durationMs(suspicion))
        this.dead({ node, incarnation, from: this.#self }, nowMs);
    }
    for (const [name, member] of this.#members) {
      if (isThere(member) || nowMs - member.sinceMs < GONE_KEPT_MS) continue;
      this.#members.delete(name);
      this.#ring = undefined;
    }
  }

  /** The message that announces this member's departure. */
  farewell(): Uint8Array {
    const incarnation = this.#members.get(this.#self)?.incarnation ?? 0;
    return encodeMessage({ kind: 'dead', node: this.#self, incarnation, from: this.#self });
  }

  #refute(me: GossipMember, incarnation: number): void {
    const refuting = { ...me, incarnation: Math.max(me.incarnation, incarnation) + 1 };
    this.#members.set(me.name, refuting);
    this.#tellAlive(refuting);
    this.#deps.onRefuted();
  }

  #tellAlive(member: GossipMember): void {
    this.#tell(member.name, { ...plain(member), kind: 'alive' });
  }

  #tell(about: string, message: Parameters<typeof encodeMessage>[0]): void {
    this.#deps.broadcasts.add(`member ${about}`, encodeMessage(message));
  }
}

export function memberAddress({ address, port }: Pick<MemberFacts, 'address' | 'port'>): PeerAddress {
  return { host: addressText(address), port };
}

export function hasAdditions({ meta }: MemberFacts): boolean {
  return ADDITIONS_META.every((byte, at) => meta[at] === byte);
}

export function ownMeta(nodeId: string): Uint8Array {
  return nodeId === '' ? ADDITIONS_META : concatBytes([ADDITIONS_META, new TextEncoder().encode(` ${nodeId}`)]);
}

/** Empty for stock engines. */
export function nodeIdOf(member: MemberFacts): string {
  return hasAdditions(member) ? (new TextDecoder().decode(member.meta).split(' ')[1] ?? '') : '';
}

/** Up to `count` random items. */
export function pick<T>(all: readonly T[], count: number, random: Random): readonly T[] {
  const left = [...all];
  const picked: T[] = [];
  while (picked.length < count && left.length > 0) {
    const at = randomInt(random, left.length);
    picked.push(left[at] as T);
    left[at] = left.at(-1) as T;
    left.pop();
  }
  return picked;
}

/** An IPv4 address may come in 4 or in 16 bytes. */
function sameAddress(a: MemberFacts, b: MemberFacts): boolean {
  return (
    a.address[a.address.length - 1] === b.address[b.address.length - 1] &&
    a.port === b.port &&
    addressText(a.address) === addressText(b.address)
  );
}

function isThere({ state }: GossipMember): boolean {
  return state === 'alive' || state === 'suspect';
}

/** The more members share a suspicion, the sooner it expires. */
function durationMs({ shortestMs, confirmationsNeeded, accusers }: Suspicion): number {
  if (confirmationsNeeded === 0) return shortestMs;
  const longestMs = shortestMs * SUSPICION_UNCONFIRMED;
  const share = Math.log(accusers.size) / Math.log(confirmationsNeeded + 1);
  return Math.max(shortestMs, longestMs - share * (longestMs - shortestMs));
}

function plain({ name, address, port, meta, incarnation, versions }: MemberFacts): MemberFacts {
  return { name, address, port, meta, incarnation, versions };
}

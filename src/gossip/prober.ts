import { sleep, within, type Clock, type Random } from '../base/index.js';
import type { Budget } from './budget.js';
import { memberAddress, pick, PROBE_PERIOD_MS, type GossipMember, type Members } from './members.js';
import { compound, encodeMessage, type MemberMessage, type Origin } from './messages.js';
import type { Rest } from './rest.js';
import type { PeerAddress } from './transport.js';

/**
 * Timeout for an answer to a ping, and the number of members asked to ping indirectly after it. Source: memberlist.
 */
const ACK_TIMEOUT_MS = 500;
const INDIRECT_PINGS = 3;

export interface ProberDeps {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly rest: Rest;
  readonly random: Random;
  readonly members: Members;
  readonly origin: Origin;
  readonly onProbed: () => void;
  /** Whether a member has just answered the pings to this node's neighbours, so that a probe would tell nothing new. */
  readonly hasJustAnswered: (name: string) => boolean;
  readonly send: (to: PeerAddress, message: Uint8Array) => void;
  /** Whether a member answers on a connection before the timeout. */
  readonly contact: (to: PeerAddress, node: string, timeoutMs: number, signal: AbortSignal) => Promise<boolean>;
}

/** Checks whether members answer, for this node and for others that ask. */
export class Prober {
  #sequence = 0;
  /** Resolvers of the pings without an answer yet, by sequence number. */
  readonly #awaited = new Map<number, () => void>();

  constructor(private readonly deps: ProberDeps) {}

  newSequence(): number {
    this.#sequence = (this.#sequence + 1) >>> 0;
    return this.#sequence;
  }

  /** Also tells a suspect member about the suspicion, so that it can refute it. */
  ping(member: GossipMember, sequence: number): void {
    const { origin } = this.deps;
    const { name: node, incarnation, state } = member;
    const messages = [encodeMessage({ kind: 'ping', sequence, node, origin })];
    if (state !== 'alive') messages.push(encodeMessage({ kind: 'suspect', node, incarnation, from: origin.node }));
    this.deps.send(memberAddress(member), compound(messages));
  }

  /** Sends a ping that a member of any name answers. Returns its sequence number. */
  pingAnyone(to: PeerAddress): number {
    const sequence = this.newSequence();
    this.deps.send(to, encodeMessage({ kind: 'ping', sequence, node: '', origin: this.deps.origin }));
    return sequence;
  }

  /**
   * Probes one member per period, or per wake-up of a rest. Declares dead the members that were suspect for too long.
   */
  async run(signal: AbortSignal): Promise<never> {
    const { clock, budget, rest, random, members, origin } = this.deps;
    await sleep(clock, random.float() * PROBE_PERIOD_MS, signal);
    for (;;) {
      const { slowdown } = budget;
      const endMs = clock.monotonicMs() + slowdown * PROBE_PERIOD_MS;
      const member = members.next();
      const isProven = member === undefined || (member.state === 'alive' && this.deps.hasJustAnswered(member.name));
      const hasFailed = !isProven && !(await this.#answers(member, slowdown, signal));
      const nowMs = clock.monotonicMs();
      // After a stall of this node, answers may be waiting unread.
      if (nowMs < endMs + slowdown * ACK_TIMEOUT_MS) {
        // If it has slowed down meanwhile, the probe was too short.
        if (hasFailed && budget.slowdown <= slowdown)
          members.suspect({ node: member.name, incarnation: member.incarnation, from: origin.node }, nowMs);
        members.expire(nowMs, budget.slowdown);
      }
      this.deps.onProbed();
      if (!(await rest.wait(signal))) await sleep(clock, Math.max(0, endMs - clock.monotonicMs()), signal);
    }
  }

  /** Handles the answer to a ping. */
  onAck(sequence: number): void {
    this.#awaited.get(sequence)?.();
  }

  /** Whether a member answers a ping, an indirect ping or a connection. Takes at most one probe period. */
  async #answers(member: GossipMember, slowdown: number, signal: AbortSignal): Promise<boolean> {
    const { clock, random, members, origin } = this.deps;
    const node = member.name;
    const target = memberAddress(member);
    const sequence = this.newSequence();
    const answer = this.#answer(sequence, slowdown * PROBE_PERIOD_MS, signal);
    const timeoutMs = slowdown * ACK_TIMEOUT_MS;
    this.ping(member, sequence);
    const late = Promise.withResolvers<false>();
    const timer = clock.setTimer(timeoutMs, () => late.resolve(false));
    if (await Promise.race([answer, late.promise]).finally(() => timer.cancel())) return true;
    const helpers = members.others().filter((other) => other.name !== node && other.state === 'alive');
    const request = encodeMessage({ kind: 'indirect-ping', sequence, node, target, wantsNack: false, origin });
    for (const helper of pick(helpers, INDIRECT_PINGS, random)) this.deps.send(memberAddress(helper), request);
    const contact = this.deps.contact(target, node, timeoutMs, signal);
    const [isAnswered, isReached] = await Promise.all([answer, contact]);
    return isAnswered || isReached;
  }

  /** Pings a member on behalf of another that got no answer. */
  async pingFor(
    request: MemberMessage & { kind: 'indirect-ping' },
    asker: PeerAddress,
    signal: AbortSignal,
  ): Promise<void> {
    const { node, target, wantsNack } = request;
    const sequence = this.newSequence();
    const answer = this.#answer(sequence, ACK_TIMEOUT_MS, signal);
    this.deps.send(target, encodeMessage({ kind: 'ping', sequence, node, origin: this.deps.origin }));
    const isAnswered = await answer;
    if (!isAnswered && !wantsNack) return;
    this.deps.send(asker, encodeMessage({ kind: isAnswered ? 'ack' : 'nack', sequence: request.sequence }));
  }

  /** Whether the answer to a ping arrives before the timeout. */
  async #answer(sequence: number, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const answered = new Promise<void>((resolve) => this.#awaited.set(sequence, resolve));
    try {
      await within(this.deps.clock, timeoutMs, signal, () => answered);
      return true;
    } catch {
      signal.throwIfAborted();
      return false;
    } finally {
      this.#awaited.delete(sequence);
    }
  }
}

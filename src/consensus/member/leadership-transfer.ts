import { type Clock, Code, type Logger, SwarmError } from '../../base/index.js';
import type { RaftId } from '../../raft/index.js';
import { lostLeadership, RAFT_TEXTS } from '../group/index.js';
import type { Member } from './member.js';
import { isReachable } from './status.js';
import { StuckLeader } from './stuck-leader.js';

interface Waiter {
  readonly resolve: () => void;
}

/** Transfers leadership on request, and automatically when this leader cannot do its work. */
export class LeadershipTransfer {
  readonly #member: Member;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #stuckLeader = new StuckLeader();
  #waiters: Waiter[] = [];

  constructor(deps: { readonly member: Member; readonly clock: Clock; readonly log: Logger }) {
    this.#member = deps.member;
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  /**
   * Transfers leadership to `to`, or to the reachable member with the longest log. Resolves when this member follows.
   */
  async transfer(signal: AbortSignal, to?: RaftId): Promise<void> {
    const member = this.#member;
    if (member.core.view.role !== 'leader') {
      throw lostLeadership(Code.FAILED_PRECONDITION);
    }
    if (to === member.id) return;
    member.transferTo(this.#successor(to));
    await this.#untilFollowing(signal);
  }

  /** Checks whether this leader should transfer its leadership. Called at every tick. */
  watch(heldMs: number): void {
    const member = this.#member;
    if (member.core.view.role !== 'leader') return;
    const successor = this.#best();
    if (successor === undefined) return;
    const reason = this.#stuckLeader.decide({
      nowMs: this.#clock.monotonicMs(),
      electionMs: member.electionMs,
      heldMs,
      writingMs: member.appends.busyMs,
      isOvertaken: member.appends.busyMs > 0 && this.#isOvertaken(),
      applyingMs: member.applies.busyMs,
    });
    if (reason === undefined) return;
    this.#log.error({ reason, 'raft.peer': successor.toString(16) }, 'handing over leadership');
    member.transferTo(successor);
  }

  /** Resolves waiting transfers if this member no longer leads. */
  changed(): void {
    if (this.#waiters.length === 0 || this.#member.core.view.role === 'leader') return;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const { resolve } of waiters) resolve();
  }

  #successor(to: RaftId | undefined): RaftId {
    if (to !== undefined) {
      const { confState } = this.#member.machine;
      if (!confState.voters.includes(to)) throw new SwarmError(Code.NOT_FOUND, RAFT_TEXTS.memberUnknown);
      return to;
    }
    const best = this.#best();
    if (best !== undefined) return best;
    throw new SwarmError(Code.FAILED_PRECONDITION, 'no other manager can be reached to take over the leadership');
  }

  #isOvertaken(): boolean {
    const { commit, progress } = this.#member.core.ask((raw) => raw.status());
    return commit > (progress.get(this.#member.id)?.match ?? commit);
  }

  #best(): RaftId | undefined {
    const member = this.#member;
    let best: { readonly id: RaftId; readonly match: bigint } | undefined;
    for (const [id, { match, isLearner }] of member.core.ask((raw) => raw.status()).progress) {
      if (id === member.id || isLearner || !isReachable(member, id)) continue;
      if (best === undefined || match > best.match) best = { id, match };
    }
    return best?.id;
  }

  /** The core aborts an attempt after an election timeout. */
  async #untilFollowing(signal: AbortSignal): Promise<void> {
    if (this.#member.core.view.role !== 'leader') return;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const waiter = { resolve };
    this.#waiters.push(waiter);
    const limitMs = this.#member.electionMs + this.#member.tickMs;
    const timer = this.#clock.setTimer(limitMs, () => {
      reject(new SwarmError(Code.UNAVAILABLE, 'no other manager took over leadership in time: try again'));
    });
    const onAbort = (): void => reject(signal.reason as Error);
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      await promise;
    } finally {
      timer.cancel();
      signal.removeEventListener('abort', onAbort);
      this.#waiters = this.#waiters.filter((one) => one !== waiter);
    }
  }
}

import { InvariantError } from '../invariant-error.js';
import { maxIndex, minIndex } from '../types.js';
import type { Inflights } from './inflights.js';

/**
 * How the leader replicates to a follower. `probe` sends one message per heartbeat until the end of the follower's log
 * is known. `replicate` sends without waiting for answers. `snapshot` waits until a snapshot has arrived.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

export interface ProgressStart {
  readonly match: bigint;
  readonly next: bigint;
  readonly inflights: Inflights;
  readonly isLearner: boolean;
  readonly recentActive: boolean;
}

/** The leader's knowledge of one member's log. */
export class Progress {
  /** The last entry that is known to be equal in both logs. */
  match: bigint;
  /** The next entry to send; always greater than `match`. */
  next: bigint;
  state: ProgressState = 'probe';
  /** Index of the snapshot in progress in state `snapshot`, otherwise 0. */
  pendingSnapshot = 0n;
  /** Whether the member has sent anything since the last quorum check. */
  recentActive: boolean;
  /** Whether appends wait for the answer to the next heartbeat. */
  isFlowPaused = false;
  inflights: Inflights;
  isLearner: boolean;
  /** The greatest commit index sent to the member. */
  #sentCommit = 0n;

  constructor({ match, next, inflights, isLearner, recentActive }: ProgressStart) {
    this.match = match;
    this.next = next;
    this.inflights = inflights;
    this.isLearner = isLearner;
    this.recentActive = recentActive;
  }

  /** Whether no append may be sent now. */
  get isPaused(): boolean {
    return this.state === 'snapshot' || this.isFlowPaused;
  }

  /** Probes for the end of the member's log. Starts after the snapshot, if one was in progress. */
  becomeProbe(): void {
    const from = this.state === 'snapshot' ? maxIndex(this.match, this.pendingSnapshot) : this.match;
    this.#become('probe');
    this.next = from + 1n;
    this.#lowerSentCommit();
  }

  becomeReplicate(): void {
    this.#become('replicate');
    this.next = this.match + 1n;
  }

  /** Waits for the snapshot at `index`. */
  becomeSnapshot(index: bigint): void {
    this.#become('snapshot');
    this.pendingSnapshot = index;
    this.next = index + 1n;
    this.#sentCommit = index;
  }

  /** Records an append with the next `count` entries. */
  sentEntries(count: number, bytes: number): void {
    if (this.state === 'snapshot') throw new InvariantError('sending append in unhandled state StateSnapshot');
    if (this.state === 'probe') {
      if (count > 0) this.isFlowPaused = true;
      return;
    }
    if (count > 0) {
      this.next += BigInt(count);
      this.inflights.add(this.next - 1n, bytes);
    }
    this.isFlowPaused = this.inflights.isFull;
  }

  sentCommit(commit: bigint): void {
    this.#sentCommit = commit;
  }

  /** Whether the member could learn anything new from this commit index. */
  canBumpCommit(commit: bigint): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.next - 1n;
  }

  /** Records that the member has acknowledged `index`. Returns false if that was known. */
  maybeUpdate(index: bigint): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = maxIndex(this.next, index + 1n);
    this.isFlowPaused = false;
    return true;
  }

  /**
   * Records that the member has rejected the append after `rejected`, with a hint where the logs may agree. Returns
   * false if the rejection is outdated.
   */
  maybeDecreaseTo(rejected: bigint, matchHint: bigint): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false;
      this.next = this.match + 1n;
      this.#lowerSentCommit();
      return true;
    }
    // Outside `replicate`, only the entry that was sent last can be rejected.
    if (this.next - 1n !== rejected) return false;
    this.next = maxIndex(minIndex(rejected, matchHint + 1n), this.match + 1n);
    this.#lowerSentCommit();
    this.isFlowPaused = false;
    return true;
  }

  /** A copy. It shares the inflight messages unless others are given. */
  copy(inflights: Inflights = this.inflights): Progress {
    const { match, next, isLearner, recentActive } = this;
    const copy = new Progress({ match, next, inflights, isLearner, recentActive });
    copy.state = this.state;
    copy.pendingSnapshot = this.pendingSnapshot;
    copy.isFlowPaused = this.isFlowPaused;
    copy.#sentCommit = this.#sentCommit;
    return copy;
  }

  #become(state: ProgressState): void {
    this.isFlowPaused = false;
    this.pendingSnapshot = 0n;
    this.state = state;
    this.inflights.reset();
  }

  #lowerSentCommit(): void {
    this.#sentCommit = minIndex(this.#sentCommit, this.next - 1n);
  }
}

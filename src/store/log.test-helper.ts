import { fromBinary } from '@bufbuild/protobuf';

import { InternalRaftRequestSchema, type InternalRaftRequest } from '../api/index.js';
import { Code, SwarmError, type Clock } from '../base/index.js';
import type { ProposalOutcome, Proposer } from './proposer.js';

/** A clock that always shows 1,000 seconds. */
export function fakeClock(): Clock {
  return {
    nowMs: () => 1_000_000,
    monotonicMs: () => 0,
    setTimer: () => ({ cancel: () => undefined }),
  };
}

export interface FakeLogOptions {
  /** Commits each entry at once. Default: false. */
  readonly automatic?: boolean;
  /** Index of the newest entry. Default: 10. */
  readonly head?: bigint;
}

/** A log whose entries are committed or lost on the test's command. */
export class FakeLog implements Proposer {
  waiting: { readonly bytes: Uint8Array; readonly outcome: ProposalOutcome; readonly index: bigint }[] = [];
  automatic: boolean;
  /** Thrown instead of accepting an entry. */
  refusal: SwarmError | undefined;
  /** Number of accepted and of refused entries. */
  proposals = 0;
  refusals = 0;
  #head: bigint;

  constructor({ automatic = false, head = 10n }: FakeLogOptions = {}) {
    this.automatic = automatic;
    this.#head = head;
  }

  headIndex(): bigint {
    return this.#head;
  }

  propose(bytes: Uint8Array, outcome: ProposalOutcome): void {
    if (this.refusal !== undefined) {
      this.refusals++;
      throw this.refusal;
    }
    this.proposals++;
    this.#head += 1n;
    this.waiting.push({ bytes, outcome, index: this.#head });
    if (this.automatic) this.commitAll();
  }

  /** Commits the oldest entry and returns it, decoded. */
  commit(): { readonly request: InternalRaftRequest; readonly index: bigint } {
    const entry = this.waiting.shift();
    if (entry === undefined) throw new Error('nothing to commit');
    entry.outcome.committed(entry.index);
    return { request: fromBinary(InternalRaftRequestSchema, entry.bytes), index: entry.index };
  }

  commitAll(): void {
    for (const { outcome, index } of this.waiting.splice(0)) outcome.committed(index);
  }

  /** Loses all waiting entries, in log order. */
  lose(error = new SwarmError(Code.UNAVAILABLE, 'leadership was lost')): void {
    for (const { outcome } of this.waiting.splice(0)) outcome.lost(error);
  }
}

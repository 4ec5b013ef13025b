import type { SwarmError } from '../base/index.js';

/** The outcome of a proposal. Exactly one of the two is called, once, synchronously and in log order. */
export interface ProposalOutcome {
  /** The entry is durable (on a quorum) and has this index. */
  committed(index: bigint): void;
  /** The entry counts as lost: leadership was lost, or the log failed. All later entries are lost too. */
  lost(error: SwarmError): void;
}

/**
 * Writes transactions to the replicated log. Proposals are pipelined: many may be in flight and share one flush. They
 * commit in the order in which they were proposed.
 */
export interface Proposer {
  /**
   * Index of the newest entry in the log, committed or not. The store writes it into the objects of the next transaction
   * as their version. SwarmKit uses the last committed index.
   */
  headIndex(): bigint;
  /**
   * Proposes one transaction.
   * @param actions encoded `action` fields of an `InternalRaftRequest` (the proposer adds the id).
   * @throws SwarmError Unavailable when not the leader (nothing was proposed, and `outcome` is not called);
   * InvalidArgument when larger than 1.5 MiB.
   */
  propose(actions: Uint8Array, outcome: ProposalOutcome): void;
}

import type { ReportedRemedy } from '../../api/index.js';

/** Something that this node should have set up for its networks, and could not. The node keeps trying. */
export interface NetworkProblem extends ReportedRemedy {
  /** Stays the same while the problem lasts. Unique on its node. */
  readonly id: string;
  /** Empty if the problem is not that of one network. */
  readonly networkId: string;
  /** The tasks of this node that it affects. */
  readonly taskIds: readonly string[];
  /** What fails and why, such as `cannot set up network shop: nft: …`. */
  readonly reason: string;
  /** When it began, as `Clock.nowMs` of this node. */
  readonly sinceMs: number;
  /** Set if the problem is that this removed node still takes part in the gossip. */
  readonly removedNodeName?: string;
}

export interface NetworkProblems {
  readonly current: readonly NetworkProblem[];
  /** Calls back whenever `current` has changed, until disposed. */
  watch(onChanged: () => void): Disposable;
}

import { NONE, type RaftId } from '../../raft/index.js';
import { generationOf } from './generation.js';
import { IGNORED_ELECTIONS_MAX } from './loss-detector.js';

/** Election timeouts for which a member that gives up still runs. The reports tell the rest of its side meanwhile. */
const TELLING_ELECTIONS = 3;

/** What a member reports about its side: the members that share its history. */
export interface Side {
  readonly term: bigint;
  /** The leader, if a quorum has stored an entry of its term. Otherwise NONE. */
  readonly leaderId: RaftId;
  readonly joinedCount: number;
  readonly givesUp: boolean;
}

export interface RivalsDeps {
  readonly own: () => Omit<Side, 'givesUp'>;
  /** Whether the own side has no other member. */
  readonly isAlone: () => boolean;
  readonly stop: () => void;
}

/**
 * Decides which of two histories continues, from the periodic reports alone. Both sides apply the same order to the same
 * facts, so one report in either direction is enough, and exactly one side gives up. Only a side with a quorum wins.
 */
export class Rivals {
  readonly #deps: RivalsDeps;
  readonly #electionTicks: number;
  /** By reporting member: the other side's leadership, and since when it has been winning. */
  readonly #winning = new Map<RaftId, { readonly leadership: string; readonly sinceTicks: number }>();
  #ownLeaderId = NONE;
  #ticks = 0;
  #stopAtTicks: number | undefined;

  constructor(electionTicks: number, deps: RivalsDeps) {
    this.#deps = deps;
    this.#electionTicks = electionTicks;
  }

  get givesUp(): boolean {
    return this.#stopAtTicks !== undefined;
  }

  /**
   * Takes a member's report.
   * @param isProven whether this member can be sure of two histories, if the other leader stays in office.
   */
  heard(id: RaftId, theirs: Side, isProven: boolean): void {
    if (theirs.leaderId === NONE) return;
    const own = this.#deps.own();
    if (theirs.leaderId === own.leaderId) {
      if (theirs.givesUp && theirs.term === own.term) this.#giveUp();
      return;
    }
    if (theirs.givesUp || !isProven || !wins(theirs, own)) {
      this.#winning.delete(id);
      return;
    }
    const leadership = `${theirs.leaderId} ${theirs.term}`;
    const known = this.#winning.get(id);
    if (known?.leadership !== leadership) this.#winning.set(id, { leadership, sinceTicks: this.#ticks });
    else if (this.#ticks - known.sinceTicks > IGNORED_ELECTIONS_MAX * this.#electionTicks) this.#giveUp();
  }

  tick(): void {
    this.#ticks++;
    const { leaderId } = this.#deps.own();
    if (leaderId !== this.#ownLeaderId) this.#winning.clear();
    this.#ownLeaderId = leaderId;
    if (this.#stopAtTicks !== undefined && this.#ticks >= this.#stopAtTicks) this.#deps.stop();
  }

  /** The rest of the side may be a quorum that the other side does not know, and must not elect the next leader. */
  #giveUp(): void {
    const mustTell = this.#deps.own().leaderId !== NONE && !this.#deps.isAlone();
    this.#stopAtTicks ??= this.#ticks + (mustTell ? TELLING_ELECTIONS * this.#electionTicks : 0);
  }
}

/**
 * Whether a side with a leader wins. A forced cluster is the operator's choice. Within a generation, two quorums can
 * only exist if one is from a time before some members joined. The term and the leader's id only break a tie.
 */
function wins(theirs: Side, own: Omit<Side, 'givesUp'>): boolean {
  const [theirGeneration, ownGeneration] = [generationOf(theirs.term), generationOf(own.term)];
  if (theirGeneration !== ownGeneration) return theirGeneration > ownGeneration;
  if (theirs.joinedCount !== own.joinedCount) return theirs.joinedCount > own.joinedCount;
  if (own.leaderId === NONE) return true;
  return theirs.term === own.term ? theirs.leaderId > own.leaderId : theirs.term > own.term;
}

import type { LogReport } from '../../api/index.js';
import { MessageType, type Message, type RaftId } from '../../raft/index.js';
import { IGNORED_ELECTIONS_MAX } from './loss-detector.js';

/** What is known about a member as the leader of a term. */
interface Office {
  readonly term: bigint;
  /** Whether a quorum has stored an entry of this term, and so shares the leader's history. */
  hasCommitted: boolean;
  /** Ticks in which its heartbeats were ignored, and the last of them. */
  ignoredTicks: number;
  ignoredAt: number;
}

export interface StockRivalsDeps {
  readonly isMember: (id: RaftId) => boolean;
  readonly joinedCount: () => number;
}

/**
 * Decides whether to give up for a stock leader of another history. It does not report its leadership, so its
 * heartbeats must show that it keeps a quorum. A member with a leader of its own gives up only if it has missed joins.
 */
export class StockRivals {
  readonly #deps: StockRivalsDeps;
  readonly #ignoredTicksMax: number;
  readonly #joinedCounts = new Map<RaftId, number>();
  readonly #offices = new Map<RaftId, Office>();
  #ticks = 0;

  constructor(electionTicks: number, deps: StockRivalsDeps) {
    this.#deps = deps;
    this.#ignoredTicksMax = IGNORED_ELECTIONS_MAX * electionTicks;
  }

  heard(id: RaftId, { joinedCount, committedTerm }: LogReport): void {
    this.#joinedCounts.set(id, joinedCount);
    const office = this.#offices.get(id);
    if (office?.term === committedTerm) office.hasCommitted = true;
  }

  /** Takes every message, also before the histories are known to differ. */
  received(message: Message): void {
    if (showsOwnCommit(message)) this.#officeOf(message).hasCommitted = true;
  }

  /** @param hasLeader whether this member's own history has a leader. */
  tick(hasLeader: boolean): void {
    this.#ticks++;
    if (!hasLeader) return;
    for (const [id, office] of this.#offices) if (!this.#knowsLaterJoins(id)) office.ignoredTicks = 0;
  }

  /** 'ask' means to answer this one heartbeat, so that the leader sends an append, which shows its commit index. */
  judge(heartbeat: Message): 'ignore' | 'ask' | 'give up' {
    const office = this.#officeOf(heartbeat);
    if (office.ignoredAt !== this.#ticks) office.ignoredTicks++;
    office.ignoredAt = this.#ticks;
    if (office.ignoredTicks <= this.#ignoredTicksMax) return 'ignore';
    office.ignoredTicks = 0;
    return office.hasCommitted ? 'give up' : 'ask';
  }

  #knowsLaterJoins(id: RaftId): boolean {
    return !this.#deps.isMember(id) || (this.#joinedCounts.get(id) ?? 0) > this.#deps.joinedCount();
  }

  #officeOf({ from, term }: Message): Office {
    const known = this.#offices.get(from);
    if (known?.term === term) return known;
    const office = { term, hasCommitted: false, ignoredTicks: 0, ignoredAt: -1 };
    this.#offices.set(from, office);
    return office;
  }
}

function showsOwnCommit({ type, term, index, logTerm, commit, entries, snapshot }: Message): boolean {
  if (type === MessageType.MsgSnap) return snapshot?.metadata.term === term;
  if (type !== MessageType.MsgApp) return false;
  return (logTerm === term && index <= commit) || entries.some(({ Term, Index }) => Term === term && Index <= commit);
}

import type { LogReport } from '../../api/index.js';
import type { Logger } from '../../base/index.js';
import { MessageType, type Message, type RaftId } from '../../raft/index.js';
import type { LogReports } from '../group/index.js';
import { messageContradicts, reportContradicts, reportOf, rulesOut, type History } from './history.js';
import { IGNORED_ELECTIONS_MAX } from './loss-detector.js';

export interface HistoriesDeps {
  readonly log: Logger;
  readonly own: () => History;
  readonly isMember: (id: RaftId) => boolean;
  /** How many members have ever joined in the own log, including removed ones. */
  readonly joinedCount: () => number;
}

/** What is known about a member as the leader of a term. */
interface Office {
  readonly term: bigint;
  /** Whether a quorum has stored an entry of this term, and so shares the leader's history. */
  hasCommitted: boolean;
  /** Ticks in which its heartbeats were ignored, and the last of them. */
  ignoredTicks: number;
  ignoredAt: number;
}

/**
 * Keeps two histories apart. They arise when a majority goes back to disk snapshots, and continues without a member
 * that knows more. Each side ignores the other, so only a side with a quorum keeps a leader. A member gives up when it
 * sees that the other side does.
 *
 * Both sides have a quorum if the snapshots are from a time with fewer members. The side that has missed joins is then
 * the one that went back, and gives up.
 */
export class Histories implements LogReports {
  readonly #deps: HistoriesDeps;
  readonly #ignoredTicksMax: number;
  readonly #diverged = new Set<RaftId>();
  /** The last reports of the other members, also of those that are down. */
  readonly #reports = new Map<RaftId, LogReport>();
  /** From the same reports, also those of the other history. */
  readonly #joinedCounts = new Map<RaftId, number>();
  readonly #offices = new Map<RaftId, Office>();
  #ticks = 0;

  constructor(electionTicks: number, deps: HistoriesDeps) {
    this.#deps = deps;
    this.#ignoredTicksMax = IGNORED_ELECTIONS_MAX * electionTicks;
  }

  hasDiverged(id: RaftId): boolean {
    return this.#diverged.has(id);
  }

  report(): LogReport {
    const divergedIds = [...this.#diverged].filter(this.#deps.isMember);
    return { ...reportOf(this.#deps.own()), divergedIds, joinedCount: this.#deps.joinedCount() };
  }

  /** Answers a member's report. Often only the one with the longer log can compare the two. */
  answer(id: RaftId, theirs: LogReport | undefined): LogReport {
    const contradictsAsker = theirs !== undefined && reportContradicts(this.#deps.own(), theirs);
    if (contradictsAsker) this.#diverge(id);
    const report = { ...this.report(), contradictsAsker };
    // An older manager would hold this history against the candidates of its own.
    const isHarmful = theirs === undefined && this.hasDiverged(id);
    return isHarmful ? { ...report, committedIndex: 0n, committedTerm: 0n, lastTerm: 0n } : report;
  }

  answered(id: RaftId, report: LogReport | undefined, isNewConnection: boolean): void {
    if (report !== undefined && (report.contradictsAsker || reportContradicts(this.#deps.own(), report))) {
      this.#diverge(id);
    } else if (isNewConnection) {
      // It may have restarted from another disk. If not, its messages will show that again.
      this.#diverged.delete(id);
    }
    if (report === undefined) return;
    this.#joinedCounts.set(id, report.joinedCount);
    if (!this.hasDiverged(id)) this.#reports.set(id, report);
    const office = this.#offices.get(id);
    if (office?.term === report.committedTerm) office.hasCommitted = true;
  }

  rulesOut(request: Message): boolean {
    const reports = new Map([...this.#reports].filter(([id]) => this.#deps.isMember(id)));
    return rulesOut(this.#deps.own(), reports, request);
  }

  /** @param hasLeader whether this member's own history has a leader. */
  tick(hasLeader: boolean): void {
    this.#ticks++;
    if (!hasLeader) return;
    for (const [id, office] of this.#offices) if (!this.#knowsLaterJoins(id)) office.ignoredTicks = 0;
  }

  /**
   * 'ask' means to answer this one heartbeat, so that the leader sends an append, which shows its commit index.
   * 'outvoted' and 'set-back' stop this member: the other history has a quorum, and in the second case also later joins.
   */
  judge(message: Message): 'take' | 'ignore' | 'ask' | 'outvoted' | 'set-back' {
    const { type, from } = message;
    if (showsOwnCommit(message)) this.#officeOf(message).hasCommitted = true;
    if (messageContradicts(this.#deps.own(), message)) this.#diverge(from);
    if (!this.hasDiverged(from)) return 'take';
    if (type !== MessageType.MsgHeartbeat) return 'ignore';
    const office = this.#officeOf(message);
    if (office.ignoredAt !== this.#ticks) office.ignoredTicks++;
    office.ignoredAt = this.#ticks;
    if (office.ignoredTicks <= this.#ignoredTicksMax) return 'ignore';
    office.ignoredTicks = 0;
    if (!office.hasCommitted) return 'ask';
    return this.#knowsLaterJoins(from) ? 'set-back' : 'outvoted';
  }

  /** Whether a message may be sent. The other side gets only heartbeats, by which it learns that it must give up. */
  allows({ type, to }: Message): boolean {
    return type === MessageType.MsgHeartbeat || !this.hasDiverged(to);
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

  #diverge(id: RaftId): void {
    if (this.hasDiverged(id)) return;
    this.#diverged.add(id);
    this.#reports.delete(id);
    const text = 'the log of another manager contradicts this one, as after the restore of disk snapshots: ignoring it';
    this.#deps.log.warn({ 'raft.peer': id.toString(16) }, text);
  }
}

function showsOwnCommit({ type, term, index, logTerm, commit, entries, snapshot }: Message): boolean {
  if (type === MessageType.MsgSnap) return snapshot?.metadata.term === term;
  if (type !== MessageType.MsgApp) return false;
  return (logTerm === term && index <= commit) || entries.some(({ Term, Index }) => Term === term && Index <= commit);
}

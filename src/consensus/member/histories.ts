import type { LogReport } from '../../api/index.js';
import type { Logger } from '../../base/index.js';
import { MessageType, NONE, type Message, type RaftId } from '../../raft/index.js';
import type { LogReports } from '../group/index.js';
import { generationOf } from './generation.js';
import { messageContradicts, reportContradicts, reportOf, rulesOut, type History } from './history.js';
import { IGNORED_ELECTIONS_MAX } from './loss-detector.js';
import { StockRivals } from './stock-rivals.js';
import { Rivals, type Side } from './rivals.js';

export interface HistoriesDeps {
  readonly log: Logger;
  readonly own: () => History;
  readonly isMember: (id: RaftId) => boolean;
  readonly isAlone: () => boolean;
  /** How many members have ever joined in the own log, including removed ones. */
  readonly joinedCount: () => number;
  /** Stops this member, because the other history continues. */
  readonly stop: () => void;
}

/**
 * Keeps two histories apart. They arise when managers go back to disk snapshots, or a new cluster is forced, and they
 * continue without a member that knows more. Each side ignores the other's messages, so only a side with a quorum keeps a
 * leader. {@link Rivals} decides which side gives up.
 *
 * Every manager sends its report to each of its members every few seconds, and gets one back, whether or not the other
 * knows it. So two histories meet as soon as one manager has the address of one on the other side.
 */
export class Histories implements LogReports {
  readonly #deps: HistoriesDeps;
  readonly #recentTicks: number;
  readonly #rivals: Rivals;
  readonly #stockRivals: StockRivals;
  /** The managers with another history, each with the tick at which it was last heard. */
  readonly #diverged = new Map<RaftId, number>();
  /** The last answers of the other members, also of those that are down. */
  readonly #reports = new Map<RaftId, LogReport>();
  /** The managers whose reports name their leader. */
  readonly #reportingLeader = new Set<RaftId>();
  #ticks = 0;

  constructor(electionTicks: number, deps: HistoriesDeps) {
    this.#deps = deps;
    this.#recentTicks = IGNORED_ELECTIONS_MAX * electionTicks;
    this.#rivals = new Rivals(electionTicks, { ...deps, own: () => this.#side() });
    this.#stockRivals = new StockRivals(electionTicks, deps);
  }

  hasDiverged(id: RaftId): boolean {
    return this.#diverged.has(id);
  }

  /** The running managers that have another history, and are no members of this one. */
  get outsiders(): readonly RaftId[] {
    return [...this.#diverged]
      .filter(([id, heardTicks]) => !this.#deps.isMember(id) && this.#ticks - heardTicks <= this.#recentTicks)
      .map(([id]) => id);
  }

  report(): LogReport {
    const divergedIds = [...this.#diverged.keys()].filter(this.#deps.isMember);
    return { ...reportOf(this.#deps.own()), ...this.#side(), divergedIds, givesUp: this.#rivals.givesUp };
  }

  /** Answers a manager's report. Often only the one with the longer log can compare the two. */
  answer(id: RaftId, theirs: LogReport | undefined): LogReport | undefined {
    const contradictsAsker = theirs !== undefined && this.#contradicts(id, theirs);
    if (contradictsAsker) this.#diverge(id);
    this.#heard(id, theirs);
    // A stock manager would hold this history against the candidates of its own.
    if (theirs?.term === undefined && !this.#deps.isMember(id)) return undefined;
    const report = { ...this.report(), contradictsAsker };
    const isHarmful = theirs === undefined && this.hasDiverged(id);
    return isHarmful ? { ...report, committedIndex: 0n, committedTerm: 0n, lastTerm: 0n } : report;
  }

  answered(id: RaftId, report: LogReport | undefined, isNewConnection: boolean): void {
    if (report !== undefined && (report.contradictsAsker || this.#contradicts(id, report))) {
      this.#diverge(id);
    } else if (isNewConnection) {
      // It may have restarted from another disk. If not, its next report or its messages will show that again.
      this.#diverged.delete(id);
    }
    this.#heard(id, report);
    if (report !== undefined && !this.hasDiverged(id)) this.#reports.set(id, report);
  }

  rulesOut(request: Message): boolean {
    const reports = new Map([...this.#reports].filter(([id]) => this.#deps.isMember(id)));
    return rulesOut(this.#deps.own(), reports, request);
  }

  tick(): void {
    this.#ticks++;
    const { leaderId } = this.#deps.own();
    this.#stockRivals.tick(leaderId !== NONE && !this.hasDiverged(leaderId));
    this.#rivals.tick();
  }

  /** 'ask' means to answer this one heartbeat; see {@link StockRivals.judge}. */
  judge(message: Message): 'take' | 'ignore' | 'ask' {
    const { type, from, term } = message;
    this.#stockRivals.received(message);
    const isLeftBehind = this.#isLeftBehind(from, term);
    if (isLeftBehind || this.hasDiverged(from) || messageContradicts(this.#deps.own(), message)) this.#diverge(from);
    if (!this.hasDiverged(from)) return 'take';
    if (type !== MessageType.MsgHeartbeat || isLeftBehind || this.#reportingLeader.has(from)) return 'ignore';
    const verdict = this.#stockRivals.judge(message);
    if (verdict !== 'give up') return verdict;
    this.#deps.stop();
    return 'ignore';
  }

  /** Whether a message may be sent. The other side gets only heartbeats, by which a stock one learns to give up. */
  allows({ type, to }: Message): boolean {
    return type === MessageType.MsgHeartbeat || !this.hasDiverged(to);
  }

  #side(): Omit<Side, 'givesUp'> {
    const { term, leaderId, committed } = this.#deps.own();
    const hasQuorum = committed.term === term && !this.hasDiverged(leaderId);
    return { term, leaderId: hasQuorum ? leaderId : NONE, joinedCount: this.#deps.joinedCount() };
  }

  #heard(id: RaftId, report: LogReport | undefined): void {
    if (report !== undefined) this.#stockRivals.heard(id, report);
    if (report?.term === undefined) {
      this.#reportingLeader.delete(id);
      return;
    }
    this.#reportingLeader.add(id);
    // The logs may be too far apart to compare. But within one history, a replaced leader soon loses its quorum.
    const isProven = this.hasDiverged(id) || this.#deps.own().isLeader;
    this.#rivals.heard(id, { ...report, term: report.term }, isProven);
  }

  #contradicts(id: RaftId, report: LogReport): boolean {
    return this.#isLeftBehind(id, report.term ?? 0n) || reportContradicts(this.#deps.own(), report);
  }

  /** Whether this is a manager from before a forced start, which did not know it. One that joins has no term yet. */
  #isLeftBehind(id: RaftId, term: bigint): boolean {
    return term > 0n && !this.#deps.isMember(id) && generationOf(term) < generationOf(this.#deps.own().term);
  }

  #diverge(id: RaftId): void {
    const isNews = !this.hasDiverged(id);
    this.#diverged.set(id, this.#ticks);
    if (!isNews) return;
    this.#reports.delete(id);
    const text = 'another manager has another history, as after a forced new cluster or a disk snapshot: ignoring it';
    this.#deps.log.warn({ 'raft.peer': id.toString(16) }, text);
  }
}

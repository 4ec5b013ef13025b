import { MessageType, type Message } from '../../raft/index.js';

/** A leader that needs this member for its quorum steps down after two election timeouts without an answer. */
export const IGNORED_ELECTIONS_MAX = 5;

/** The state of the member that receives a leader's message. */
export interface OwnLog {
  readonly term: bigint;
  readonly committed: bigint;
  readonly lastIndex: bigint;
  readonly voters: number;
  /** Whether it leads, and its log has never had another member. */
  readonly hasAlwaysBeenAlone: boolean;
}

/**
 * Finds out from the messages of any leader, stock or ours, that this member has lost entries which it had acknowledged.
 * The commit index of a heartbeat never exceeds what the receiver has acknowledged in that term, and a member only
 * acknowledges what is durable. So a member that is new or lags behind is never suspected.
 */
export class LossDetector {
  readonly #ignoredTicksMax: number;
  /** This member remembers no acknowledgement of a later term. */
  #acknowledgedTerm: bigint;
  #ignored: { readonly term: bigint; ticks: number } | undefined;

  constructor(storedTerm: bigint, electionTicks: number) {
    this.#acknowledgedTerm = storedTerm;
    this.#ignoredTicksMax = IGNORED_ELECTIONS_MAX * electionTicks;
  }

  sent({ type, reject, term }: Message): void {
    if (type === MessageType.MsgAppResp && !reject && term > this.#acknowledgedTerm) this.#acknowledgedTerm = term;
  }

  tick(): void {
    if (this.#ignored !== undefined) this.#ignored.ticks++;
  }

  /**
   * In a group of two, every quorum includes the other member, so the loss is harmless. The leader is ignored until it
   * steps down, and sends the entries again in its next term. If it stays, the group has grown since.
   */
  judge({ type, term, commit }: Message, own: OwnLog): 'take' | 'ignore' | 'lost' {
    if (own.hasAlwaysBeenAlone) return 'lost';
    if (term < own.term) return 'take';
    if (this.#ignored?.term === term) return this.#ignored.ticks > this.#ignoredTicksMax ? 'lost' : 'ignore';
    const acknowledgedMax = term > this.#acknowledgedTerm ? own.committed : own.lastIndex;
    if (type !== MessageType.MsgHeartbeat || commit <= acknowledgedMax) return 'take';
    if (own.voters > 2) return 'lost';
    this.#ignored = { term, ticks: 0 };
    return 'ignore';
  }
}

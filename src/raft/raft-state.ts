import { randomInt, type Random } from '../base/index.js';
import { RaftLog } from './log.js';
import type { CheckedRaftOptions } from './options.js';
import type { RaftLogger } from './raft-logger.js';
import { ReadOnly } from './read-only.js';
import type { RaftStorage } from './storage.js';
import type { Tracer } from './tracer.js';
import { Tracker } from './tracker/tracker.js';
import { NONE, type HardState, type Message, type RaftId, type ReadState, type Role, type SoftState } from './types.js';

export interface RaftDeps {
  readonly storage: RaftStorage;
  readonly logger: RaftLogger;
  /** Randomizes the election timeouts. */
  readonly random: Random;
  /** Receives each step, for the TLA+ specification of etcd-io/raft. Slows down every step. */
  readonly tracer?: Tracer | undefined;
}

/** The complete state of a member. The functions of this folder modify it. */
export class RaftState {
  readonly id: RaftId;
  readonly options: CheckedRaftOptions;
  readonly logger: RaftLogger;
  readonly log: RaftLog;
  readonly tracer: Tracer | undefined;
  tracker: Tracker;
  term = 0n;
  vote: RaftId = NONE;
  role: Role = 'follower';
  lead: RaftId = NONE;
  isLearner = false;

  /** Messages to others that may be sent at once. */
  messages: Message[] = [];
  /** Votes and acknowledgements, also to itself. They may be sent once the state that they depend on is stable. */
  messagesAfterAppend: Message[] = [];
  readStates: ReadState[] = [];

  /** The member that is to become leader (thesis, section 3.10). */
  leadTransferee: RaftId = NONE;
  /** No configuration change may be proposed until this entry has been applied. */
  pendingConfIndex = 0n;
  /** Size of the leader's proposals that are not applied yet, in bytes. A lower bound: never too high. */
  uncommittedBytes = 0;
  reads = new ReadOnly();
  /** Reads that arrived before this leader had committed an entry of its term. */
  pendingReads: Message[] = [];

  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** A random number from `electionTicks` to `2 * electionTicks - 1`. */
  randomizedElectionTicks = 0;
  readonly #random: Random;

  constructor(options: CheckedRaftOptions, { storage, logger, random, tracer }: RaftDeps) {
    this.id = options.id;
    this.options = options;
    this.logger = logger;
    this.#random = random;
    this.tracer = tracer;
    this.log = new RaftLog(storage, logger, options.committedBytesMax);
    this.tracker = this.newTracker();
  }

  /** A tracker without members. */
  newTracker(): Tracker {
    const { inflightMessagesMax, inflightBytesMax } = this.options;
    return new Tracker({ messagesMax: inflightMessagesMax, bytesMax: inflightBytesMax });
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  get softState(): SoftState {
    return { lead: this.lead, role: this.role };
  }

  /** Whether the member may be elected: it is a voter and has no pending snapshot. */
  get isPromotable(): boolean {
    const progress = this.tracker.progress.get(this.id);
    return progress !== undefined && !progress.isLearner && this.log.unstable.snapshot === undefined;
  }

  drawElectionTicks(): void {
    this.randomizedElectionTicks = this.options.electionTicks + randomInt(this.#random, this.options.electionTicks);
  }
}

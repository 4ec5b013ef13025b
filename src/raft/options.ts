import { Code, SwarmError } from '../base/index.js';
import { isLocalThread, NONE, type RaftId } from './types.js';

/** How reads are confirmed: by asking a quorum, or by relying on clocks that run equally fast. */
export type ReadMode = 'safe' | 'leaseBased';

/** Settings of one member. The first three have no default. */
export interface RaftOptions {
  /** The member's own id; not 0. */
  readonly id: RaftId;
  /**
   * Ticks without a leader until a follower starts an election: random, from `electionTicks` to `2 * electionTicks -
   * 1`.
   */
  readonly electionTicks: number;
  /** Ticks between a leader's heartbeats; less than `electionTicks`. */
  readonly heartbeatTicks: number;
  /**
   * The last entry that the state machine has already applied. Default 0: all committed entries are handed out again.
   */
  readonly applied?: bigint;
  /** Whether local threads write storage, controlled by messages. Default false: the handler of Ready writes it. */
  readonly asyncStorageWrites?: boolean;
  /** Maximum size of the entries in one append, in bytes; 0 means one entry; default no limit. */
  readonly messageBytesMax?: number;
  /**
   * Maximum size of committed entries that are handed out but not yet applied, in bytes. Default `messageBytesMax`; 0
   * means one entry.
   */
  readonly committedBytesMax?: number;
  /** Maximum size of uncommitted proposals, in bytes. Further proposals are refused. Default no limit. */
  readonly uncommittedBytesMax?: number;
  /** Maximum number of unacknowledged appends to one follower; default 256, as in SwarmKit. */
  readonly inflightMessagesMax?: number;
  /** Maximum size of unacknowledged appends to one follower, in bytes; at least `messageBytesMax`; default no limit. */
  readonly inflightBytesMax?: number;
  /** Whether a leader without contact to a quorum for an election timeout steps down; default false. */
  readonly checkQuorum?: boolean;
  /** Whether to ask first if an election could be won, to avoid disruption (thesis, section 9.6); default false. */
  readonly preVote?: boolean;
  /** Default 'safe'; 'leaseBased' needs `checkQuorum`. */
  readonly readMode?: ReadMode;
  /** Whether followers refuse proposals instead of forwarding them to the leader; default false. */
  readonly disableProposalForwarding?: boolean;
  /** Whether the leader skips the check of a configuration change against the active configuration; default false. */
  readonly disableConfChangeValidation?: boolean;
  /** Whether a leader that is removed or demoted becomes a follower; default false. */
  readonly stepDownOnRemoval?: boolean;
}

/** All settings, with defaults filled in. */
export type CheckedRaftOptions = Required<RaftOptions>;

const INFLIGHT_MESSAGES_MAX = 256;

/** Checks the settings and fills in the defaults. */
export function checkOptions(options: RaftOptions): CheckedRaftOptions {
  const messageBytesMax = options.messageBytesMax ?? Number.POSITIVE_INFINITY;
  const checked: CheckedRaftOptions = {
    applied: 0n,
    asyncStorageWrites: false,
    uncommittedBytesMax: Number.POSITIVE_INFINITY,
    inflightMessagesMax: INFLIGHT_MESSAGES_MAX,
    inflightBytesMax: Number.POSITIVE_INFINITY,
    checkQuorum: false,
    preVote: false,
    readMode: 'safe',
    disableProposalForwarding: false,
    disableConfChangeValidation: false,
    stepDownOnRemoval: false,
    ...options,
    messageBytesMax,
    // With a limit below one byte, no entry could be handed out.
    committedBytesMax: Math.max(1, options.committedBytesMax ?? messageBytesMax),
  };
  const problem = problemOf(checked);
  if (problem !== undefined) throw new SwarmError(Code.INVALID_ARGUMENT, problem);
  return checked;
}

function problemOf(options: CheckedRaftOptions): string | undefined {
  const { id, electionTicks, heartbeatTicks, inflightMessagesMax, inflightBytesMax } = options;
  if (id === NONE) return 'id: cannot use none as id';
  if (isLocalThread(id)) return 'id: cannot use local target as id';
  if (id < 0n || BigInt.asUintN(64, id) !== id) return 'id: must fit into 64 bits';
  if (!(heartbeatTicks > 0)) return 'heartbeatTicks: heartbeat tick must be greater than 0';
  if (!(electionTicks > heartbeatTicks)) return 'electionTicks: election tick must be greater than heartbeat tick';
  if (!(inflightMessagesMax > 0)) return 'inflightMessagesMax: max inflight messages must be greater than 0';
  if (inflightBytesMax < options.messageBytesMax) {
    return 'inflightBytesMax: max inflight bytes must be >= max message size';
  }
  if (options.readMode === 'leaseBased' && !options.checkQuorum) {
    return 'readMode: checkQuorum must be enabled when readMode is leaseBased';
  }
  return undefined;
}

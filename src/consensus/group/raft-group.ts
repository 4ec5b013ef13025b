import { Code, isSwarmError, SwarmError } from '../../base/index.js';

/** The current role of a Raft member. */
export type RaftRole = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** The program that a member runs. Our own members support more than stock's wire protocol. */
export type MemberProgram = 'unknown' | 'ours' | 'stock';

/** A member as this one sees it. */
export interface GroupMember {
  readonly raftId: bigint;
  readonly nodeId: string;
  /** `host:port` at which other managers reach it. */
  readonly addr: string;
  readonly leader: boolean;
  /** Whether this member has heard from it recently. Always true for this member itself. */
  readonly reachable: boolean;
  readonly program: MemberProgram;
  /** The last entry that the member is known to have. Only the leader knows it. */
  readonly matchIndex: bigint | undefined;
  /** Its log contradicts this member's, or it answers this leader but takes no entries. */
  readonly replicationFault?: 'diverged' | 'stuck' | undefined;
}

/** The state of this member and its view of the group. */
export interface GroupStatus {
  readonly memberId: bigint;
  readonly role: RaftRole;
  /**
   * Whether this member leads and has applied everything that was in the log at its election. Only then may it act for
   * the cluster; it accepts proposals from then on.
   */
  readonly isLeading: boolean;
  /** Member id of the leader; 0 while none is known. */
  readonly leaderId: bigint;
  /**
   * Whether the leader has missed heartbeats. It may have restarted as a follower. A stock manager then answers
   * requests for the leader from its own state, however old.
   */
  readonly isLeaderSilent: boolean;
  readonly term: bigint;
  readonly committedIndex: bigint;
  readonly appliedIndex: bigint;
  readonly lastIndex: bigint;
  readonly snapshotIndex: bigint;
  /** Whether no leader has been known for longer than an election timeout. */
  readonly hasLostQuorum: boolean;
  /** Whether a change of the members waits or is in progress. Only the leader knows. */
  readonly isChanging: boolean;
  /** Sorted by raft id. */
  readonly members: readonly GroupMember[];
  /** Ids of removed members. They are never reused. */
  readonly removed: readonly bigint[];
  /** The running managers that have another history and are no members: their addresses, or else their ids. */
  readonly outsiders?: readonly string[];
}

/**
 * The Raft group as the other components of a manager see it. The leader makes all membership changes, one at a time.
 * Each call resolves when the change is applied here.
 */
export interface RaftGroup {
  /** As {@link GroupStatus.isLeading}, for callers that check it on every call. */
  readonly isLeading: boolean;
  /** Returns a new object only after a change. */
  status(): GroupStatus;
  /** Calls back soon after every change of role, leader, members or reachability. Does not say what changed. */
  subscribe(listener: () => void): Disposable;
  /**
   * Resolves when this member still leads and has applied everything that was acknowledged before the call, so that a
   * read of the store is linearizable. Concurrent callers share one round trip to the quorum.
   * @throws SwarmError Unavailable when this member does not lead or has lost its quorum.
   */
  readBarrier(signal: AbortSignal): Promise<void>;
  /**
   * Adds a member at this address and assigns its id. A node that is already a member keeps its id; only its address
   * changes.
   * @throws SwarmError FailedPrecondition when not leading, AlreadyExists when another node has the address.
   */
  addMember(member: { readonly nodeId: string; readonly addr: string }, signal: AbortSignal): Promise<GroupMember>;
  /** Whether a quorum of reachable members remains without this one. Source: SwarmKit. */
  canRemoveMember(raftId: bigint): boolean;
  /**
   * Removes a member permanently. A leader that is to remove itself transfers its leadership first. The call then fails
   * with FailedPrecondition and must be repeated at the next leader.
   * @throws SwarmError FailedPrecondition when not leading or when the quorum would be lost; NotFound.
   */
  removeMember(raftId: bigint, signal: AbortSignal): Promise<void>;
  /**
   * Transfers leadership to `to`, or to the most up-to-date reachable member. Resolves once this member no longer
   * leads.
   */
  transferLeadership(signal: AbortSignal, to?: bigint): Promise<void>;
}

/** SwarmKit's error texts, which clients know. */
export const RAFT_TEXTS = {
  noLeader: 'raft: no elected cluster leader',
  lostQuorum:
    "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.",
  lostLeadership: 'raft: failed to process the request: node lost leader status',
  notYetMember: 'raft: node is not yet part of a raft cluster',
  stopped: 'raft: failed to process the request: node is stopped',
  tooLarge: "raft: raft message is too large and can't be sent",
  cannotRemoveMember: 'raft: member cannot be removed, because removing it may result in loss of quorum',
  memberRemoved: 'raft: member was removed from the cluster',
  joinerUnreachable: 'could not connect to prospective new cluster member using its advertised address',
  memberUnknown: 'raft: member not found in cluster',
} as const;

/** Value of `details.kind` of {@link lostLeadership}. */
const LOST_LEADERSHIP = 'lost-leadership';

/** The error for work that only a leader can do. Unavailable: a retry finds the next leader. */
export function lostLeadership(code: Code = Code.UNAVAILABLE): SwarmError {
  return new SwarmError(code, RAFT_TEXTS.lostLeadership, { details: { kind: LOST_LEADERSHIP } });
}

export function isLostLeadership(error: unknown): boolean {
  return isSwarmError(error) && error.details['kind'] === LOST_LEADERSHIP;
}

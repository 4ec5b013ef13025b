import type { LogReport, RaftMember } from '../../api/index.js';
import type { Message, RaftId } from '../../raft/index.js';
import type { MemberProgram } from './raft-group.js';

/** What was removed: this Raft member, or its whole node. */
export type Removed = 'member' | 'node';

/** What the members tell each other about their logs, when they connect and then periodically. */
export interface LogReports {
  report(): LogReport;
  /** Takes a member's answer. That of a stock manager has no report. */
  answered(id: RaftId, report: LogReport | undefined, isNewConnection: boolean): void;
  /** Whether the reports show that the sender of this vote request must not win. */
  rulesOut(request: Message): boolean;
}

/** Callbacks from the transport to its member. They must not throw. */
export interface TransportListener {
  readonly histories?: LogReports;
  /** Messages to this member were lost. */
  unreachable(id: RaftId): void;
  /** Reports the outcome of a snapshot, once for every MsgSnap given to {@link RaftTransport.send}. */
  snapshotSent(id: RaftId, outcome: 'finish' | 'failure'): void;
  /** A peer reports that this member was removed from the group, or its whole node from the swarm, permanently. */
  removed(what: Removed): void;
  /** {@link RaftTransport.peer} now returns something else. */
  peerChanged(id: RaftId): void;
}

/** What is known about the connection to another member. */
export interface PeerView {
  readonly program: MemberProgram;
  /** Whether the last attempt to reach it succeeded. */
  readonly reachable: boolean;
}

/**
 * Sends messages to the other members, in order for each member. Drops what it cannot send and reports that to the
 * listener. Implemented over an `RpcNetwork`; tests use one in memory.
 */
export interface RaftTransport {
  /** Called once, before anything else. */
  start(listener: TransportListener): void;
  /** Sets the members to talk to, without this one. Connects to new ones, follows changed addresses, drops the rest. */
  setPeers(members: readonly RaftMember[]): void;
  /** Queues the messages; never blocks and never throws. Drops those to unknown members. MsgSnap carries its data. */
  send(messages: readonly Message[]): void;
  peer(id: RaftId): PeerView;
  /** The address that a manager has reported, if it is no member. */
  callerAddr?(id: RaftId): string | undefined;
  /** Sends queued messages for up to `drainMs`, then closes every connection. */
  close(drainMs: number): Promise<void>;
}

/** The receiving side of a member. The Raft service passes it all incoming messages. */
export interface RaftReceiver {
  /** Id of this member; 0 before it is known. */
  readonly memberId: bigint;
  /** Addresses of members, for `ResolveAddress`; undefined for an unknown one. */
  addressOf(id: RaftId): string | undefined;
  isRemoved(id: RaftId): boolean;
  /** Answers the report of any manager. Undefined if that sends none, and is no member. */
  logReport?(asker: RaftId, theirs: LogReport | undefined): LogReport | undefined;
  /**
   * Passes a message to the core. Resolves when the core has processed it, not when it is durable.
   * @throws SwarmError InvalidArgument for a malformed message; Unavailable once the member has stopped.
   */
  receive(message: Message): Promise<void>;
}

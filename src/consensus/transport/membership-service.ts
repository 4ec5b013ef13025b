import { RaftMembership, type RaftMember } from '../../api/index.js';
import {
  Code,
  humanSize,
  isUnspecifiedHost,
  joinHostPort,
  sleep,
  splitHostPort,
  SwarmError,
  toSwarmError,
  type Clock,
  type Logger,
} from '../../base/index.js';
import {
  bindService,
  dialManager,
  errorOfKind,
  mapHandlers,
  type BoundService,
  type CallContext,
  type PeerIdentity,
  type RpcNetwork,
  type TlsIdentitySource,
} from '../../rpc/index.js';
import { lostLeadership, RAFT_TEXTS, type GroupMember, type GroupStatus, type RaftGroup } from '../group/index.js';
import { checkRaftHealth } from './health-check.js';
import { FREE_BYTES_HEADER, MEMBER_HEADER, NO_LOG_HEADER } from './join-group.js';
import { memberRemoved } from './removed-member.js';

/** Timeout of the health check of a joining manager, at its own address. Source: SwarmKit. */
const HEALTH_TIMEOUT_MS = 5_000;

/**
 * How long a demoted node waits for its refusal. A stock node ends when it is refused, so its agent needs this time to
 * get the certificate of a worker.
 */
const REFUSAL_DELAY_MS = 3_000;

/** What a new member needs besides the group's state, in bytes: a segment with its zeros, and room for the next writes. */
const SPARE_BYTES = 10 * 2 ** 20;

export interface MembershipDeps {
  readonly network: RpcNetwork;
  readonly identity: TlsIdentitySource;
  readonly clock: Clock;
  readonly log: Logger;
  /** Whether the node should be a manager. */
  readonly isWanted: (nodeId: string) => boolean;
  /** How much a new member must store to catch up. */
  readonly stateBytes: () => number;
}

/** Adds managers to the group and removes them. Runs at the leader; the proxy forwards calls to it. */
export function membershipService(
  group: Pick<RaftGroup, 'status' | 'addMember' | 'removeMember'>,
  deps: MembershipDeps,
): BoundService {
  const log = deps.log.child({ module: 'raft-transport' });
  /** The term in which this manager began to add a node, by node id. */
  const addedIn = new Map<string, bigint>();
  return bindService(RaftMembership, {
    join: async ({ addr }, context) => {
      const peer = callerOf(context);
      const { removed } = requireLeader(group.status());
      // It only reports a new address, and does not know yet that it was removed. As a new member it would never answer.
      if (removed.some((raftId) => context.headers.get(MEMBER_HEADER) === raftId.toString())) throw memberRemoved();
      const joinAddr = addressOfJoiner(addr, context.remoteAddr);
      // Adding a member that cannot be reached could cost the quorum.
      const { signal } = context;
      await checkReachable(joinAddr, deps, signal);
      const { members, term } = group.status();
      const present = members.find(({ nodeId }) => nodeId === peer.nodeId);
      const isRetry = addedIn.get(peer.nodeId) === term;
      const hasForgotten =
        present !== undefined &&
        (hasLostLog(present, context) || (!isRetry && mayHaveLostLog(present, members, context)));
      // Under its old id, the member would count as if it still had its log and remembered its votes.
      if (hasForgotten) await group.removeMember(present.raftId, signal);
      const known = hasForgotten ? undefined : present;
      if (known === undefined && !deps.isWanted(peer.nodeId)) await refuseDemoted(peer.nodeId, deps, signal);
      if (known === undefined) checkRoom(context, deps.stateBytes());
      if (known === undefined) addedIn.set(peer.nodeId, term);
      const member =
        known?.addr === joinAddr ? known : await group.addMember({ nodeId: peer.nodeId, addr: joinAddr }, signal);
      log.info({ 'node.id': peer.nodeId, 'raft.id': String(member.raftId), addr: joinAddr }, 'a manager joined');
      return { raftId: member.raftId, members: group.status().members.map(toRaftMember) };
    },
    leave: async ({ node }, context) => {
      if (node === undefined) throw new SwarmError(Code.INVALID_ARGUMENT, 'node: no node information provided');
      const peer = callerOf(context);
      const status = group.status();
      requireLeader(status);
      requireOwn(node.raftId, peer, status);
      await group.removeMember(node.raftId, context.signal);
      log.info({ 'node.id': peer.nodeId, 'raft.id': String(node.raftId) }, 'a manager left');
      return {};
    },
  });
}

/**
 * Lets the second manager of a group join again while nobody leads. If it ended before it had the log, the first manager
 * needs its vote to lead, and it would need a leader to learn its member id. Returns other services unchanged.
 */
export function withSecondMember(
  bound: BoundService,
  group: { readonly secondMember: () => Promise<RaftMember | undefined>; readonly status: () => GroupStatus },
): BoundService {
  if (bound.service !== RaftMembership) return bound;
  return mapHandlers(bound, (handler, { localName }) => {
    if (localName !== 'join') return handler;
    return async (request, context) => {
      const second = context.headers.has(MEMBER_HEADER) ? undefined : await group.secondMember();
      if (second === undefined || second.nodeId !== context.peer?.nodeId) return await handler(request, context);
      return { raftId: second.raftId, members: group.status().members.map(toRaftMember) };
    };
  });
}

/** Where a manager is that joins or reports its address. If that names no host, the host of its connection is used. */
export function addressOfJoiner(addr: string, remoteAddr: string): string {
  const { host, port } = splitJoinAddr(addr);
  if (!isUnspecifiedHost(host)) return joinHostPort(host, port);
  if (remoteAddr === '') {
    const text = `addr: ${JSON.stringify(addr)} names no host, and the caller's own address is not known`;
    throw new SwarmError(Code.INVALID_ARGUMENT, text);
  }
  return joinHostPort(splitHostPort(remoteAddr).host, port);
}

function splitJoinAddr(addr: string): { readonly host: string; readonly port: number } {
  const refuse = (why: string, cause?: unknown): SwarmError =>
    new SwarmError(Code.INVALID_ARGUMENT, `invalid address ${addr} in raft join request: addr must be ${why}`, {
      cause,
    });
  let parts: { readonly host: string; readonly port: number };
  try {
    parts = splitHostPort(addr);
  } catch (error) {
    throw refuse('host:port', error);
  }
  if (parts.port === 0) throw refuse('host:port with a port above 0');
  return parts;
}

async function checkReachable(addr: string, deps: MembershipDeps, signal: AbortSignal): Promise<void> {
  using channel = dialManager(deps, addr);
  try {
    await checkRaftHealth(channel, HEALTH_TIMEOUT_MS, signal);
  } catch (error) {
    if (signal.aborted) throw error;
    const failure = toSwarmError(error);
    // Unknown whatever the reason, as from Engine 20.10.
    const where = failure.message.includes(addr) ? '' : ` (${addr})`;
    throw errorOfKind(
      'joiner-unreachable',
      Code.UNKNOWN,
      `${RAFT_TEXTS.joinerUnreachable}: ${failure.rpcText}${where}`,
    );
  }
}

/**
 * Refuses a node that was demoted and does not know it yet. It would end its manager while the group counts on it, which
 * could cost the quorum.
 */
async function refuseDemoted(nodeId: string, { clock }: MembershipDeps, signal: AbortSignal): Promise<never> {
  await sleep(clock, REFUSAL_DELAY_MS, signal);
  const text = `node ${nodeId} was demoted and cannot join the managers: promote it first, with docker node promote`;
  throw new SwarmError(Code.FAILED_PRECONDITION, text);
}

/** A member that cannot store the log counts towards the quorum all the same, and a single manager would lose that. */
function checkRoom({ headers }: CallContext, stateBytes: number): void {
  const neededBytes = stateBytes + SPARE_BYTES;
  const freeBytes = Number(headers.get(FREE_BYTES_HEADER) ?? Infinity);
  if (freeBytes >= neededBytes) return;
  const text = `a new manager needs ${humanSize(BigInt(neededBytes))} for the swarm's state: free space on its disk`;
  throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
}

/** Whether a joining member has lost entries of the log that it once had. */
function hasLostLog({ raftId, matchIndex }: GroupMember, { headers }: CallContext): boolean {
  return headers.get(MEMBER_HEADER) !== raftId.toString() && (matchIndex ?? 0n) > 0n;
}

/**
 * A new leader cannot tell whether a member without a log ever had one. It assumes so, unless the others are too few to
 * commit the removal.
 */
function mayHaveLostLog(member: GroupMember, members: readonly GroupMember[], { headers }: CallContext): boolean {
  const others = members.filter((other) => other !== member && other.reachable);
  return headers.has(NO_LOG_HEADER) && others.length * 2 > members.length;
}

function callerOf({ peer }: CallContext): PeerIdentity {
  if (peer !== undefined) return peer;
  throw new SwarmError(Code.PERMISSION_DENIED, 'the caller has no node certificate');
}

function requireLeader(status: GroupStatus): GroupStatus {
  if (!status.isLeading) throw lostLeadership(Code.FAILED_PRECONDITION);
  return status;
}

/** A member can only remove itself here. The Control service removes other managers. */
function requireOwn(raftId: bigint, peer: PeerIdentity, { members }: GroupStatus): void {
  const member = members.find((other) => other.raftId === raftId);
  if (member === undefined) throw new SwarmError(Code.NOT_FOUND, RAFT_TEXTS.memberUnknown);
  if (member.nodeId === peer.nodeId) return;
  const text = `node.raft_id: ${raftId} is member ${member.nodeId}, and node ${peer.nodeId} can leave only for itself`;
  throw new SwarmError(Code.PERMISSION_DENIED, text);
}

function toRaftMember({ raftId, nodeId, addr }: GroupStatus['members'][number]) {
  return { raftId, nodeId, addr };
}

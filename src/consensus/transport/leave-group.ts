import { Control, NodeRole, RaftMembership, RaftMemberStatus_Reachability } from '../../api/index.js';
import { Code, errorText, isSwarmError, sleep, SwarmError } from '../../base/index.js';
import { createClient, dialManager, type RpcChannel } from '../../rpc/index.js';
import { RAFT_TEXTS } from '../group/index.js';
import type { JoinGroupDeps } from './join-group.js';
import { saysRemoved } from './removed-member.js';

/** No new round of questions begins after this time. An election among stock managers takes up to 20 s. */
const LEAVE_TIMEOUT_MS = 25_000;

/** Timeout of one call, and the pause between two rounds. */
const ASK_MS = 5_000;
const RETRY_PAUSE_MS = 1_000;

/** Value of an error's `details.kind`. */
const UNKNOWN_NODE = 'unknown-node';

/**
 * Has the leader remove the member of this node, which must not be running. Needs no log, and only SwarmKit's own
 * calls. Resolves when the removal is committed, or the leader knows no such member.
 * @throws SwarmError Unavailable with the last answer of each manager; PermissionDenied if the node was removed;
 * FailedPrecondition if the swarm does not know the node.
 */
export async function leaveGroup(
  known: readonly string[],
  { clock, network, identity }: Omit<JoinGroupDeps, 'log'>,
  signal: AbortSignal,
): Promise<void> {
  if (known.length === 0) throw new SwarmError(Code.UNAVAILABLE, 'this node knows no other manager');
  const { nodeId } = identity.current().peer;
  const addrs = new Set(known);
  const endMs = clock.monotonicMs() + LEAVE_TIMEOUT_MS;
  for (;;) {
    const answers: string[] = [];
    for (const addr of addrs) {
      using channel = dialManager({ network, identity }, addr);
      try {
        const leader = await leaderWithQuorum(channel, nodeId, signal);
        // A stock follower answers from its own state, which may be too old to have the member.
        if (leader === addr) return await leave(channel, nodeId, signal);
        addrs.add(leader);
      } catch (error) {
        if (signal.aborted || saysRemoved(error, nodeId) === 'node' || isUnknownNode(error)) throw error;
        answers.push(`${addr}: ${errorText(error).replace(RAFT_TEXTS.lostLeadership, 'it does not lead')}`);
      }
    }
    if (clock.monotonicMs() >= endMs) throw new SwarmError(Code.UNAVAILABLE, answers.join('; ') || 'nobody leads');
    await sleep(clock, RETRY_PAUSE_MS, signal);
  }
}

/**
 * The address of the leader, as this manager knows it. A leader without a quorum must not be asked: the removal would
 * stay in its log.
 */
async function leaderWithQuorum(channel: RpcChannel, nodeId: string, signal: AbortSignal): Promise<string> {
  const filters = { roles: [NodeRole.MANAGER] };
  const { nodes } = await createClient(Control, channel).listNodes({ filters }, { signal, timeoutMs: ASK_MS });
  const members = nodes.flatMap(({ id, managerStatus }) => (managerStatus ? [{ id, ...managerStatus }] : []));
  const up = members.filter((one) => one.id !== nodeId && one.reachability === RaftMemberStatus_Reachability.REACHABLE);
  if (up.length * 2 <= members.length) {
    throw new SwarmError(Code.UNAVAILABLE, `it reaches ${up.length} of ${members.length} managers`);
  }
  const leader = up.find((one) => one.leader);
  if (leader === undefined) throw new SwarmError(Code.UNAVAILABLE, 'it knows no leader');
  return leader.addr;
}

async function leave(leader: RpcChannel, nodeId: string, signal: AbortSignal): Promise<void> {
  const call = { signal, timeoutMs: ASK_MS };
  const { node } = await createClient(Control, leader)
    .getNode({ nodeId }, call)
    .catch((error: unknown) => {
      throw isSwarmError(error, Code.NOT_FOUND) ? unknownNode(error) : error;
    });
  const raftId = node?.managerStatus?.raftId;
  if (raftId !== undefined) await createClient(RaftMembership, leader).leave({ node: { raftId, nodeId } }, call);
}

function unknownNode(cause: unknown): SwarmError {
  const text =
    'the other managers do not know this node, because it has joined only in the history that has stopped. Nothing ' +
    'was changed. Run "docker swarm leave --force" here, which gives up that history and ends the tasks of this node, ' +
    'and join again';
  return new SwarmError(Code.FAILED_PRECONDITION, text, { details: { kind: UNKNOWN_NODE }, cause });
}

function isUnknownNode(error: unknown): boolean {
  return isSwarmError(error) && error.details['kind'] === UNKNOWN_NODE;
}

import { Raft } from '../../api/index.js';
import { Code, SwarmError, isSwarmError } from '../../base/index.js';
import { MessageType, message, type RaftId } from '../../raft/index.js';
import { createClient, type RpcChannel } from '../../rpc/index.js';
import { RAFT_TEXTS, type Removed } from '../group/index.js';
import { toWireMessage } from './message-codec.js';

/** Timeout for asking a manager. */
const ASK_MS = 2_000;

/** The error for a member that was removed. Stock members recognise its text. */
export function memberRemoved(): SwarmError {
  return new SwarmError(Code.NOT_FOUND, RAFT_TEXTS.memberRemoved);
}

/**
 * Whether a peer reports that this member, or its whole node, was removed. Matches texts, because stock gives no other
 * sign: the codes alone may come from a proxy, or mean something else.
 */
export function saysRemoved(error: unknown, nodeId: string): Removed | undefined {
  if (isSwarmError(error, Code.NOT_FOUND) && error.message === RAFT_TEXTS.memberRemoved) return 'member';
  const isRevoked = isSwarmError(error, Code.PERMISSION_DENIED) && error.message.includes(`node ${nodeId} was removed`);
  return isRevoked ? 'node' : undefined;
}

/**
 * Asks a manager whether this member was removed from its group. False if it does not know, or does not answer. There
 * is no call for that, but a manager refuses every message of a removed member. It ignores this one from all others,
 * because of its old term.
 */
export async function isRemovedFrom(channel: RpcChannel, member: RaftId, signal: AbortSignal): Promise<boolean> {
  const request = toWireMessage(message(MessageType.MsgHeartbeatResp, { from: member, to: member, term: 1n }));
  try {
    await createClient(Raft, channel).processRaftMessage({ message: request }, { signal, timeoutMs: ASK_MS });
    return false;
  } catch (error) {
    signal.throwIfAborted();
    return saysRemoved(error, '') === 'member';
  }
}

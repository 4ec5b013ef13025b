import { errorText } from '../../base/index.js';
import type { CallOptions, RpcChannel } from '../../rpc/index.js';
import type { RouteContext } from './context.js';

/** Time for the leader's answer. It covers an election. */
const LEADER_MS = 5_000;

/** Asks through the agent's session, as a worker has to. Undefined if the leader is out of reach, or stock. */
export async function askLeader<T>(
  { node, log }: RouteContext,
  signal: AbortSignal,
  question: (channel: RpcChannel, options: CallOptions) => Promise<T>,
): Promise<T | undefined> {
  const channel = node.agentView?.()?.channel;
  try {
    return channel && (await question(channel, { signal, timeoutMs: LEADER_MS }));
  } catch (error) {
    signal.throwIfAborted();
    log.debug({ error: errorText(error) }, 'cannot ask the leader, so this node answers from what it knows');
    return undefined;
  }
}

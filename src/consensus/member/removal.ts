import { Code, SwarmError } from '../../base/index.js';
import { RAFT_TEXTS } from '../group/index.js';

/** Value of an error's `details.kind`: the group has removed this member. Its raft directory is useless now. */
export const REMOVED = 'removed';

/** The error for a member that the group has removed. */
export function removedFromGroup(): SwarmError {
  return new SwarmError(Code.NOT_FOUND, RAFT_TEXTS.memberRemoved, { details: { kind: REMOVED } });
}

/** Value of `details.kind` of {@link nodeRemoved}. */
export const NODE_REMOVED = 'node-removed';

/** The error for a node whose certificate is no longer valid. No retry can help. */
export function nodeRemoved(): SwarmError {
  return new SwarmError(
    Code.PERMISSION_DENIED,
    'this node was removed from its swarm: leave the swarm here, by force, and join again with a token of it',
    { details: { kind: NODE_REMOVED } },
  );
}

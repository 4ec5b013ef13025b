import type { Message, RaftId } from '../../raft/index.js';

/**
 * Adds the receiver to the configuration of a snapshot that lacks it: the core ignores a snapshot of a group that it is
 * not in. Docker 20.10 sends new members the newest snapshot as it was taken, possibly before they joined. Later
 * SwarmKit has the same effect by sending the current configuration. The log's own change that adds the member then
 * changes nothing.
 */
export function includeReceiver(message: Message, id: RaftId): Message {
  const { snapshot } = message;
  if (snapshot === undefined) return message;
  const { confState } = snapshot.metadata;
  const { voters, learners, votersOutgoing, learnersNext } = confState;
  const isIncluded = [voters, learners, votersOutgoing, learnersNext].some((ids) => ids.includes(id));
  // A configuration without members is invalid, and refused later.
  if (isIncluded || voters.length === 0) return message;
  const metadata = { ...snapshot.metadata, confState: { ...confState, voters: [...voters, id] } };
  return { ...message, snapshot: { ...snapshot, metadata } };
}

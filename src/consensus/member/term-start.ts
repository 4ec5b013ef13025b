import { toBinary, type RaftMember, RaftMemberSchema } from '../../api/index.js';
import type { Random } from '../../base/index.js';
import {
  confChangeEntry,
  ConfChangeType,
  EntryType,
  type ConfChange,
  type Entry,
  type HardState,
  type RaftId,
} from '../../raft/index.js';
import { type Membership, sortedMembers } from './membership.js';

/** Entries and hard state to write before the core starts. */
export interface TermStart {
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
}

/** A random id for a new member: 63 bits, never zero, as in SwarmKit. */
export function newMemberId(random: Random): RaftId {
  const view = new DataView(Uint8Array.from(random.bytes(8)).buffer);
  return (view.getBigUint64(0) >> 1n) + 1n;
}

/** The first term of a new group of one, as stock managers write it. Its election starts the second term. */
export function bootstrap(self: RaftMember): TermStart {
  return {
    entries: [memberEntry(ConfChangeType.ConfChangeAddNode, self, 1n, 1n)],
    hardState: { term: 1n, vote: 0n, commit: 1n },
  };
}

/**
 * Turns a member's state into a group of one. First records the member at its current address, or adds it if the log
 * does not know it yet. Then removes all others. Everything counts as committed.
 * @param term the first term of a new generation.
 */
export function forcedStart(self: RaftMember, { members }: Membership, lastIndex: bigint, term: bigint): TermStart {
  // Entries after the commit index stay, because a lost leader may have acknowledged them. SwarmKit discards them.
  let index = lastIndex;
  const entries: Entry[] = [];
  const type = members.has(self.raftId) ? ConfChangeType.ConfChangeUpdateNode : ConfChangeType.ConfChangeAddNode;
  entries.push(memberEntry(type, self, term, ++index));
  for (const other of sortedMembers(members.values())) {
    if (other.raftId !== self.raftId) entries.push(removalEntry(other.raftId, term, ++index));
  }
  return { entries, hardState: { term, vote: 0n, commit: index } };
}

/** The change that adds or updates a member. */
export function memberChange(
  type: typeof ConfChangeType.ConfChangeAddNode | typeof ConfChangeType.ConfChangeUpdateNode,
  member: RaftMember,
  id: bigint,
): ConfChange {
  return { id, type, nodeId: member.raftId, context: toBinary(RaftMemberSchema, member) };
}

export function removalChange(nodeId: RaftId, id: bigint): ConfChange {
  return { id, type: ConfChangeType.ConfChangeRemoveNode, nodeId, context: new Uint8Array(0) };
}

function memberEntry(
  type: typeof ConfChangeType.ConfChangeAddNode | typeof ConfChangeType.ConfChangeUpdateNode,
  member: RaftMember,
  term: bigint,
  index: bigint,
): Entry {
  return changeEntry(memberChange(type, member, 0n), term, index);
}

function removalEntry(nodeId: RaftId, term: bigint, index: bigint): Entry {
  return changeEntry(removalChange(nodeId, 0n), term, index);
}

function changeEntry(change: ConfChange, Term: bigint, Index: bigint): Entry {
  return { Type: EntryType.EntryConfChange, Term, Index, Data: confChangeEntry(change).Data };
}

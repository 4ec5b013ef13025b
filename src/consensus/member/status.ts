import type { GroupMember, GroupStatus } from '../group/index.js';
import type { Member } from './member.js';
import { compareIds, sortedMembers } from './membership.js';

/** A member's status, and its view of the group. */
export function statusOf(member: Member, hasLostQuorum: boolean): GroupStatus {
  const { core, machine } = member;
  const { role, leaderId, term, committed } = core.view;
  return {
    memberId: member.id,
    role,
    isLeading: member.isLeading,
    leaderId,
    isLeaderSilent: member.isLeaderSilent,
    term,
    committedIndex: committed,
    appliedIndex: machine.applied,
    lastIndex: core.lastIndex,
    snapshotIndex: member.snapshotter.index,
    hasLostQuorum,
    isChanging: member.changes.areUnderWay,
    members: membersOf(member),
    removed: [...machine.membership.removed].sort(compareIds),
    outsiders: member.outsiders,
  };
}

/** The followers that answer this leader and lack committed entries, each with its last acknowledged entry. */
export function laggingFollowers(member: Member): readonly (readonly [bigint, bigint])[] {
  const { core, machine } = member;
  if (core.view.role !== 'leader') return [];
  return [...machine.membership.members.keys()]
    .map((id) => [id, core.ask((raw) => raw.match(id)) ?? 0n] as const)
    .filter(([id, match]) => id !== member.id && match < core.view.committed && isReachable(member, id));
}

function membersOf(member: Member): readonly GroupMember[] {
  const { core, machine, peers } = member;
  const { leaderId, role } = core.view;
  return sortedMembers(machine.membership.members.values()).map(({ raftId, nodeId, addr }) => ({
    raftId,
    nodeId,
    addr,
    leader: raftId === leaderId,
    reachable: isReachable(member, raftId),
    program: raftId === member.id ? 'ours' : peers.program(raftId),
    matchIndex: raftId === member.id && role === 'leader' ? core.lastIndex : core.ask((raw) => raw.match(raftId)),
    replicationFault: replicationFault(member, raftId),
  }));
}

function replicationFault({ histories, stuck }: Member, raftId: bigint): GroupMember['replicationFault'] {
  if (histories.hasDiverged(raftId)) return 'diverged';
  return stuck.has(raftId) ? 'stuck' : undefined;
}

/** A leader hears from every member that is up. Between followers, only the transport knows. */
export function isReachable({ id, core, peers, electionMs }: Member, raftId: bigint): boolean {
  if (raftId === id) return true;
  if (peers.isHeard(raftId, electionMs)) return true;
  return core.view.role !== 'leader' && peers.isConnected(raftId);
}

/** Whether a quorum of reachable members remains without this one. Source: SwarmKit. */
export function canRemove(member: Member, raftId: bigint): boolean {
  const { members } = member.machine.membership;
  const reachable = [...members.keys()].filter((id) => id !== raftId && isReachable(member, id));
  return reachable.length >= Math.floor((members.size - 1) / 2) + 1;
}

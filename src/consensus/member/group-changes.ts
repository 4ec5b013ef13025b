import { create, type RaftMember, RaftMemberSchema } from '../../api/index.js';
import { Code, type Random, SwarmError } from '../../base/index.js';
import { ConfChangeType, type RaftId } from '../../raft/index.js';
import { lostLeadership, RAFT_TEXTS } from '../group/index.js';
import type { LeadershipTransfer } from './leadership-transfer.js';
import type { Member } from './member.js';
import { canRemove } from './status.js';
import { memberChange, newMemberId, removalChange } from './term-start.js';

/** Changes the membership, on behalf of a leader; one change at a time. */
export class GroupChanges {
  readonly #member: Member;
  readonly #leadership: LeadershipTransfer;
  readonly #random: Random;

  constructor(deps: { readonly member: Member; readonly leadership: LeadershipTransfer; readonly random: Random }) {
    this.#member = deps.member;
    this.#leadership = deps.leadership;
    this.#random = deps.random;
  }

  /** Adds a member, or updates the address of an existing one. Returns its id. */
  add(nodeId: string, addr: string, signal: AbortSignal): Promise<RaftId> {
    if (nodeId === '') throw new SwarmError(Code.INVALID_ARGUMENT, 'nodeId: must not be empty');
    if (addr === '') throw new SwarmError(Code.INVALID_ARGUMENT, 'addr: must not be empty');
    return this.#member.changes.inTurn(async () => {
      this.#assertLeading();
      const members = [...this.#member.machine.membership.members.values()];
      const present = members.find((one) => one.nodeId === nodeId);
      if (present?.addr === addr) return present.raftId;
      this.#assertFree(members, nodeId, addr);
      const raftId = present?.raftId ?? this.#unusedId();
      const type = present === undefined ? ConfChangeType.ConfChangeAddNode : ConfChangeType.ConfChangeUpdateNode;
      const member = create(RaftMemberSchema, { raftId, nodeId, addr });
      await this.#member.changes.make(memberChange(type, member, 0n), signal);
      return raftId;
    }, signal);
  }

  /** Removes a member permanently. */
  remove(raftId: RaftId, signal: AbortSignal): Promise<void> {
    return this.#member.changes.inTurn(async () => {
      this.#assertLeading();
      if (!this.#member.machine.membership.members.has(raftId)) {
        throw new SwarmError(Code.NOT_FOUND, RAFT_TEXTS.memberUnknown, { details: { raftId: raftId.toString(16) } });
      }
      if (!canRemove(this.#member, raftId)) {
        throw new SwarmError(Code.FAILED_PRECONDITION, RAFT_TEXTS.cannotRemoveMember);
      }
      if (raftId === this.#member.id) {
        await this.#leadership.transfer(signal);
        throw lostLeadership(Code.FAILED_PRECONDITION);
      }
      await this.#member.changes.make(removalChange(raftId, 0n), signal);
    }, signal);
  }

  #assertLeading(): void {
    if (!this.#member.isLeading) throw lostLeadership(Code.FAILED_PRECONDITION);
  }

  /**
   * Checks that no other member uses the address. One that no longer answers there has given it up, and may come back
   * at another address.
   */
  #assertFree(members: readonly RaftMember[], nodeId: string, addr: string): void {
    const holder = members.find((one) => one.addr === addr && one.nodeId !== nodeId && this.#isThere(one));
    if (holder === undefined) return;
    throw new SwarmError(Code.ALREADY_EXISTS, `addr: ${addr} is the address of manager ${holder.nodeId} already`);
  }

  #isThere({ raftId }: RaftMember): boolean {
    const { id, peers, electionMs } = this.#member;
    return raftId === id || (peers.isConnected(raftId) && peers.isHeard(raftId, electionMs));
  }

  #unusedId(): RaftId {
    const { members, removed } = this.#member.machine.membership;
    for (;;) {
      const id = newMemberId(this.#random);
      if (!members.has(id) && !removed.has(id)) return id;
    }
  }
}

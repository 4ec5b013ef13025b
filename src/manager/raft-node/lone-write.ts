/**
 * The only open proposal of a group's only member takes a short way to the disk, and from there to its client. The core
 * does its usual work for the entry while the disk writes, and after the answer.
 */
import { EntryType, MessageType, type Entry, type Message } from '../../raft/index.js';
import type { Member } from './member.js';

/**
 * Proposes the data, and begins to write its entry even before the core has made it. Returns false, and does nothing,
 * unless the core has no choice: it leads alone, and all that it has accepted is applied.
 */
export function proposeLoneWrite(member: Member, data: Uint8Array): boolean {
  const { appends, core } = member;
  const Index = core.lastIndex + 1n;
  if (!isNextOfOnlyMember(member, Index)) return false;
  appends.writeAhead({ Term: core.view.term, Index, Type: EntryType.EntryNormal, Data: data });
  core.actOnly((raw) => {
    const refusal = raw.propose(data);
    if (refusal !== undefined) throw new Error(`the only member refused a proposal that is being written: ${refusal}`);
  });
  return true;
}

/**
 * Lets the core commit the entry while the disk still writes it. Nobody can depend on that: there is no other member to
 * tell, and an entry is only applied when it is durable.
 * @param responses those of the write. They must be delivered later as usual: the core ignores the repeated one.
 */
export function commitLoneWrite(member: Member, entry: Entry, responses: readonly Message[]): void {
  const acknowledgement = responses[0];
  if (acknowledgement?.type !== MessageType.MsgAppResp || acknowledgement.to !== member.id) return;
  if (isLone(member, entry)) member.core.actOnly((raw) => raw.step(acknowledgement));
}

/** Applies an entry that has just become durable, if the core has committed it. Returns whether it did. */
export function applyLoneWrite(member: Member, entry: Entry): boolean {
  if (!isLone(member, entry) || member.core.view.committed < entry.Index) return false;
  const proposal = member.pending.take(entry.Index, entry.Term);
  if (proposal !== undefined) member.machine.apply(entry, proposal.outcome);
  return proposal !== undefined;
}

function isLone(member: Member, { Index }: Entry): boolean {
  return member.pending.length === 1 && isNextOfOnlyMember(member, Index);
}

/** All earlier entries must be applied, because one of them could add a member. */
function isNextOfOnlyMember({ applies, machine }: Member, index: bigint): boolean {
  return machine.membership.members.size === 1 && applies.isIdle && index === machine.applied + 1n;
}

/**
 * The only open proposal of a group's only member takes a short way from the disk to its client. The core does its usual
 * work for the entry after the answer.
 */
import { MessageType, type Entry, type Message } from '../../raft/index.js';
import type { Member } from './member.js';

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

/** All earlier entries must be applied, because one of them could add a member. */
function isLone({ applies, machine, pending }: Member, { Index }: Entry): boolean {
  return (
    pending.length === 1 && machine.membership.members.size === 1 && applies.isIdle && Index === machine.applied + 1n
  );
}

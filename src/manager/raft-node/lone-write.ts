import { MessageType, type Entry, type Message } from '../../raft/index.js';
import type { Member } from './member.js';

/**
 * Applies an entry that has just become durable, if it is the only open proposal of a group's only member. Its client
 * then need not wait until the core hands the entry out. The core still decides that it is committed.
 * @param responses those of the write. They must be delivered later as usual: the core ignores the repeated one.
 * @returns whether the entry is applied.
 */
export function applyLoneWrite(member: Member, entry: Entry, responses: readonly Message[]): boolean {
  const { core, machine, pending } = member;
  const isLone = pending.length === 1 && machine.membership.members.size === 1;
  if (!isLone || !member.applies.isIdle || entry.Index !== machine.applied + 1n) return false;
  const acknowledgement = responses[0];
  if (acknowledgement?.type !== MessageType.MsgAppResp || acknowledgement.to !== member.id) return false;
  core.actOnly((raw) => raw.step(acknowledgement));
  const proposal = core.view.committed < entry.Index ? undefined : pending.take(entry.Index, entry.Term);
  if (proposal === undefined) return false;
  machine.apply(entry, proposal.outcome);
  return true;
}

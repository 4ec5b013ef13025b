// The one rule for replicated groups. Updates, restarts, drains, moves, restores and upgrades describe all that they
// would do to a group, and this file judges what would be left of it.

export interface MemberState {
  /**
   * - `unknown`: it ran, and its node has not reported since an election.
   * - `starting`: it is being replaced, and it may still get healthy in time.
   * - `stopped`: a user has stopped it, or has scaled it to 0.
   * - `without node`: it needs a node that is down or drained.
   */
  readonly kind: 'healthy' | 'unknown' | 'starting' | 'unhealthy' | 'stopped' | 'without node';
  /** The node that it has, or to which it would return. Empty if there is none. */
  readonly nodeId: string;
  /** Whether it is overdue, or ends again and again. A member that merely restarts is not failing. */
  readonly isFailing?: boolean;
}

/** What one command does to a group. */
export interface GroupChange<Member> {
  readonly stops: readonly Member[];
  /** Whether they stay stopped, as on a drained node. That also harms a member that would have come back by itself. */
  readonly staysStopped?: boolean;
  /** The new nodes of members. */
  readonly placements?: ReadonlyMap<Member, string>;
  /** Set if the one member that stops gets another version. */
  readonly update?: MemberUpdate<Member>;
}

export interface MemberUpdate<Member> {
  /** Whether the member has been healthy while the update waited, so that its own version is known to work. */
  readonly wasHealthy: boolean;
  /** Whether the update has begun a short while ago. A later outage has another cause. */
  readonly isRecent: boolean;
  /** Whether the member has been healthy in the new version before, as in a rollback. */
  readonly goesBack: boolean;
  readonly trialOn: (other: Member) => Trial;
  /** Whether another member is healthy, but for too short a time. */
  readonly isFresh: (other: Member) => boolean;
}

/**
 * What another member tells about the new version.
 * - `none`: nothing, because it has another version.
 * - `pending`: nothing yet, because its own update has still to replace it.
 * - `unproven`: it has the version, and is not healthy in it, or not for long enough.
 * - `unknown`: it is stopped, and may have failed in the version before that.
 * - `failed`: its update to the version was rolled back or paused, or it crashes in it again and again.
 */
export type Trial = 'none' | 'pending' | 'unproven' | 'unknown' | 'failed' | 'passed';

export type Objection<Member> =
  /** `member` would come to a node that `other` has, or gets too. */
  | { readonly kind: 'shared node'; readonly member: Member; readonly other: Member; readonly nodeId: string }
  /** The group needs `member`, because `other` is not healthy, or because the new version has failed there. */
  | { readonly kind: 'missing member'; readonly member: Member; readonly other: Member }
  /** All are healthy, and too many would stop at once. */
  | { readonly kind: 'no majority'; readonly stopped: readonly Member[] };

/** What is wrong with the group that the change would leave behind. Undefined if the change may go ahead. */
export function objectionTo<Member extends MemberState>(
  change: GroupChange<Member>,
  members: readonly Member[],
): Objection<Member> | undefined {
  const shared = sharedNode(change, members);
  if (shared !== undefined) return shared;
  const harmed = change.stops.filter((member) => isHarmed(member, change));
  const keepsMajority = hasMajorityWithout(change.stops, members);
  for (const member of harmed) {
    const others = members.filter((other) => other !== member);
    const other =
      change.update === undefined
        ? others.find((one) => isMissed(one, keepsMajority))
        : awaitedByUpdate(member, others, change.update, keepsMajority);
    if (other !== undefined) return { kind: 'missing member', member, other };
  }
  // A group of one or two has no majority without any of its members. Those may still stop one at a time.
  return harmed.length > 1 && !keepsMajority ? { kind: 'no majority', stopped: harmed } : undefined;
}

export function hasMajorityWithout<Member extends MemberState>(
  stops: readonly Member[],
  members: readonly Member[],
): boolean {
  return members.filter((member) => isRunning(member) && !stops.includes(member)).length > members.length / 2;
}

export function isRunning<Member extends MemberState>(
  member: Member,
): member is Member & { readonly kind: 'healthy' | 'unknown' } {
  return member.kind === 'healthy' || member.kind === 'unknown';
}

/** Members that share a node already are no fault of a change that leaves them there. */
function sharedNode<Member extends MemberState>(
  { placements = new Map() }: GroupChange<Member>,
  members: readonly Member[],
): Objection<Member> | undefined {
  for (const [member, nodeId] of placements) {
    if (nodeId === member.nodeId) continue;
    const other = members.find((one) => one !== member && (placements.get(one) ?? one.nodeId) === nodeId);
    if (other !== undefined) return { kind: 'shared node', member, other, nodeId };
  }
  return undefined;
}

/** Whether the stop takes anything from the group. If not, it never waits, because it may repair the member. */
function isHarmed<Member extends MemberState>(member: Member, { staysStopped, update }: GroupChange<Member>): boolean {
  if (isRunning(member) || update?.wasHealthy === true) return true;
  return staysStopped === true && member.kind !== 'stopped';
}

/** A node may stay away for long, so a group that keeps its majority does not wait for it. */
function isMissed({ kind }: MemberState, keepsMajority: boolean): boolean {
  return kind === 'without node' ? !keepsMajority : kind !== 'healthy';
}

function awaitedByUpdate<Member extends MemberState>(
  member: Member,
  others: readonly Member[],
  update: MemberUpdate<Member>,
  keepsMajority: boolean,
): Member | undefined {
  const doubtful = others.find((other) => ['unproven', 'unknown', 'failed'].includes(update.trialOn(other)));
  // Its own version has stopped working too, so only a failure of the new one speaks against trying that.
  if (!isRunning(member) && member.isFailing === true) return doubtful;
  const coming = others.find((other) => other.kind === 'starting' || other.kind === 'unknown' || update.isFresh(other));
  // The last healthy member may be the reason why most others fail. Its update is then their repair.
  const failing = others.filter(
    (other) => other.kind === 'unhealthy' && other.isFailing === true && update.trialOn(other) !== 'pending',
  );
  const isBroken = failing.length > (others.length + 1) / 2;
  if (isBroken && update.isRecent && (doubtful === undefined || update.goesBack)) return coming;
  return doubtful ?? coming ?? others.find((other) => isMissed(other, keepsMajority));
}

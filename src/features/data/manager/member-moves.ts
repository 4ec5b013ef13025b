// Describes a move, a restore or an assignment of volumes to the rule for replicated groups (`specs/member-rule.ts`), as a whole.
import { nodeName } from '../../../api/index.js';
import { compareTexts, refusal } from '../../../base/index.js';
import { servicesGroupedWith } from '../../../specs/groups.js';
import {
  hasMajority,
  isStuck,
  membersWith,
  memberWords,
  objectsIn,
  type Member,
} from '../../../specs/member-health.js';
import { hasMajorityWithout, isRunning, objectionTo, type Objection } from '../../../specs/member-rule.js';
import { memberKeyOf, memberOf } from '../../../specs/members.js';
import type { ReadTransaction } from '../../../store/index.js';
import { dataRecord, isPerSlot, moveTarget, volumeInSlot, volumePatterns } from '../model/index.js';
import { servicesTiedTo } from './users.js';

const VERBS = { move: 'move', restore: 'restore', assignment: 'assign' } as const;

/** The id of a node, by the name of a volume. */
export type VolumePlaces = ReadonlyMap<string, string>;

/** A replicated group, and what a command does to it. */
interface AffectedGroup {
  readonly members: readonly Member[];
  readonly stops: readonly Member[];
  readonly placements: ReadonlyMap<Member, string>;
}

/** Refuses a move that would leave two members on one node, or stop a member that its group needs. */
export function checkMembers(
  tx: ReadTransaction,
  volumes: readonly string[],
  nodeId: string,
  planned: VolumePlaces,
): void {
  for (const group of groupsAffectedBy(tx, new Map(volumes.map((volume) => [volume, nodeId])), planned)) {
    const objection = objectionTo(group, group.members);
    if (objection !== undefined) throw refusal(objectionWords(tx, 'move', objection));
  }
}

/** The name of the member with which the member of this volume would share the node. */
export function otherMemberOn(tx: ReadTransaction, volume: string, nodeId: string): string | undefined {
  for (const { members, placements } of groupsAffectedBy(tx, new Map([[volume, nodeId]]), new Map())) {
    const objection = objectionTo({ stops: [], placements }, members);
    if (objection?.kind === 'shared node') return objection.other.name;
  }
  return undefined;
}

/** Warns if an assignment would stop a member that its group needs. It is the last resort, so it is not refused. */
export function neededMemberWarnings(
  tx: ReadTransaction,
  volumes: readonly string[],
  nodeId: string,
): readonly string[] {
  const targets = new Map(volumes.map((volume) => [volume, nodeId]));
  return groupsAffectedBy(tx, targets, new Map()).flatMap(({ members, stops }) => {
    const objection = objectionTo({ stops: stops.filter((member) => member.nodeId !== nodeId) }, members);
    return objection === undefined ? [] : objectionWords(tx, 'assignment', objection);
  });
}

/**
 * Refuses a restore that would take a member from a node that is up to the node of another, or that would take the
 * majority from its group. A restore of all members that run sets the whole group back, which needs that outage.
 * @param lost those of the targets whose volumes have lost their node. The restore chooses for them, or warns.
 * @param mayStopAll whether the outage is needed even if some members keep running.
 * @param mayShare whether the members return to their own files, wherever the others are. The plan then warns.
 */
export function checkMembersOfRestore(
  tx: ReadTransaction,
  targets: VolumePlaces,
  lost: VolumePlaces,
  { mayStopAll, mayShare }: Readonly<Record<'mayStopAll' | 'mayShare', boolean>>,
): void {
  for (const group of groupsAffectedBy(tx, targets, lost)) {
    const stops = !mayStopAll && takesMajority(group) ? group.stops : [];
    const objection = objectionTo({ stops, ...(!mayShare && { placements: group.placements }) }, group.members);
    if (objection !== undefined) throw refusal(objectionWords(tx, 'restore', objection));
  }
}

/** Whether a restore of this volume alone is refused, because its group cannot spare the member now. */
export function isMemberNeeded(tx: ReadTransaction, volume: string, nodeId: string): boolean {
  return groupsAffectedBy(tx, new Map([[volume, nodeId]]), new Map()).some(takesMajority);
}

function takesMajority({ members, stops }: AffectedGroup): boolean {
  const isWhole = members.filter(isRunning).every((member) => stops.includes(member));
  return !isWhole && hasMajority(members) && !hasMajorityWithout(stops, members);
}

/**
 * The groups with members that stop when the volumes go to these nodes. A member counts as being where its volumes are,
 * whether or not it runs, or else where another move is taking them.
 */
function groupsAffectedBy(tx: ReadTransaction, targets: VolumePlaces, planned: VolumePlaces): readonly AffectedGroup[] {
  const tied = servicesTiedTo(tx, [...targets.keys()]).filter((service) => memberOf(service) !== undefined);
  const homeOf = (volume: string): string | undefined => {
    const record = dataRecord(tx, volume);
    const elsewhere = record && !targets.has(volume) ? moveTarget(record) : '';
    return planned.get(volume) ?? (elsewhere || record?.nodeId);
  };
  return [...new Map(tied.map((service) => [memberKeyOf(service), service])).values()].map((service) => {
    const members = membersWith(service, objectsIn(tx))
      .toSorted((a, b) => compareTexts(a.name, b.name))
      .map((member) => {
        const [home = member.nodeId] = volumesOf(tx, member).flatMap((volume) => homeOf(volume) ?? []);
        return { ...member, nodeId: home };
      });
    const placements = new Map(
      members.flatMap((member) => {
        const [nodeId] = volumesOf(tx, member).flatMap((volume) => targets.get(volume) ?? []);
        return nodeId === undefined ? [] : [[member, nodeId] as const];
      }),
    );
    return { members, stops: [...placements.keys()], placements };
  });
}

function objectionWords(tx: ReadTransaction, command: keyof typeof VERBS, objection: Objection<Member>): string {
  const yourself = 'yourself with swarmctl stack stop';
  if (objection.kind === 'no majority') {
    const names = objection.stopped
      .map(({ name }) => name)
      .sort()
      .join(' and ');
    const whole = command === 'restore' ? ', name the volumes of all members to set the whole group back' : '';
    return `the ${command} would stop ${names} at once, and take the majority from their group: ${VERBS[command]} one at a time${whole}, or stop them ${yourself}`;
  }
  const { member, other } = objection;
  if (objection.kind === 'missing member') {
    const remedy = isStuck(other)
      ? `repair that one first, or stop this one ${yourself}`
      : 'try again when that one is healthy';
    return `the ${command} would stop ${member.name}, and its group lacks ${memberWords(other)}: ${remedy}`;
  }
  const node = tx.get('node', objection.nodeId);
  return (
    `the ${command} would leave ${member.name} and ${other.name} on ${node && nodeName(node)}, and each member of ` +
    `${memberOf(member.service)} needs a node of its own: ${VERBS[command]} each member to another node, and add one if none is free`
  );
}

/** The volumes that tie the member to a node: its own, and those of the services that run on one node with it. */
function volumesOf(tx: ReadTransaction, { service, slot }: Member): readonly string[] {
  const own = volumePatterns(service).map((pattern) => (isPerSlot(pattern) ? volumeInSlot(pattern, slot) : pattern));
  return [...own, ...servicesGroupedWith(tx, [service]).flatMap(volumePatterns)];
}

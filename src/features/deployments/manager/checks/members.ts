import { hasHealthCheck, nameOf, nodeName, type Service } from '../../../../api/index.js';
import { listOf } from '../../../../base/index.js';
import { MEMBER_OF_LABEL } from '../../../../specs/labels.js';
import { fellowMembers, isScaledToZero, memberCount, memberOf } from '../../../../specs/members.js';
import { dataRecord, isPerSlot, volumeInSlot, volumePatterns } from '../../../data/model/index.js';
import { writtenServices, type Change, type Problem } from './change.js';
import { cutOffMembers, removedMembers } from './member-changes.js';

/**
 * Warns of a replicated group that could not stay available: it has fewer than three members, more members than nodes,
 * or a member without a health check. It warns only when a service joins the group or the group's size changes. It
 * also finds the changes of `member-changes.ts`, which alone can refuse a deployment.
 */
export function weakGroups(change: Change): readonly Problem[] {
  const problems = writtenServices(change).flatMap(({ name, old, next }) => {
    const group = memberOf(next);
    const size = sizeOf(next, change.after);
    const isAsBefore = old !== undefined && memberOf(old) === group && sizeOf(old, change.before) === size;
    if (group === undefined || isAsBefore || isScaledToZero(next)) return [];
    const undeclared = fellowMembers(next, change.after)
      .map(nameOf)
      .filter((fellow) => !change.written.has(fellow));
    const counting =
      change.kind === 'deployment' && undeclared.length > 0
        ? `, counting ${listOf(undeclared)} from earlier deployments`
        : '';
    const texts = [
      size === 1 && `${name} is the only member of ${group}: give the others the same label ${MEMBER_OF_LABEL}`,
      size === 2 && `${group} has two members, so it loses its majority with either of them: add a third`,
      size > change.facts.nodes.length &&
        `${group} has ${size} members${counting}, and each needs a node of its own: add nodes, or remove members`,
      !hasHealthCheck(next.spec?.task) &&
        `${name} has no health check, so an update cannot tell when it has rejoined ${group}: add one`,
    ];
    return texts.filter((text) => text !== false).map((text) => ({ service: name, text }));
  });
  return [
    ...problems,
    ...membersScaledToZero(change),
    ...returningMembers(change),
    ...cutOffMembers(change),
    ...removedMembers(change),
  ];
}

/** Warns that a member which is scaled to 0 still counts, unless all others are scaled to 0 too. */
function membersScaledToZero(change: Change): readonly Problem[] {
  return writtenServices(change).flatMap(({ name, old, next }) => {
    const isNews =
      isScaledToZero(next) && (old === undefined || !isScaledToZero(old) || memberOf(old) !== memberOf(next));
    if (!isNews || fellowMembers(next, change.after).every(isScaledToZero)) return [];
    const text =
      `${name} stays a member of ${memberOf(next)} at 0 replicas, so updates and drains of the others wait for it: ` +
      `to shrink the group, remove the service or its label ${MEMBER_OF_LABEL}`;
    return { service: name, text };
  });
}

/** A member that was removed holds no node. If it is added again, it returns to its volumes all the same. */
function returningMembers(change: Change): readonly Problem[] {
  const { tx, after } = change;
  return writtenServices(change).flatMap(({ name, old, next }) => {
    const isAdded =
      old === undefined ? fellowMembers(next, change.before).length > 0 : memberCount(next) > memberCount(old);
    if (memberOf(next) === undefined || !isAdded) return [];
    const homes = [next, ...fellowMembers(next, after)].flatMap((service) => homesOf(tx, service));
    return [...Map.groupBy(homes, ({ nodeId }) => nodeId)].flatMap(([nodeId, members]) => {
      const node = tx.get('node', nodeId);
      if (node === undefined || members.length < 2) return [];
      const names = members.map(({ member }) => member).join(' and ');
      const text =
        `${names} have their volumes on ${nodeName(node)}, and are members of ` +
        `${memberOf(next)}, so the loss of that node would stop them together: give each a node of its own with swarmctl data move`;
      return { service: name, text };
    });
  });
}

/** The nodes that have the volumes of a service's members. */
function homesOf(tx: Change['tx'], service: Service): readonly { readonly member: string; readonly nodeId: string }[] {
  const count = memberCount(service);
  const patterns = volumePatterns(service).filter((pattern) => count === 1 || isPerSlot(pattern));
  return Array.from({ length: count }, (_, at) => BigInt(at + 1)).flatMap((slot) => {
    const [record] = patterns.flatMap((pattern) => dataRecord(tx, volumeInSlot(pattern, slot)) ?? []);
    const member = count > 1 ? `${nameOf(service)}.${slot}` : nameOf(service);
    return record === undefined ? [] : { member, nodeId: record.nodeId };
  });
}

function sizeOf(service: Service, all: readonly Service[]): number {
  return [service, ...fellowMembers(service, all)].reduce((sum, one) => sum + memberCount(one), 0);
}

// The nodes of a replicated group's members. A member keeps the node of its volumes while it does not run.
import { isOnNode, isRunnable, nameOf, type Node, type Service } from '../../../api/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { servicesGroupedWith } from '../../../specs/groups.js';
import { storedFellows, memberCount, memberOf } from '../../../specs/members.js';
import { DirtyCheck } from '../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { nodeTrouble } from './data-record.js';
import { dataRecord, servicesOf } from './data-records.js';
import { isPerSlot, volumeInSlot, volumePatterns } from './local-volumes.js';

/** One member, and where it is. */
export interface MemberPlace {
  /** The name of its service, with the slot if the service has several replicas. */
  readonly name: string;
  readonly service: Service;
  /** The recorded volumes that tie it to a node: its own, and those of the services that run on one node with it. */
  readonly volumes: readonly string[];
  /** The node of its volumes, or else that of its last task. Empty if it has never had one. */
  readonly nodeId: string;
}

/** All members of the service's group. Empty without a group, and for a group of one, which has no second copy. */
export function memberPlaces(tx: ReadTransaction, service: Service): readonly MemberPlace[] {
  if (memberOf(service) === undefined) return [];
  const group = [service, ...storedFellows(tx, service)];
  const places = group.flatMap((one) => placesIn(tx, one));
  return places.length > 1 ? places : [];
}

/** The members that one of the volumes ties to its node. */
export function membersTiedTo(tx: ReadTransaction, volumes: readonly string[]): readonly MemberPlace[] {
  const users = servicesOf(tx, volumes);
  return [...new Set([...users, ...servicesGroupedWith(tx, users)])].flatMap((service) =>
    memberPlaces(tx, service).filter(
      (member) => member.service.id === service.id && member.volumes.some((volume) => volumes.includes(volume)),
    ),
  );
}

/** The members on the node that are in a group with one that mounts the volumes. */
export function otherMembersOn(
  tx: ReadTransaction,
  nodeId: string,
  volumes: readonly string[],
): readonly MemberPlace[] {
  const tied = membersTiedTo(tx, volumes);
  const coming = tied.filter((member) => member.nodeId !== nodeId).map(({ service }) => service);
  // A replica that scaling has removed returns to its volume when it is added again.
  const scaledDown = servicesOf(tx, volumes).filter(
    (service) => memberCount(service) > 1 && !tied.some((member) => member.service.id === service.id),
  );
  const there = [...coming, ...scaledDown]
    .flatMap((service) => memberPlaces(tx, service))
    .filter((one) => one.nodeId === nodeId);
  return [...new Map(there.map((member) => [member.name, member])).values()];
}

/** The nodes that could take a member of the service: active, within its constraints, and without another member. */
export function freeNodes(tx: ReadTransaction, service: Service): readonly Node[] {
  const taken = new Set(memberPlaces(tx, service).map(({ nodeId }) => nodeId));
  const check = new DirtyCheck();
  return tx
    .find('node', by.all())
    .filter((node) => !taken.has(node.id) && nodeTrouble(node) === undefined)
    .filter((node) => runsSwarmd(node) && check.fits(service, node));
}

function placesIn(tx: ReadTransaction, service: Service): readonly MemberPlace[] {
  const tasks = tx.find('task', by.service(service.id));
  const usedSlots = new Set(tasks.filter(isRunnable).map(({ slot }) => slot));
  // A service that is stopped or scaled to 0 keeps its volumes.
  const firstSlots = Array.from({ length: Math.max(1, memberCount(service)) }, (_, at) => BigInt(at + 1));
  const slots = usedSlots.size > 0 ? [...usedSlots] : firstSlots;
  const patterns = new Set([service, ...servicesGroupedWith(tx, [service])].flatMap(volumePatterns));
  return slots.map((slot) => {
    const records = [...patterns].flatMap(
      (pattern) => dataRecord(tx, isPerSlot(pattern) ? volumeInSlot(pattern, slot) : pattern) ?? [],
    );
    const placed = tasks.filter((task) => task.slot === slot && isOnNode(task));
    return {
      name: slots.length > 1 ? `${nameOf(service)}.${slot}` : nameOf(service),
      service,
      volumes: records.map(({ volume }) => volume),
      nodeId: (records[0] ?? placed.find(isRunnable) ?? placed[0])?.nodeId ?? '',
    };
  });
}

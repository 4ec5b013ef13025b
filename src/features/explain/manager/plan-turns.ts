import type { PlanServiceResponse, Service } from '../../../api/index.js';
import { replicasWithoutNode } from '../../../specs/awaited-nodes.js';
import { membersWith, objectsIn, type Member } from '../../../specs/member-health.js';
import { hasMajorityWithout, isRunning } from '../../../specs/member-rule.js';
import { memberOf } from '../../../specs/members.js';
import { replicaKey, sampleOf } from '../../../specs/replicas.js';
import { by, type ReadTransaction } from '../../../store/index.js';

/** A change of these fields may be another reason why a task finds no node. */
const PLACING_FIELD = /^(task\.(placement|resources)|endpoint)/;

/** The plan with what its replacements wait for: the other members of a replicated group, and nodes that are away. */
export function withTurns(tx: ReadTransaction, service: Service, plan: PlanServiceResponse): PlanServiceResponse {
  if (!plan.slots.some(({ wave }) => wave > 0n)) return plan;
  const members = membersWith(service, objectsIn(tx));
  const group = members.length > 1 ? (memberOf(service) ?? '') : '';
  const unplaced = plan.slots.flatMap(({ slot, start }) => (start?.error ? slot : []));
  const awaited =
    unplaced.length > 0 ? nodeOfSlots(tx, service, plan, sampleOf(unplaced)) : nodeOfMajority(service, members);
  const order = `the members of ${group} are replaced one at a time; each old task stops before the new one starts`;
  return { ...plan, memberOf: group, awaitedNode: awaited ?? '', order: group === '' ? plan.order : order };
}

/** The node for which these slots wait already. Undefined if any of them has another reason to find none. */
function nodeOfSlots(
  tx: ReadTransaction,
  service: Service,
  { changes }: PlanServiceResponse,
  slots: readonly string[],
): string | undefined {
  if (changes.some(({ field }) => PLACING_FIELD.test(field))) return undefined;
  const keys = new Set(slots);
  const tasks = tx.find('task', by.service(service.id)).filter((task) => keys.has(replicaKey(service, task)));
  const waiting = replicasWithoutNode(service, tasks, objectsIn(tx).nodes);
  const awaited = slots.map((slot) => waiting.get(slot)?.awaited);
  return awaited.includes(undefined) ? undefined : awaited[0];
}

/** A node without which the group cannot spare the service's member. One that does not run is replaced at once. */
function nodeOfMajority({ id }: Service, members: readonly Member[]): string | undefined {
  const own = members.find((member) => member.service.id === id && isRunning(member));
  if (own === undefined || hasMajorityWithout([own], members)) return undefined;
  return members.find((member) => member.kind === 'without node')?.awaited;
}

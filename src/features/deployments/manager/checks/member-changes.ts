// Changes that a replicated group cannot make one member at a time.
import {
  DataLoss_Kind,
  hasHealthCheck,
  isPaused,
  isRunnable,
  nameOf,
  serviceNetworks,
  shareNetwork,
  taskNetworks,
  type DataLoss,
  type Service,
  type Task,
} from '../../../../api/index.js';
import { cached, listOf } from '../../../../base/index.js';
import { inOrderOfKeeping } from '../../../../manager/orchestrator/slot-order.js';
import { groupTasks } from '../../../../manager/orchestrator/slot.js';
import { isUp } from '../../../../manager/orchestrator/task.js';
import { lossOfKind } from '../../../../specs/losses.js';
import { takesTasksFromGroup } from '../../../../specs/member-departures.js';
import { membersWith, type SwarmObjects } from '../../../../specs/member-health.js';
import { isRunning } from '../../../../specs/member-rule.js';
import { sameVersion } from '../../../../specs/member-versions.js';
import { failureOn } from '../../../../specs/member-waits.js';
import { fellowMembers, isScaledToZero, memberCount, memberKeyOf, memberOf } from '../../../../specs/members.js';
import { by } from '../../../../store/index.js';
import { firstNodeOf } from '../../../data/model/index.js';
import { problemWith, writtenServices, type Change, type Problem } from './change.js';

type Networks = ReturnType<typeof serviceNetworks>;

/**
 * Finds members whose new tasks would share no network with the members that they reach now. The first one could not
 * rejoin its group, and the others may wait for it for ever. The user can accept that, because not every health check
 * needs the other members.
 */
export function cutOffMembers(change: Change): readonly Problem[] {
  const { tasksOf } = swarmBefore(change);
  return writtenServices(change).flatMap(({ name, old, next }) => {
    if (old === undefined || memberOf(next) === undefined || isScaledToZero(next)) return [];
    const running = [old, ...fellowMembers(next, change.after)].flatMap((service) =>
      tasksOf(service.id)
        .filter(isUp)
        .map((task) => ({ task, networks: taskNetworks(task, old) })),
    );
    const isCutOff = running.some(({ task, networks }) => {
      const others = running.filter((other) => other.task.serviceId !== old.id || other.task.slot !== task.slot);
      const reachesOne = (own: Networks): boolean => others.some((other) => shareNetwork(own, other.networks));
      return task.serviceId === old.id && reachesOne(networks) && !reachesOne(serviceNetworks(next.spec));
    });
    if (!isCutOff) return [];
    const outcome = hasHealthCheck(next.spec?.task)
      ? 'so the update never ends if its health check needs them'
      : 'until they have moved too';
    const text = `an updated member of ${memberOf(next)} would share no network with those that wait for it, ${outcome}`;
    const remedy =
      'first give the members both the old and the new network, and remove the old one when that update is over';
    return problemWith(name, lossOfKind(DataLoss_Kind.OUTAGE, name, text, remedy));
  });
}

/** Finds what the departure of members would do to the rest of their group. */
export function removedMembers(change: Change): readonly Problem[] {
  const remaining = new Map(change.after.map((service) => [service.id, service]));
  const leaving = change.before.filter((service) => takesTasksFromGroup(service, remaining.get(service.id)));
  const keptOf = ({ id }: Service): number => {
    const next = remaining.get(id);
    return next === undefined || isScaledToZero(next) ? 0 : memberCount(next);
  };
  const shrunk = leaving.filter((service) => !isScaledToZero(service) && keptOf(service) < memberCount(service));
  const keptSlotsOf = cached((service: Service) => slotsToKeep(change, service).slice(0, keptOf(service)));
  const majorities = lostMajorities(shrunk, swarmBefore(change), keptSlotsOf).filter(({ service }) =>
    [service, ...fellowMembers(service, change.after)].some((one) => keptOf(one) > 0),
  );
  return [
    ...leaving.flatMap((service) => forgottenFailure(change, service)),
    ...majorities.map(({ service, loss }) => problemWith(nameOf(service), loss)),
  ];
}

/** A deployment tries a paused update again. Without the member that has failed, nothing would hold that update up. */
function forgottenFailure(change: Change, leaving: Service): readonly Problem[] {
  const { nowMs } = change;
  if (nowMs === undefined) return [];
  const swarm = swarmBefore(change);
  const waiting = writtenServices(change).filter(({ old, next }) => {
    if (old === undefined || old.id === leaving.id || memberKeyOf(old) !== memberKeyOf(leaving)) return false;
    // A member that loses its label too is meant to get its update anyway.
    if (memberOf(next) === undefined || !sameVersion(old.spec?.task, next.spec?.task)) return false;
    // At 0 replicas, the pause of the others is all that is left of the failure.
    const isPausedForIt = isScaledToZero(leaving) && isPaused(old);
    const waitsForIt = (task: Task): boolean =>
      !sameVersion(old.spec?.task, task.spec) &&
      (isPausedForIt || failureOn(leaving, old, task, swarm, nowMs) !== undefined);
    return swarm.tasksOf(old.id).filter(isUp).some(waitsForIt);
  });
  if (waiting.length === 0) return [];
  const text =
    `without ${nameOf(leaving)}, the version that has failed on it would reach ${listOf(waiting.map(({ name }) => name))}: ` +
    'correct that version or go back to the earlier one, in this deployment or before it';
  return [{ service: nameOf(leaving), text, isCertain: true }];
}

/**
 * The groups that would be left without a healthy majority of their present members, each with one of its services.
 * @param keptSlotsOf the replicas that stay of a service that shrinks.
 */
export function lostMajorities(
  shrunk: readonly Service[],
  swarm: SwarmObjects,
  keptSlotsOf: (service: Service) => readonly bigint[] = () => [],
): readonly { readonly service: Service; readonly loss: DataLoss }[] {
  const groups = Map.groupBy(
    shrunk.filter((service) => memberOf(service) !== undefined),
    memberKeyOf,
  );
  return [...groups.values()].flatMap(([first]) => {
    if (first === undefined) return [];
    const members = membersWith(first, swarm);
    const staying = members.filter(
      ({ service, slot }) => shrunk.every(({ id }) => id !== service.id) || keptSlotsOf(service).includes(slot),
    );
    const stopping = members.filter((member) => isRunning(member) && !staying.includes(member));
    if (stopping.length === 0 || staying.filter(isRunning).length > members.length / 2) return [];
    const group = memberOf(first) ?? '';
    const text = `stopping ${listOf(stopping.map(({ name }) => name))} leaves ${group} without a healthy majority`;
    const remedy = staying.every(isRunning)
      ? 'remove or replace one member at a time; to stop them all, use swarmctl stack stop'
      : 'first repair the other members';
    return {
      service: first,
      loss: lossOfKind(DataLoss_Kind.OUTAGE, `${group}.majority`, text, `to avoid an outage, ${remedy}`),
    };
  });
}

/** In the orchestrator's order. The time only ranks replicas that run, which all count the same for a majority. */
function slotsToKeep(change: Change, service: Service): readonly bigint[] {
  const { tx, nowMs = 0 } = change;
  const tasks = swarmBefore(change).tasksOf(service.id);
  const slots = groupTasks(tasks.filter(isRunnable), ({ slot }) => slot);
  const [nodeOf, firstNode] = [(id: string) => tx.get('node', id), () => firstNodeOf(tx, service)];
  return inOrderOfKeeping(slots.values(), { service, tasks, nodeOf, firstNode, nowMs }).map(([{ slot }]) => slot);
}

function swarmBefore({ before, facts, tx }: Change): SwarmObjects {
  const tasksOf = (serviceId: string): readonly Task[] => {
    const known = facts.tasks.filter((task) => task.serviceId === serviceId);
    return known.length > 0 ? known : tx.find('task', by.service(serviceId));
  };
  return { services: () => before, tasksOf, nodes: () => facts.nodes };
}

// How the members of a replicated group are doing, and when one of them may be stopped.
import {
  effectiveUpdate,
  hasHealthCheck,
  isDown,
  isDrained,
  isRunnable,
  isUpdating,
  msFromDuration,
  msFromTimestamp,
  nameOf,
  NodeStatus_State,
  TaskState,
  taskState,
  type Node,
  type Service,
  type Task,
} from '../api/index.js';
import { by, type ReadTransaction } from '../store/index.js';
import { replicasWithoutNode } from './awaited-nodes.js';
import { groupKeyOf } from './groups.js';
import { fellowMembers, memberCount, memberOf } from './members.js';
import { replicasOf, THRESHOLDS, uptimeMs, type Replica } from './replicas.js';
import { isOverdue } from './waits.js';

/** For this long, an update of a broken group counts as its repair. A later outage has another cause. */
const REPAIR_MS = 10 * 60_000;

const STATE_WORDS = {
  healthy: 'which has just started',
  unknown: 'whose node is not connected',
  starting: 'which is starting',
  unhealthy: 'which is not healthy',
} as const;

/** The store, or what a client has listed. */
export interface SwarmObjects {
  readonly services: () => readonly Service[];
  readonly tasksOf: (serviceId: string) => readonly Task[];
  readonly nodes: () => readonly Node[];
}

export type Member = {
  /** The name of its service, with the slot if the service has several replicas. */
  readonly name: string;
  readonly service: Service;
} /** `unknown`: it ran, and its node has not reported since an election. */ & (
  | { readonly kind: 'healthy' | 'unknown'; readonly task: Task }
  /** `starting`: it is being replaced, and it may still get healthy in time. */
  | { readonly kind: 'starting' | 'unhealthy' }
  | { readonly kind: 'without node'; readonly awaited: string }
);

export function objectsIn(tx: ReadTransaction): SwarmObjects {
  return {
    services: () => tx.find('service', by.all()),
    tasksOf: (serviceId) => tx.find('task', by.service(serviceId)),
    nodes: () => tx.find('node', by.all()),
  };
}

/** All members of the service's group, with its own. Empty if it has no group. */
export function membersWith(service: Service, swarm: SwarmObjects): readonly Member[] {
  if (memberOf(service) === undefined) return [];
  const services = [service, ...fellowMembers(service, swarm.services())];
  return services.filter(({ pendingDelete }) => !pendingDelete).flatMap((one) => membersIn(one, swarm));
}

export function hasMajority(members: readonly Member[]): boolean {
  return members.filter(isRunning).length > members.length / 2;
}

/** Such as `2 of the 3 members of db are healthy`. */
export function healthWords(service: Service, members: readonly Member[]): string {
  const count = members.filter(isRunning).length;
  return `${count} of the ${members.length} members of ${memberOf(service)} ${count === 1 ? 'is' : 'are'} healthy`;
}

/** Such as `member shop_db2, which is not healthy`. */
export function memberWords(member: Member): string {
  if (member.kind === 'without node') return `member ${member.name} on ${member.awaited}`;
  return `member ${member.name}, ${STATE_WORDS[member.kind]}`;
}

/**
 * Another member that is not healthy, for which a drain or a move of this task waits. A task that is not running never
 * waits.
 */
export function missingBeside(task: Task, members: readonly Member[]): Member | undefined {
  if (!members.some((member) => runs(member, task))) return undefined;
  return members.find((member) => member.kind !== 'healthy' && !runs(member, task));
}

/** The member for which an update has to wait before it stops the task. */
export function awaitedMember(service: Service, task: Task, swarm: SwarmObjects, nowMs: number): Member | undefined {
  const members = membersWith(service, swarm);
  // A member that is not healthy is replaced at once, which may repair it.
  if (!members.some((member) => runs(member, task))) return undefined;
  const others = members.filter((member) => !runs(member, task));
  const coming = others.find(
    (member) => member.kind === 'starting' || member.kind === 'unknown' || isFresh(member, nowMs),
  );
  if (coming !== undefined) return coming;
  // An update alone never breaks a majority. So the group was broken before, and updating this member may repair it.
  const isBroken = others.filter(({ kind }) => kind === 'unhealthy').length > members.length / 2;
  if (isBroken && isRecentUpdate(service, nowMs)) return undefined;
  const keepsMajority = members.filter(isRunning).length - 1 > members.length / 2;
  return others.find(({ kind }) => kind === 'unhealthy' || (kind === 'without node' && !keepsMajority));
}

/** The member for which the service's update waits now, with a new task that is prepared. */
export function memberInTheWay(service: Service, swarm: SwarmObjects, nowMs: number): Member | undefined {
  if (memberOf(service) === undefined) return undefined;
  const tasks = swarm.tasksOf(service.id).filter(isRunnable);
  const standby = tasks.find((task) => task.standby !== undefined && taskState(task) === TaskState.READY);
  const incumbent = tasks.find(({ id }) => id === standby?.standby?.taskId);
  return incumbent && awaitedMember(service, incumbent, swarm, nowMs);
}

/**
 * Whether a safe drain stops the task instead of moving it, because other members take over its work. The same holds
 * for tasks that are grouped on one node with a member.
 */
export function stopsInPlace(own: Service, task: Task, swarm: SwarmObjects): boolean {
  const isRedundant = (service: Service): boolean => {
    const members = membersWith(service, swarm);
    const here = members.filter((member) => isRunning(member) && member.task.nodeId === task.nodeId);
    return members.length > 1 && here.length <= 1;
  };
  const key = groupKeyOf(own);
  return (key === undefined ? [own] : swarm.services().filter((service) => groupKeyOf(service) === key)).some(
    isRedundant,
  );
}

/** Whether the member will not become healthy by waiting. */
export function isStuck({ kind }: Member): boolean {
  return kind === 'unhealthy' || kind === 'without node';
}

function membersIn(service: Service, swarm: SwarmObjects): readonly Member[] {
  const wanted = memberCount(service);
  const tasks = swarm.tasksOf(service.id);
  const waiting = replicasWithoutNode(service, tasks, swarm.nodes);
  const replicas = replicasOf(service, tasks).filter(({ live }) => live.length > 0);
  const existing = replicas.slice(0, wanted).map((replica): Member => {
    const name = wanted > 1 ? `${nameOf(service)}.${replica.key}` : nameOf(service);
    const task = replica.running;
    const node = task && swarm.nodes().find(({ id }) => id === task.nodeId);
    if (task !== undefined && node !== undefined && !isDown(node) && !isDrained(node)) {
      return { name, service, kind: node.status?.state === NodeStatus_State.READY ? 'healthy' : 'unknown', task };
    }
    const awaited = waiting.find(({ key }) => key === replica.key)?.awaited;
    if (awaited !== undefined) return { name, service, kind: 'without node', awaited };
    // Its node was just lost, or the scheduler has yet to look at its next task.
    const isUndecided = task !== undefined || replica.live.some(({ nodeId, status }) => nodeId === '' && !status?.err);
    const isComing = isUndecided || (isUpdating(service) && isStarting(replica));
    return { name, service, kind: isComing ? 'starting' : 'unhealthy' };
  });
  const absent: Member = { name: nameOf(service), service, kind: 'unhealthy' };
  return [...existing, ...Array.from({ length: wanted - existing.length }, () => absent)];
}

/**
 * Whether a replica's next task is on its way. A task with a volume gets its node only after the previous one has
 * stopped.
 */
function isStarting({ tasks, live }: Replica): boolean {
  const isStopping = tasks.some((task) => !isRunnable(task) && taskState(task) === TaskState.RUNNING);
  return live.some((task) => !isOverdue(task) && (isStopping || task.nodeId !== ''));
}

/** Whether the pause after its update still lasts. Without a health check, a task must first run for a moment. */
function isFresh(member: Member, nowMs: number): boolean {
  if (member.kind !== 'healthy') return false;
  const delayMs = msFromDuration(effectiveUpdate(member.service.spec?.update).delay) ?? 0;
  const steadyMs = hasHealthCheck(member.task.spec) ? 0 : THRESHOLDS.deployment.steadyMs;
  return uptimeMs(member.task, nowMs) < Math.max(delayMs, steadyMs);
}

function isRecentUpdate({ updateStatus }: Service, nowMs: number): boolean {
  return Math.abs(nowMs - msFromTimestamp(updateStatus?.startedAt)) < REPAIR_MS;
}

function isRunning(member: Member): member is Member & { readonly task: Task } {
  return member.kind === 'healthy' || member.kind === 'unknown';
}

function runs(member: Member, { id }: Task): boolean {
  return isRunning(member) && member.task.id === id;
}

// How the members of a replicated group are doing.
import {
  isDown,
  isDrained,
  isRunnable,
  isStandingBy,
  isUpdating,
  nameOf,
  NodeStatus_State,
  statusMs,
  TaskState,
  taskState,
  type Node,
  type Service,
  type Task,
} from '../api/index.js';
import { by, type ReadTransaction } from '../store/index.js';
import { replicasWithoutNode } from './awaited-nodes.js';
import { pinOf } from './data-pin.js';
import { groupKeyOf } from './groups.js';
import { hasMajorityWithout, isRunning } from './member-rule.js';
import { sameVersion } from './member-versions.js';
import { fellowMembers, isScaledToZero, memberCount, memberOf } from './members.js';
import { hasEndedItself, replicasOf, THRESHOLDS, uptimeMs, type Replica } from './replicas.js';
import { isHalted } from './stops.js';
import { sameProgram } from './task-dirty.js';
import { isOverdue } from './waits.js';

const STATE_WORDS = {
  healthy: 'which has just started',
  unknown: 'whose node is not connected',
  starting: 'which is starting',
  unhealthy: 'which is not healthy',
  stopped: 'which is stopped',
} as const;

/** The store, or what a client has listed. */
export interface SwarmObjects {
  readonly services: () => readonly Service[];
  readonly tasksOf: (serviceId: string) => readonly Task[];
  readonly nodes: () => readonly Node[];
}

/** `MemberState` explains the kinds. */
export type Member = {
  /** The name of its service, with the slot if the service has several replicas. */
  readonly name: string;
  readonly service: Service;
  readonly slot: bigint;
  readonly nodeId: string;
  /** Undefined if it has no task that should run. */
  readonly replica: Replica | undefined;
} & (
  | { readonly kind: 'healthy' | 'unknown'; readonly task: Task }
  | { readonly kind: 'starting' | 'unhealthy' | 'stopped' }
  | { readonly kind: 'without node'; readonly awaited: string }
);

/** A member for which an update waits. */
export type AwaitedMember = Member & {
  /** Whether it has the version that the update brings, or has failed in it. The remedy is then a rollback. */
  readonly hasNewVersion: boolean;
  /** Whether its update to that version was rolled back or paused, or it keeps crashing. It may be healthy all the same. */
  readonly hasFailed: boolean;
};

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
  return hasMajorityWithout([], members);
}

/** Such as `2 of the 3 members of db are healthy`. */
export function healthWords(service: Service, members: readonly Member[]): string {
  const count = members.filter(isRunning).length;
  return `${count} of the ${members.length} members of ${memberOf(service)} ${count === 1 ? 'is' : 'are'} healthy`;
}

/** Such as `member shop_db2, which is not healthy`. */
export function memberWords(member: Member | AwaitedMember): string {
  if (hasFailedUpdate(member)) return `member ${member.name}, on which the new version has failed`;
  if (isScaledToZero(member.service)) return `member ${member.name}, which is scaled to 0`;
  if (member.kind === 'without node') return `member ${member.name} on ${member.awaited}`;
  if (member.kind === 'healthy' && crashesBefore(member.task, member.replica) > 0)
    return `member ${member.name}, which has to stay healthy after a crash`;
  return `member ${member.name}, ${STATE_WORDS[member.kind]}`;
}

/**
 * Whether a safe drain stops the task instead of moving it, because other members take over its work. The same holds
 * for tasks that are grouped on one node with a member.
 */
export function stopsInPlace(own: Service, task: Task, swarm: SwarmObjects): boolean {
  const isRedundant = (service: Service): boolean => {
    const members = membersWith(service, swarm);
    const here = members.filter((member) => isRunning(member) && member.nodeId === task.nodeId);
    return members.length > 1 && here.length <= 1;
  };
  const key = groupKeyOf(own);
  return (key === undefined ? [own] : swarm.services().filter((service) => groupKeyOf(service) === key)).some(
    isRedundant,
  );
}

/** Whether the member will not become healthy by waiting. */
export function isStuck(member: Member | AwaitedMember): boolean {
  return ['unhealthy', 'stopped', 'without node'].includes(member.kind) || hasFailedUpdate(member);
}

/** Whether the replica is overdue, or has lately ended again and again in the version that it has now. */
export function isFailing(replica: Replica | undefined, nowMs: number): boolean {
  const { ends, recentMs } = THRESHOLDS.finding;
  const task = replica?.tasks.find((one) => isRunnable(one) && !isStandingBy(one));
  if (replica === undefined || task === undefined) return false;
  const isRecent = (old: Task): boolean => Math.abs(nowMs - statusMs(old)) < recentMs;
  return (
    isOverdue(task) || replica.ends.filter((old) => isRecent(old) && sameProgram(task.spec, old.spec)).length >= ends
  );
}

/** How often the replica has ended by itself since it got the version of this task. */
export function crashesBefore(task: Task, replica: Replica | undefined): number {
  const started = replica?.tasks.filter(hasStarted) ?? [];
  const otherVersionAt = started.findIndex(({ spec }) => !sameVersion(task.spec, spec));
  return (otherVersionAt < 0 ? started : started.slice(0, otherVersionAt)).filter(hasEndedItself).length;
}

/**
 * Whether the task follows a crash in its version, and has not run for long enough by `untilMs` to outweigh that. A
 * version that crashes again and again is healthy between two crashes.
 */
export function isOnProbation(task: Task, replica: Replica | undefined, untilMs: number): boolean {
  return uptimeMs(task, untilMs) < THRESHOLDS.member.afterCrashMs && crashesBefore(task, replica) > 0;
}

/** A task that only stood by, or whose image was missing, has tried nothing. */
export function hasStarted(task: Task): boolean {
  return task.standby === undefined && taskState(task) >= TaskState.STARTING && task.nodeId !== '';
}

function hasFailedUpdate(member: Member | AwaitedMember): boolean {
  return 'hasFailed' in member && member.hasFailed && isRunning(member);
}

function membersIn(service: Service, swarm: SwarmObjects): readonly Member[] {
  const wanted = memberCount(service);
  const isStopped = isHalted(service) || isScaledToZero(service);
  const tasks = isStopped ? [] : swarm.tasksOf(service.id);
  const waiting = replicasWithoutNode(service, tasks, swarm.nodes);
  const replicas = replicasOf(service, tasks).filter((replica) => replica.tasks.some(isRunnable));
  const pin = pinOf(service.spec?.task);
  const nameIn = (slot: bigint): string => (wanted > 1 ? `${nameOf(service)}.${slot}` : nameOf(service));
  const existing = replicas.map((replica): Member => {
    const slot = BigInt(replica.key);
    const task = replica.running;
    const last = task ?? replica.tasks.find((one) => one.nodeId !== '' && one.standby === undefined);
    const member = {
      name: nameIn(slot),
      service,
      slot,
      nodeId: task?.nodeId ?? (pin || (last?.nodeId ?? '')),
      replica,
    };
    const node = task && swarm.nodes().find(({ id }) => id === task.nodeId);
    if (task !== undefined && node !== undefined && !isDown(node) && !isDrained(node)) {
      return { ...member, kind: node.status?.state === NodeStatus_State.READY ? 'healthy' : 'unknown', task };
    }
    const awaited = waiting.get(replica.key)?.awaited;
    if (awaited !== undefined) return { ...member, kind: 'without node', awaited };
    // Its node was just lost, or the scheduler has yet to look at its next task.
    const isUndecided = task !== undefined || replica.live.some(({ nodeId, status }) => nodeId === '' && !status?.err);
    const isComing = isUndecided || (isUpdating(service) && isStarting(replica));
    return { ...member, kind: isComing ? 'starting' : 'unhealthy' };
  });
  const taken = new Set(existing.map(({ slot }) => slot));
  const absent = Array.from({ length: wanted }, (_, at) => BigInt(at + 1))
    .filter((slot) => !taken.has(slot))
    .slice(0, Math.max(0, wanted - existing.length));
  const kind = isStopped ? 'stopped' : 'unhealthy';
  return [
    ...existing,
    ...absent.map((slot): Member => ({ name: nameIn(slot), service, slot, nodeId: pin, replica: undefined, kind })),
  ];
}

/**
 * Whether a replica's next task is on its way. A task with a volume gets its node only after the previous one has
 * stopped.
 */
function isStarting({ tasks, live }: Replica): boolean {
  const isStopping = tasks.some((task) => !isRunnable(task) && taskState(task) === TaskState.RUNNING);
  return !live.some(isOverdue) && live.some((task) => isStopping || task.nodeId !== '');
}

// For which member an update, a safe drain or a move waits. They describe their next step to the rule in `member-rule.ts`.
import {
  createdMs,
  effectiveUpdate,
  hasEnded,
  hasHealthCheck,
  isPaused,
  isRunnable,
  msFromDuration,
  msFromTimestamp,
  statusMs,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  type Service,
  type Task,
  type TaskSpec,
} from '../api/index.js';
import {
  crashesBefore,
  hasStarted,
  isFailing,
  isOnProbation,
  membersWith,
  type AwaitedMember,
  type Member,
  type SwarmObjects,
} from './member-health.js';
import { hasMajorityWithout, objectionTo, type MemberUpdate, type Trial } from './member-rule.js';
import { sameVersion, sharesChange } from './member-versions.js';
import { memberOf } from './members.js';
import { hasEndedItself, THRESHOLDS, uptimeMs } from './replicas.js';
import { sameProgram } from './task-dirty.js';
import { isOverdue } from './waits.js';

/** For this long, an update of a broken group counts as its repair. */
const REPAIR_MS = 10 * 60_000;

const ROLLBACKS = new Set([
  UpdateStatus_UpdateState.ROLLBACK_STARTED,
  UpdateStatus_UpdateState.ROLLBACK_PAUSED,
  UpdateStatus_UpdateState.ROLLBACK_COMPLETED,
]);

/** The member for which the service's update has to wait before it replaces the task. */
export function awaitedMember(
  service: Service,
  task: Task,
  swarm: SwarmObjects,
  nowMs: number,
): AwaitedMember | undefined {
  const members = membersWith(service, swarm).map((one) => ({ ...one, isFailing: isFailing(one.replica, nowMs) }));
  const own = members.find((member) => member.service.id === service.id && member.slot === task.slot);
  if (own === undefined) return undefined;
  const update = updateOf(own, task, nowMs);
  const objection = objectionTo<Member>({ stops: [own], update }, members);
  if (objection?.kind !== 'missing member') return undefined;
  const trial = update.trialOn(objection.other);
  return {
    ...objection.other,
    hasNewVersion: trial === 'unproven' || trial === 'failed',
    hasFailed: trial === 'failed',
  };
}

/** The member for which the service's update waits now, with a new task that is prepared. */
export function memberInTheWay(service: Service, swarm: SwarmObjects, nowMs: number): AwaitedMember | undefined {
  if (memberOf(service) === undefined) return undefined;
  const tasks = swarm.tasksOf(service.id).filter(isRunnable);
  const standby = tasks.find((task) => task.standby !== undefined && taskState(task) === TaskState.READY);
  const incumbent = tasks.find(({ id }) => id === standby?.standby?.taskId);
  return incumbent && awaitedMember(service, incumbent, swarm, nowMs);
}

/**
 * A task of the service `other` on which the version has failed that the service's update still has to bring to `task`.
 * Undefined if that failure does not hold up the update, or no longer does.
 */
export function failureOn(
  other: Service,
  service: Service,
  task: Task,
  swarm: SwarmObjects,
  nowMs: number,
): Task | undefined {
  const members = membersWith(service, swarm);
  const own = members.find((member) => member.service.id === service.id && member.slot === task.slot);
  if (own === undefined) return undefined;
  const trials = members.filter((member) => member.service.id === other.id).map(updateOf(own, task, nowMs).trialOn);
  const update = { before: task.spec, after: service.spec?.task };
  const tried = swarm
    .tasksOf(other.id)
    .filter((old) => hasStarted(old) && sharesChange(update, { before: task.spec, after: old.spec }));
  const failed = tried.find((old) => hasEndedItself(old) || isOverdue(old));
  if (trials.includes('failed')) return failed ?? tried[0];
  return trials.every((trial) => trial === 'passed' || trial === 'none') ? undefined : failed;
}

/** The member for which a safe drain has to wait before it stops the service's member on the node, or lets it move. */
export function awaitedByDrain(service: Service, nodeId: string, swarm: SwarmObjects): Member | undefined {
  const members = membersWith(service, swarm);
  const here = members.filter((member) => member.nodeId === nodeId && member.kind !== 'stopped');
  // Members that share the node move away one at a time. One that is down cannot, and stays stopped with the node. That
  // is no harm only if the members on other nodes are a majority.
  const staysStopped = here.length === 1 || !hasMajorityWithout(here, members);
  const objections = here
    .filter((member) => member.service.id === service.id)
    .map((member) => objectionTo({ stops: [member], staysStopped }, members));
  return objections.find((objection) => objection?.kind === 'missing member')?.other;
}

/** The member without which a move would refuse to take the group's members off the node. */
export function awaitedByMove(service: Service, nodeId: string, swarm: SwarmObjects): Member | undefined {
  const members = membersWith(service, swarm);
  const here = members.filter((member) => member.nodeId === nodeId);
  const objections = here.map((member) => objectionTo({ stops: [member] }, members));
  return objections.find((objection) => objection?.kind === 'missing member')?.other;
}

/** Describes the update that would replace the member's task. */
function updateOf(own: Member, task: Task, nowMs: number): MemberUpdate<Member> {
  const { service, replica } = own;
  const isNew = ({ spec }: Task): boolean => sameProgram(service.spec?.task, spec);
  const goesBack = replica?.tasks.some((old) => old.wasHealthy === true && isNew(old) && !isNew(task)) === true;
  const sinceMs = waitingSinceMs(service, own);
  return {
    wasHealthy: task.wasHealthy === true,
    isRecent: Math.abs(nowMs - msFromTimestamp(service.updateStatus?.startedAt)) < REPAIR_MS,
    goesBack,
    trialOn: (other) =>
      !goesBack && hasGivenUp(other, service, task, sinceMs) ? 'failed' : trialOn(other, service, task, nowMs),
    isFresh: (other) => isFresh(other, nowMs),
  };
}

/** What another member tells about the version that the service's update brings to the task. */
function trialOn(other: Member, service: Service, task: Task, nowMs: number): Trial {
  const { replica, service: otherService } = other;
  if (replica === undefined) return other.kind === 'stopped' ? 'unknown' : 'none';
  const update = { before: task.spec, after: service.spec?.task };
  const current = otherService.spec?.task;
  const isCurrent = ({ spec }: Task): boolean => sameProgram(current, spec);
  if (!replica.live.every(isCurrent)) return 'pending';
  if (otherService.id === service.id && isPaused(service)) return 'failed';
  if (!sharesChange(update, { before: otherService.previousSpec?.task, after: current })) return 'none';
  if (other.kind === 'healthy' && isOnProbation(other.task, replica, nowMs))
    return crashesBefore(other.task, replica) >= THRESHOLDS.finding.ends ? 'failed' : 'unproven';
  if (other.kind === 'healthy') return isFresh(other, nowMs) ? 'unproven' : 'passed';
  if (other.kind !== 'without node') return 'unproven';
  // A task keeps its last state while its node is down.
  const last = replica.tasks.find((old) => hasStarted(old) && isCurrent(old));
  if (last === undefined) return 'none';
  const successor = replica.tasks[replica.tasks.indexOf(last) - 1];
  const lostMs = successor === undefined ? nowMs : createdMs(successor);
  return taskState(last) === TaskState.RUNNING && !isOnProbation(last, replica, lostMs) ? 'passed' : 'unproven';
}

/**
 * Whether another member has tried the same version while this update waited, and has left it again: by a rollback, or
 * for a third version without having been healthy. After a crash, a short time of health does not count.
 */
function hasGivenUp(
  { service: otherService, replica }: Member,
  service: Service,
  task: Task,
  sinceMs: number,
): boolean {
  const update = { before: task.spec, after: service.spec?.task };
  const current = otherService.spec?.task;
  const left = (replica?.tasks ?? []).filter(
    (old) => hasStarted(old) && !sameProgram(current, old.spec) && statusMs(old) >= sinceMs,
  );
  if (isRolledBack(otherService) && !isRolledBack(service))
    return left.some(({ spec }) => sharesChange(update, { before: current, after: spec }));
  const isLikeUpdate = (spec: TaskSpec | undefined): boolean =>
    sharesChange(update, { before: task.spec, after: spec });
  const tried = left.filter(({ spec }) => isLikeUpdate(spec));
  const neededMs = tried.some(hasEndedItself) ? THRESHOLDS.member.afterCrashMs : 0;
  const hasWorked = (old: Task): boolean =>
    old.wasHealthy === true && Math.abs(statusMs(old) - createdMs(old)) >= neededMs;
  return tried.length > 0 && !tried.some(hasWorked) && !isLikeUpdate(current);
}

/** Since when the member has waited for its service's version. A restart begins a new update, but the same wait. */
function waitingSinceMs({ spec, updateStatus }: Service, { replica }: Member): number {
  let sinceMs = msFromTimestamp(updateStatus?.startedAt);
  for (const task of replica?.tasks ?? []) {
    const hasWaited = task.standby !== undefined && sameVersion(spec?.task, task.spec);
    if (hasWaited && (!hasEnded(task) || statusMs(task) >= sinceMs)) sinceMs = Math.min(sinceMs, createdMs(task));
  }
  return sinceMs;
}

function isRolledBack({ updateStatus }: Service): boolean {
  return updateStatus !== undefined && ROLLBACKS.has(updateStatus.state);
}

/**
 * Whether the pause after its update still lasts. Without a health check, a task must first run for a moment. After a
 * crash in this version it must run longer, or a version that crashes again and again would pass between two crashes.
 */
function isFresh(member: Member, nowMs: number): boolean {
  if (member.kind !== 'healthy') return false;
  const { service, task, replica } = member;
  const delayMs = msFromDuration(effectiveUpdate(service.spec?.update).delay) ?? 0;
  const steadyMs = hasHealthCheck(task.spec) ? 0 : THRESHOLDS.deployment.steadyMs;
  const afterCrashMs = isFailing(replica, nowMs) ? THRESHOLDS.revision.steadyMs : 0;
  return uptimeMs(task, nowMs) < Math.max(delayMs, steadyMs, afterCrashMs);
}

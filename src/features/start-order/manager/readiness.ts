import {
  effectiveRestart,
  hasFailed,
  hasHealthCheck,
  hasRolledItselfBack,
  imageOfSpec,
  isComplete,
  isJob,
  isPaused,
  isRunnable,
  isUpdating,
  NodeSpec_Availability,
  RestartPolicy_RestartCondition,
  TaskState,
  updatedMs,
  type Service,
  type Task,
} from '../../../api/index.js';
import { jobSlotState } from '../../../manager/orchestrator/job-progress.js';
import { isPerNode, jobIteration, replicas } from '../../../manager/orchestrator/mode.js';
import { groupTasks, lastTask, type Slot } from '../../../manager/orchestrator/slot.js';
import { isInvalidNode, isUp, slotKey } from '../../../manager/orchestrator/task.js';
import { hasRunBefore, replicasWithoutNode } from '../../../specs/awaited-nodes.js';
import { staysComplete } from '../../../specs/completion.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { hasMajority, membersWith, objectsIn } from '../../../specs/member-health.js';
import { memberOf } from '../../../specs/members.js';
import { isLive } from '../../../specs/replicas.js';
import { hasStopPhase, isStopped } from '../../../specs/stops.js';
import type { DirtyCheck } from '../../../specs/task-dirty.js';
import { awaitsHealth, updateWait, waitOf, type Obstacle, type Wait } from '../../../specs/waits.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isPatient, isSameImage, waitFor, type Upstream } from '../model/index.js';
import { storedUpstreamOf } from '../model/stored-upstream.js';

/** A service that waits for its dependencies, with what is needed to check them. */
export interface Waiter {
  readonly tx: ReadTransaction;
  readonly check: DirtyCheck;
  readonly service: Service;
  /** The images that the service is moving away from. A job's run with one of them belongs to an earlier deployment. */
  readonly leftImages: readonly string[];
}

/**
 * What the service has to wait for: the most distant dependency that has failed or is blocked, or else the nearest that
 * is not ready.
 */
export function nextWait(waiter: Waiter): Wait | undefined {
  const upstreams = storedUpstreamOf(waiter.tx, waiter.service);
  const waits = upstreams.flatMap((upstream) => {
    const obstacle = obstacleIn(upstream, waiter);
    return obstacle === undefined ? [] : [waitFor(upstream, obstacle)];
  });
  return (
    waits.findLast(({ state }) => state === 'failed') ?? waits.findLast(({ state }) => state === 'blocked') ?? waits[0]
  );
}

/** Whether the other service is not ready for the waiting one yet, but may get there by itself. */
export function isBusyFor(waiter: Waiter, other: Service): boolean {
  const upstreams = storedUpstreamOf(waiter.tx, waiter.service);
  const isStartEnough = upstreams.some((one) => one.service?.id === other.id && one.isStartEnough);
  return obstacleIn({ service: { ...other, updateStatus: undefined }, isStartEnough }, waiter) === 'busy';
}

function obstacleIn(
  { service, isStartEnough }: Pick<Upstream, 'service' | 'isStartEnough'>,
  waiter: Waiter,
): Obstacle | undefined {
  if (service === undefined || service.pendingDelete) return 'missing';
  if (service.id === waiter.service.id) return 'cycle';
  if (service.spec?.annotations?.labels[CRON_LABEL] !== undefined) return 'cron';
  if (hasStopPhase(service)) return isStopped(service) ? 'stopped' : 'busy';
  const tasks = waiter.tx.find('task', by.service(service.id));
  const obstacle = isJob(service) ? jobObstacle(service, tasks, waiter) : serviceObstacle(service, tasks, waiter);
  if (obstacle !== 'busy') return obstacle;
  if (isStartEnough && !isJob(service) && hasStarted(service, tasks, waiter)) return undefined;
  return lacksOnlyNodes(service, tasks, waiter, isStartEnough) ? undefined : obstacle;
}

/**
 * Whether the service only waits for nodes that are down or drained, and the waiting one can do without them: it needs
 * no more than an earlier start, or other replicas or members serve it.
 */
function lacksOnlyNodes(service: Service, tasks: readonly Task[], waiter: Waiter, isStartEnough: boolean): boolean {
  const { tx, check } = waiter;
  const swarm = objectsIn(tx);
  const waiting = [...replicasWithoutNode(service, tasks, swarm.nodes).values()];
  if (waiting.length === 0 || waitOf(service, tasks) !== undefined) return false;
  const hasRun = waiting.every((replica) => hasRunBefore(service, replica, updatedMs(waiter.service)));
  if (isJob(service)) return hasRun && tasks.filter(isLive).length === waiting.length;
  const up = tasks.filter((task) => isUp(task) && !check.isDirty(service, task, tx.get('node', task.nodeId))).length;
  if (up + waiting.length < replicas(service) || (up > 0 && isUpdating(service))) return false;
  if (isStartEnough && hasRun) return true;
  return memberOf(service) === undefined ? up > 0 : hasMajority(membersWith(service, swarm));
}

/**
 * Whether all replicas have started, and only await their health checks. Without a health check, an update must end
 * first.
 */
function hasStarted(service: Service, tasks: readonly Task[], { tx, check }: Waiter): boolean {
  const spec = service.spec?.task;
  if (!isPatient(spec) || isPerNode(service) || updateWait(service) !== undefined) return false;
  const current = tasks.filter((task) => !check.isDirty(service, task, tx.get('node', task.nodeId)));
  const started = current.filter((task) => awaitsHealth(task) || (isUp(task) && hasHealthCheck(spec)));
  return new Set(started.map(({ slot }) => slot)).size >= replicas(service);
}

function jobObstacle(job: Service, tasks: readonly Task[], waiter: Waiter): Obstacle | undefined {
  if (waiter.leftImages.some((image) => isSameImage(image, imageOfSpec(job.spec?.task)))) return 'outdated';
  const ofRun = tasks.filter((task) => task.jobIteration?.index === jobIteration(job));
  const states = [...groupTasks(ofRun, (task) => slotKey(job, task))].flatMap(([key, slot]) => {
    const state = jobSlotState(slot, isPerNode(job));
    return state === 'interrupted' && !isWantedOn(key, job, waiter) ? [] : [state];
  });
  if (states.includes('givenUp')) return 'failed';
  const mode = job.spec?.mode;
  const wanted = mode?.case === 'replicatedJob' ? Number(mode.value.totalCompletions) : Math.max(1, states.length);
  return states.filter((state) => state === 'complete').length >= wanted ? undefined : 'busy';
}

function serviceObstacle(service: Service, tasks: readonly Task[], waiter: Waiter): Obstacle | undefined {
  // The dependency is itself waiting. What it waits for is checked separately, and may be fixed already.
  if (updateWait(service) !== undefined) return 'busy';
  if (isPaused(service) || hasRolledItselfBack(service)) return 'updateFailed';
  const kept = tasks.filter(({ desiredState }) => desiredState < TaskState.REMOVE);
  const slots = [...groupTasks(kept, (task) => slotKey(service, task)).values()];
  const states = slots.flatMap((slot) => slotState(service, slot, waiter) ?? []);
  const wanted = isPerNode(service) ? Math.max(1, states.length) : replicas(service);
  const count = (state: SlotState): number => states.filter((each) => each === state).length;
  // An update may still watch its last task, although that has completed.
  if (isUpdating(service)) return wanted > 0 && count('complete') >= wanted ? undefined : 'busy';
  if (count('up') + count('complete') >= wanted) return undefined;
  return count('givenUp') > 0 ? 'failed' : 'busy';
}

type SlotState = 'busy' | 'up' | 'complete' | 'givenUp';

/** Undefined for a node on which a global service has nothing to do. */
function slotState(service: Service, slot: Slot, waiter: Waiter): SlotState | undefined {
  const { tx, check } = waiter;
  const isCurrent = (task: Task): boolean => !check.isDirty(service, task, tx.get('node', task.nodeId));
  if (slot.some(isRunnable)) {
    return slot.some((task) => isUp(task) && !isInvalidNode(tx.get('node', task.nodeId)) && isCurrent(task))
      ? 'up'
      : 'busy';
  }
  const last = lastTask(slot, service);
  if (staysComplete(service, last) && isCurrent(last)) return 'complete';
  if (isPerNode(service)) {
    const isPausedThere = tx.get('node', last.nodeId)?.spec?.availability === NodeSpec_Availability.PAUSE;
    if (isPausedThere || !isWantedOn(last.nodeId, service, waiter)) return undefined;
  }
  if (last.wasHalted === true || !isCurrent(last) || !hasGivenUp(service, last)) return 'busy';
  return isComplete(last) ? 'complete' : 'givenUp';
}

/**
 * Whether the last task of a slot will not be restarted. A restart is normally stored together with the task's end, but
 * not if a global service has lost the node.
 */
function hasGivenUp(service: Service, last: Task): boolean {
  const { condition, maxAttempts } = effectiveRestart(last.spec?.restart);
  if (condition === RestartPolicy_RestartCondition.NONE) return true;
  return maxAttempts > 0n && (!isPerNode(service) || hasFailed(last) || isComplete(last));
}

function isWantedOn(nodeId: string, job: Service, { tx, check }: Waiter): boolean {
  const node = tx.get('node', nodeId);
  return !isInvalidNode(node) && check.fits(job, node);
}

import {
  createdMs,
  DeployedService_Change,
  DeployedService_State,
  hasEnded,
  hasHealthCheck,
  hasRolledItselfBack,
  isComplete,
  isRunnable,
  isUpdating,
  jobRunOf,
  msFromDuration,
  NodeStatus_State,
  statusMs,
  TaskState,
  taskState,
  textMask,
  UpdateConfig_FailureAction,
  updatedMs,
  UpdateStatus_UpdateState,
  type DeployedService,
  type Node,
  type Service,
  type Task,
} from '../../../api/index.js';
import { SECOND_MS } from '../../../base/index.js';
import { hasRunBefore, replicasWithoutNode } from '../../../specs/awaited-nodes.js';
import { isOnProbation, isStuck, memberWords } from '../../../specs/member-health.js';
import { memberInTheWay } from '../../../specs/member-waits.js';
import { memberOf } from '../../../specs/members.js';
import { hasEndedItself, isLive, replicasOf, THRESHOLDS, uptimeMs, type Replica } from '../../../specs/replicas.js';
import { desiredTasks, isStopping, judgeProgress, type Aim, type Progress } from '../../../specs/service-progress.js';
import { isStopped } from '../../../specs/stops.js';
import { DirtyCheck, isOfCurrentVersion } from '../../../specs/task-dirty.js';
import { hasClosedPort, isOverdue, PORT_CORRECTION_MS, waitOf } from '../../../specs/waits.js';
import { digestOf } from './history/stack-deployments.js';
import { oldVersionOf } from './old-version.js';

const { WORKING, WAITING, STALLED, DONE, FAILED, HELD_BACK, OVERTAKEN } = DeployedService_State;

/**
 * After a node's object has changed, as when the node reconnects, the states of its tasks are distrusted for this long.
 */
const REPORT_MS = 500;

/**
 * A task that is still NEW after this time is taken to be stuck: the allocator cannot give it its ports or addresses.
 */
const ALLOCATION_MS = 15 * SECOND_MS;

/**
 * A member that was unhealthy before the deployment gets this much time. It may only have lacked another member, which
 * the deployment repairs.
 */
const REJOIN_MS = 120 * SECOND_MS;

/** Code that has started before may be overdue for several such starts. Many a health check allows less than one. */
const SAME_CODE = { starts: 3, minMs: 30 * SECOND_MS };

/** What judging reads of the swarm at one moment. */
export interface SwarmSnapshot {
  readonly serviceOf: (id: string) => Service | undefined;
  /** Returns at least the stack's services. They are searched for the other members of a replicated group. */
  readonly services: () => readonly Service[];
  readonly tasksOf: (serviceId: string) => readonly Task[];
  readonly nodes: ReadonlyMap<string, Node>;
  readonly nowMs: number;
}

/** What `judgeService` needs to know about the deployment as a whole. */
export interface DeploymentContext {
  readonly startedMs: number;
  /** Whether a label asks for rollbacks. Updates are then judged by their strictest deadlines. */
  readonly goesBack: boolean;
  /** Whether any service may migrate data at its start. The others may wait for that, and a rollback would stop it. */
  readonly hasNewCode: () => boolean;
}

/** The tasks of a service, grouped by what they say about the deployment. */
interface ClassifiedTasks {
  readonly all: readonly Task[];
  /** The tasks that lack the deployed spec. */
  readonly old: readonly Task[];
  /** The tasks that have the deployed spec and have not ended. */
  readonly current: readonly Task[];
  /**
   * The tasks of this deployment that have failed or exited without being stopped. A job's completed tasks do not
   * count.
   */
  readonly ended: readonly Task[];
  /** A task that has not become healthy in the time that the deployment allows. */
  readonly neverHealthy: Task | undefined;
  /**
   * A task that does not listen on the port to which the proxy routes requests, after the time that the deployment
   * allows.
   */
  readonly unreachable: Task | undefined;
  readonly hasStopping: boolean;
  /** Whether the stored state of some task may be outdated; see `hasStaleStatus`. */
  readonly hasStaleTask: boolean;
  /** Whether an updated member of a replicated group has crashed, and has not stayed healthy for long enough since. */
  readonly hasUnprovenMember: boolean;
  /** Whether a task runs, and has either passed a health check or run for some seconds. */
  readonly isSteady: (task: Task) => boolean;
}

/** Updates a service's entry in the deployment with its progress and state. */
export function judgeService(
  entry: DeployedService,
  snapshot: SwarmSnapshot,
  context: DeploymentContext,
): DeployedService {
  if (entry.change === DeployedService_Change.REMOVED) return judgeRemoval(entry, snapshot);
  const service = snapshot.serviceOf(entry.serviceId);
  if (service === undefined) return overtaken(entry, 'it was removed');
  if (isStopped(service)) return overtaken(entry, 'it was stopped');
  const hasDeployedSpec = digestOf(service) === entry.digest;
  if (!hasDeployedSpec && !hasRolledItselfBack(service)) return overtaken(entry, 'it was changed again');
  const tasks = classifyTasks(entry, service, hasDeployedSpec, snapshot, context);
  // A task that has exited with code 0 looks finished, until the orchestrator has paused the update for it.
  const hasQuit = tasks.ended.some(isComplete);
  const view = {
    service: hasQuit ? service : withoutNeedlessMonitoring(service, context),
    tasks: tasks.all,
    nodes: [...snapshot.nodes.values()],
  };
  const progress = judgeProgress(view, aimOf(entry, service, hasDeployedSpec));
  const steady = tasks.all.filter((task) => tasks.isSteady(task) && isRunnable(task));
  const running = tasks.current.filter(tasks.isSteady).length;
  const counted = {
    ...entry,
    ...mostRestartedSlot(entry, replicasOf(service, tasks.ended)),
    ...(hasDeployedSpec && oldVersionOf(entry, service, tasks.old)),
    summary: hasDeployedSpec ? summaryOf(progress, entry) : `old version ${progress.headline}`,
    wanted: desiredTasks(view),
    running,
    runningOld: steady.length - running,
  };
  if (!hasDeployedSpec && tasks.all.some((task) => lacksAllocation(task, snapshot))) {
    const reason = 'its update failed, and its old version cannot start: another service may have its port now';
    return { ...counted, state: FAILED, reason, maskedReason: reason };
  }
  const verdict =
    (hasDeployedSpec && progress.state === 'working'
      ? verdictWhileWaiting(counted, view.service, tasks, snapshot)
      : undefined) ?? verdictOf(counted, service, tasks, progress);
  // The reason may quote a task's error, and that error may quote hidden values of the task's spec. They can be masked
  // only while the task exists, so a masked reason is stored now. It stays empty if no task has had an error.
  const hasTaskError =
    counted.endedTaskIds.length > 0 || tasks.unreachable !== undefined || tasks.current.some(isOverdue);
  const specs = verdict.reason !== '' && hasTaskError ? [...new Set(tasks.all.map(({ spec }) => spec))] : [];
  const maskedReason = specs.length === 0 ? '' : textMask([service, ...specs], service.spec?.task)(verdict.reason);
  return { ...counted, ...verdict, maskedReason };
}

function overtaken(entry: DeployedService, reason: string): DeployedService {
  return { ...entry, state: OVERTAKEN, reason, maskedReason: reason };
}

/**
 * Tells `judgeProgress` what counts as success. A job must run to its `end`. For other services, the only question is
 * whether an update status that says "rolled back" is a failure: it is with the aim `forward`, and not with `rollback`.
 * - `forward` is for a service that has rolled back this deployment's change by itself, and so must be reported.
 * - `rollback` is for every service that has kept the deployed spec, also after an ordinary update. If its status says
 *   "rolled back", that rollback has not undone this deployment. It may be left from an earlier one.
 */
function aimOf({ isJob, change }: DeployedService, service: Service, hasDeployedSpec: boolean): Aim {
  if (isJob) return 'end';
  const isFailure = hasRolledItselfBack(service) && change !== DeployedService_Change.UNCHANGED;
  return hasDeployedSpec && !isFailure ? 'rollback' : 'forward';
}

function lacksAllocation(task: Task, { nowMs }: SwarmSnapshot): boolean {
  const isNew = taskState(task) === TaskState.NEW && task.desiredState <= TaskState.RUNNING;
  return isNew && nowMs - createdMs(task) >= ALLOCATION_MS;
}

function judgeRemoval(entry: DeployedService, snapshot: SwarmSnapshot): DeployedService {
  const { tasksOf, nodes } = snapshot;
  const isLeft = (task: Task): boolean =>
    isStopping({ ...task, desiredState: TaskState.REMOVE }, nodes.get(task.nodeId)) || hasStaleStatus(task, snapshot);
  const isGone = !tasksOf(entry.serviceId).some(isLeft);
  return { ...entry, state: isGone ? DONE : WORKING, summary: isGone ? 'removed' : 'stopping' };
}

/**
 * Whether the task's stored state may be outdated, because its node has not yet reported to a new leader, or has only
 * just reconnected. A task that is stored as running may have crashed meanwhile.
 */
function hasStaleStatus(task: Task, { nodes, nowMs }: Pick<SwarmSnapshot, 'nodes' | 'nowMs'>): boolean {
  const node = nodes.get(task.nodeId);
  if (node === undefined || hasEnded(task)) return false;
  const isJustBack = Math.abs(nowMs - updatedMs(node)) < REPORT_MS;
  return node.status?.state === NodeStatus_State.UNKNOWN || isJustBack;
}

function classifyTasks(
  entry: DeployedService,
  service: Service,
  hasDeployedSpec: boolean,
  { tasksOf, nodes, nowMs }: SwarmSnapshot,
  context: DeploymentContext,
): ClassifiedTasks {
  const { isJob, change } = entry;
  const { startedMs } = context;
  const run = service.jobStatus?.jobIteration?.index ?? 0n;
  const all = isJob ? tasksOf(service.id).filter((task) => jobRunOf(task) === run) : tasksOf(service.id);
  const check = new DirtyCheck();
  // The deployed tasks are normally those that match the service's spec. If the service has rolled itself back, it has
  // the old spec again, so they are those that differ from it.
  const { deployed = [], old = [] } = Object.groupBy(all, (task) =>
    check.isDirty(service, task, nodes.get(task.nodeId)) === hasDeployedSpec ? 'old' : 'deployed',
  );
  const isWritten = hasDeployedSpec && change !== DeployedService_Change.UNCHANGED;
  const isNew = (task: Task): boolean =>
    createdMs(task) >= startedMs || (isWritten && isOfCurrentVersion(service, task));
  const mayRejoin = memberOf(service) !== undefined && Math.abs(nowMs - startedMs) < REJOIN_MS;
  const hasHadTime = (task: Task): boolean =>
    Math.abs(nowMs - statusMs(task)) >= graceMsOf(entry, context) && !(mayRejoin && statusMs(task) < startedMs);
  const ended = deployed.filter((task) => hasEndedItself(task) && isNew(task) && !(isJob && isComplete(task)));
  const hasMemberCrashed =
    memberOf(service) !== undefined && change === DeployedService_Change.UPDATED && ended.length > 0;
  const isUnproven = (replica: Replica): boolean =>
    replica.running !== undefined && isOnProbation(replica.running, replica, nowMs);
  return {
    all,
    old,
    current: deployed.filter(isLive),
    ended,
    hasUnprovenMember: hasMemberCrashed && replicasOf(service, all).some(isUnproven),
    neverHealthy: deployed.find((task) => isOverdue(task) && hasHadTime(task)),
    unreachable: Math.abs(nowMs - startedMs) < PORT_CORRECTION_MS ? undefined : deployed.find(hasClosedPort),
    hasStopping: all.some((task) => isStopping(task, nodes.get(task.nodeId))),
    hasStaleTask: all.some((task) => hasStaleStatus(task, { nodes, nowMs })),
    isSteady: (task) =>
      taskState(task) === TaskState.RUNNING &&
      (hasHealthCheck(task.spec) || uptimeMs(task, nowMs) >= THRESHOLDS.deployment.steadyMs),
  };
}

/** How long a patient task may be overdue. If it has stopped the old one first, its service is down for that long. */
function graceMsOf({ change, oldStartMs }: DeployedService, { goesBack, hasNewCode }: DeploymentContext): number {
  const { overdueMs } = THRESHOLDS.deployment;
  if (change !== DeployedService_Change.UPDATED) return overdueMs;
  if (goesBack) return 0;
  if (!oldStartMs || hasNewCode()) return overdueMs;
  return Math.min(overdueMs, Math.max(SAME_CODE.minMs, SAME_CODE.starts * oldStartMs));
}

/**
 * Hides the update status of a service with a health check, so that the service counts as done as soon as its tasks are
 * healthy, without the update's default monitor period. The status stays if the spec sets a monitor period, or if a
 * failure within the period would roll back the service or the stack.
 */
function withoutNeedlessMonitoring(service: Service, { goesBack }: DeploymentContext): Service {
  const { task: spec, update } = service.spec ?? {};
  const isWanted =
    (msFromDuration(update?.monitor) ?? 0) > 0 || update?.failureAction === UpdateConfig_FailureAction.ROLLBACK;
  const isNeedless = service.updateStatus?.state === UpdateStatus_UpdateState.UPDATING && hasHealthCheck(spec);
  return isNeedless && !isWanted && !goesBack && waitOf(service, []) === undefined
    ? { ...service, updateStatus: undefined }
    : service;
}

/**
 * Finds the slot whose tasks have ended most often, and the ids of those tasks. The swarm keeps only the last few ended
 * tasks of a slot, which is too few for this count. So the ids are collected in the service's entry (`known`), and each
 * call adds the new ones.
 */
function mostRestartedSlot(
  known: DeployedService,
  ended: readonly Replica[],
): Pick<DeployedService, 'endedSlot' | 'endedTaskIds'> {
  let most = { endedSlot: known.endedSlot, endedTaskIds: known.endedTaskIds };
  for (const { key: slot, tasks } of ended) {
    const ids = new Set([
      ...(slot === known.endedSlot ? known.endedTaskIds : []),
      ...tasks.map(({ id }) => id).reverse(),
    ]);
    const isMost = slot === most.endedSlot || ids.size > most.endedTaskIds.length;
    if (isMost) most = { endedSlot: slot, endedTaskIds: [...ids].slice(-THRESHOLDS.deployment.ends) };
  }
  return most;
}

/**
 * The progress in a few words. An update says "new version", because "0/2 running" alone would look like an outage
 * while the old tasks still run.
 */
function summaryOf({ state, headline }: Progress, { isJob, change }: DeployedService): string {
  if (state === 'settled') return isJob ? 'completed' : headline;
  return isJob || change !== DeployedService_Change.UPDATED ? headline : `new version ${headline}`;
}

/**
 * Judges a service that only waits for another member of its replicated group, or for a node that is down or drained.
 * In the second case it may count as DONE, with a reason that names the node. Returns undefined for all other services.
 */
function verdictWhileWaiting(
  { change, wanted, isJob }: DeployedService,
  service: Service,
  { all, current, hasStopping, hasStaleTask, isSteady }: ClassifiedTasks,
  { services, tasksOf, nodes, nowMs }: SwarmSnapshot,
): Pick<DeployedService, 'state' | 'reason'> | undefined {
  if (waitOf(service, all) !== undefined) return undefined;
  const swarm = { services, tasksOf, nodes: () => [...nodes.values()] };
  const blocker = memberInTheWay(service, swarm, nowMs);
  // A member of a replicated group that waits for another member has not failed. If the unhealthy member is this
  // service itself, its tasks are judged as usual.
  if (blocker !== undefined && (blocker.service.id !== service.id || blocker.kind === 'without node'))
    return { state: isStuck(blocker) ? STALLED : WAITING, reason: `waits for ${memberWords(blocker)}` };
  const isUnchanged = change === DeployedService_Change.UNCHANGED;
  // A changed service is done without the node only if its update is over, and its new version has run somewhere.
  if (hasStopping || hasStaleTask || (!isUnchanged && isUpdating(service))) return undefined;
  const waiting = [...replicasWithoutNode(service, isJob ? tasksOf(service.id) : all, swarm.nodes).values()];
  const steady = current.filter(isSteady).length;
  const isRestDone = steady + waiting.length === wanted && all.filter(isLive).length === wanted;
  if (waiting[0] === undefined || !isRestDone) return undefined;
  const hasRun = (steady > 0 && !isJob) || waiting.every((replica) => hasRunBefore(service, replica, nowMs));
  if (!isUnchanged && !hasRun) return undefined;
  return { state: DONE, reason: `${steady > 0 ? 'lacks a replica on' : 'waits for'} ${waiting[0].awaited}` };
}

/** Judges a service: first by whether it waits for others in the start order, and then by the states of its tasks. */
function verdictOf(
  { endedTaskIds }: DeployedService,
  service: Service,
  {
    all,
    current,
    ended,
    neverHealthy,
    unreachable,
    hasStopping,
    hasStaleTask,
    hasUnprovenMember,
    isSteady,
  }: ClassifiedTasks,
  progress: Progress,
): Pick<DeployedService, 'state' | 'reason'> {
  const wait = waitOf(service, all);
  if (wait !== undefined) {
    const states = { waiting: WAITING, blocked: FAILED, failed: HELD_BACK } as const;
    return { state: states[wait.state], reason: wait.text };
  }
  const isSettled = progress.state === 'settled' && current.every(isSteady) && !hasStaleTask;
  if (isSettled && !hasUnprovenMember) return { state: DONE, reason: '' };
  const last = ended.find(({ id }) => id === endedTaskIds.at(-1));
  const failure =
    progress.failure ?? (endedTaskIds.length >= THRESHOLDS.deployment.ends ? loopFailure(service, last) : undefined);
  const details = progress.reasons.join('; ');
  if (failure !== undefined) {
    const hasQuit = progress.failure !== undefined && last !== undefined && isComplete(last);
    const error = last?.status?.err || (hasQuit ? 'it exited with code 0, but a server must keep running' : details);
    return { state: FAILED, reason: error === '' ? failure : `${failure} (${error})` };
  }
  if (neverHealthy !== undefined)
    return { state: FAILED, reason: `it runs, but has never been healthy (${neverHealthy.status?.err})` };
  if (unreachable !== undefined) return { state: FAILED, reason: `its new task runs, but ${unreachable.status?.err}` };
  if (isSettled) return { state: WORKING, reason: 'it has crashed in the new version, and has to stay healthy' };
  const isStalled = (task: Task): boolean =>
    isOverdue(task) || (taskState(task) <= TaskState.READY && Boolean(task.status?.err));
  return { state: current.some(isStalled) && !hasStopping ? STALLED : WORKING, reason: details };
}

/**
 * The failure message for a service whose tasks keep ending. Returns undefined if the restart policy has
 * `max_attempts`: the service then fails only when those attempts are used up.
 */
function loopFailure({ spec }: Service, last: Task | undefined): string | undefined {
  if ((spec?.task?.restart?.maxAttempts ?? 0n) > 0n) return undefined;
  return last !== undefined && isComplete(last)
    ? 'it keeps exiting and restarting: give it restart: "no" if it should run once'
    : 'its tasks fail repeatedly';
}

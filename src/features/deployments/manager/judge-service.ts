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
import { hasRunBefore, replicasWithoutNode } from '../../../specs/awaited-nodes.js';
import { isStuck, memberInTheWay, memberWords } from '../../../specs/member-health.js';
import { hasEndedItself, isLive, replicasOf, THRESHOLDS, uptimeMs, type Replica } from '../../../specs/replicas.js';
import { desiredTasks, isStopping, judgeProgress, type Aim, type Progress } from '../../../specs/service-progress.js';
import { isStopped } from '../../../specs/stops.js';
import { DirtyCheck, isOfPresentVersion } from '../../../specs/task-dirty.js';
import { hasClosedPort, isOverdue, PORT_CORRECTION_MS, waitOf } from '../../../specs/waits.js';
import { digestOf } from './history/stack-deployments.js';

const { WORKING, WAITING, STALLED, DONE, FAILED, HELD_BACK, OVERTAKEN } = DeployedService_State;

/** How long after its return a node has told what became of its tasks meanwhile. */
const REPORT_MS = 500;

/** A task that has no ports and addresses after this time will not get them by itself. */
const ALLOCATION_MS = 15_000;

/** The swarm at one moment. */
export interface SwarmSnapshot {
  readonly serviceOf: (id: string) => Service | undefined;
  /** At least those of the stack. */
  readonly services: () => readonly Service[];
  readonly tasksOf: (serviceId: string) => readonly Task[];
  readonly nodes: ReadonlyMap<string, Node>;
  readonly nowMs: number;
}

export interface Course {
  readonly startedMs: number;
  /** Whether a failed update rolls the whole stack back. */
  readonly goesBack: boolean;
}

/** The tasks of a service, sorted by what they say about the deployment. */
interface Tasks {
  readonly all: readonly Task[];
  /** Of the deployed version, and not ended. */
  readonly current: readonly Task[];
  /** They were made for this deployment, and have ended by themselves although they should not. */
  readonly ended: readonly Task[];
  /** A task that has never been healthy, and for which the deployment waits no longer. */
  readonly hopeless: Task | undefined;
  /** The same for a task that does not listen on a routed port. */
  readonly unreachable: Task | undefined;
  readonly hasStopping: boolean;
  readonly hasUnheard: boolean;
  readonly isSteady: (task: Task) => boolean;
}

/** How far a service of a deployment is. */
export function judgeService(member: DeployedService, snapshot: SwarmSnapshot, course: Course): DeployedService {
  if (member.change === DeployedService_Change.REMOVED) return judgeRemoval(member, snapshot);
  const service = snapshot.serviceOf(member.serviceId);
  if (service === undefined) return overtaken(member, 'it was removed');
  if (isStopped(service)) return overtaken(member, 'it was stopped');
  const isOwn = digestOf(service) === member.digest;
  if (!isOwn && !hasRolledItselfBack(service)) return overtaken(member, 'it was changed again');
  const tasks = sortTasks(member, service, isOwn, snapshot, course);
  const view = {
    service: withoutSpareMonitoring(service, course),
    tasks: tasks.all,
    nodes: [...snapshot.nodes.values()],
  };
  const progress = judgeProgress(view, aimOf(member, service, isOwn));
  const steady = tasks.all.filter((task) => tasks.isSteady(task) && isRunnable(task));
  const running = tasks.current.filter(tasks.isSteady).length;
  const counted = {
    ...member,
    ...mostEnds(member, replicasOf(service, tasks.ended)),
    summary: isOwn ? summaryOf(progress, member) : `old version ${progress.headline}`,
    wanted: desiredTasks(view),
    running,
    runningOld: steady.length - running,
  };
  if (!isOwn && tasks.all.some((task) => lacksAllocation(task, snapshot))) {
    const reason = 'its update failed, and its old version cannot start: another service may have its port now';
    return { ...counted, state: FAILED, reason, maskedReason: reason };
  }
  const verdict =
    (isOwn && progress.state === 'working' ? verdictOnOthers(counted, view.service, tasks, snapshot) : undefined) ??
    verdictOf(counted, service, tasks, progress);
  const specs =
    verdict.reason === '' || (counted.endedTaskIds.length === 0 && !tasks.current.some(isOverdue))
      ? []
      : [...new Set(tasks.all.map(({ spec }) => spec))];
  const maskedReason = specs.length === 0 ? '' : textMask([service, ...specs], service.spec?.task)(verdict.reason);
  return { ...counted, ...verdict, maskedReason };
}

function overtaken(member: DeployedService, reason: string): DeployedService {
  return { ...member, state: OVERTAKEN, reason, maskedReason: reason };
}

/** A rollback to the deployed spec is no failure if a user has asked for it, or if it came before the deployment. */
function aimOf({ isJob, change }: DeployedService, service: Service, isOwn: boolean): Aim {
  if (isJob) return 'end';
  const isFailure = hasRolledItselfBack(service) && change !== DeployedService_Change.UNCHANGED;
  return isOwn && !isFailure ? 'rollback' : 'forward';
}

function lacksAllocation(task: Task, { nowMs }: SwarmSnapshot): boolean {
  const isNew = taskState(task) === TaskState.NEW && task.desiredState <= TaskState.RUNNING;
  return isNew && nowMs - createdMs(task) >= ALLOCATION_MS;
}

function judgeRemoval(member: DeployedService, snapshot: SwarmSnapshot): DeployedService {
  const { tasksOf, nodes } = snapshot;
  const isLeft = (task: Task): boolean =>
    isStopping({ ...task, desiredState: TaskState.REMOVE }, nodes.get(task.nodeId)) || isUnheard(task, snapshot);
  const isGone = !tasksOf(member.serviceId).some(isLeft);
  return { ...member, state: isGone ? DONE : WORKING, summary: isGone ? 'removed' : 'stopping' };
}

/** A new leader has only old news of a task until its node has reported. It may have crashed, or not have stopped. */
function isUnheard(task: Task, { nodes, nowMs }: Pick<SwarmSnapshot, 'nodes' | 'nowMs'>): boolean {
  const node = nodes.get(task.nodeId);
  if (node === undefined || hasEnded(task)) return false;
  const isJustBack = Math.abs(nowMs - updatedMs(node)) < REPORT_MS;
  return node.status?.state === NodeStatus_State.UNKNOWN || isJustBack;
}

function sortTasks(
  { isJob, change }: DeployedService,
  service: Service,
  isOwn: boolean,
  { tasksOf, nodes, nowMs }: SwarmSnapshot,
  { startedMs, goesBack }: Course,
): Tasks {
  const run = service.jobStatus?.jobIteration?.index ?? 0n;
  const all = tasksOf(service.id).filter((task) => !isJob || jobRunOf(task) === run);
  const check = new DirtyCheck();
  // After the service has rolled itself back, the tasks that differ from it are the deployed ones.
  const deployed = all.filter((task) => check.isDirty(service, task, nodes.get(task.nodeId)) !== isOwn);
  const isWritten = isOwn && change !== DeployedService_Change.UNCHANGED;
  const isNew = (task: Task): boolean =>
    createdMs(task) >= startedMs || (isWritten && isOfPresentVersion(service, task));
  const graceMs = goesBack && change === DeployedService_Change.UPDATED ? 0 : THRESHOLDS.deployment.overdueMs;
  return {
    all,
    current: deployed.filter(isLive),
    ended: deployed.filter((task) => hasEndedItself(task) && isNew(task) && !(isJob && isComplete(task))),
    hopeless: deployed.find((task) => isOverdue(task) && Math.abs(nowMs - statusMs(task)) >= graceMs),
    unreachable: Math.abs(nowMs - startedMs) < PORT_CORRECTION_MS ? undefined : deployed.find(hasClosedPort),
    hasStopping: all.some((task) => isStopping(task, nodes.get(task.nodeId))),
    hasUnheard: all.some((task) => isUnheard(task, { nodes, nowMs })),
    isSteady: (task) =>
      taskState(task) === TaskState.RUNNING &&
      (hasHealthCheck(task.spec) || uptimeMs(task, nowMs) >= THRESHOLDS.deployment.steadyMs),
  };
}

/** Healthy tasks need not sit out the default time for monitoring, unless a failure in it would undo the update. */
function withoutSpareMonitoring(service: Service, { goesBack }: Course): Service {
  const { task: spec, update } = service.spec ?? {};
  const isWanted =
    (msFromDuration(update?.monitor) ?? 0) > 0 || update?.failureAction === UpdateConfig_FailureAction.ROLLBACK;
  const isSpare = service.updateStatus?.state === UpdateStatus_UpdateState.UPDATING && hasHealthCheck(spec);
  return isSpare && !isWanted && !goesBack && waitOf(service, []) === undefined
    ? { ...service, updateStatus: undefined }
    : service;
}

/** The task history is shorter than the number of ends that counts, so the record remembers them. */
function mostEnds(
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

/** "0/2 running" alone would look like an outage while the old tasks serve. */
function summaryOf({ state, headline }: Progress, { isJob, change }: DeployedService): string {
  if (state === 'settled') return isJob ? 'completed' : headline;
  return isJob || change !== DeployedService_Change.UPDATED ? headline : `new version ${headline}`;
}

/** The verdict on a service that only waits for other members of its replicated group, or for nodes. */
function verdictOnOthers(
  { change, wanted, isJob }: DeployedService,
  service: Service,
  { all, current, hasStopping, hasUnheard, isSteady }: Tasks,
  { services, tasksOf, nodes, nowMs }: SwarmSnapshot,
): Pick<DeployedService, 'state' | 'reason'> | undefined {
  if (waitOf(service, all) !== undefined) return undefined;
  const swarm = { services, tasksOf, nodes: () => [...nodes.values()] };
  const member = memberInTheWay(service, swarm, nowMs);
  // In a group of replicas, the one that does not get healthy decides.
  if (member !== undefined && (member.service.id !== service.id || member.kind === 'without node'))
    return { state: isStuck(member) ? STALLED : WAITING, reason: `waits for ${memberWords(member)}` };
  const waiting = replicasWithoutNode(service, tasksOf(service.id), swarm.nodes);
  const steady = current.filter(isSteady).length;
  const isRestDone = steady + waiting.length === wanted && all.filter(isLive).length === wanted;
  if (waiting[0] === undefined || !isRestDone || hasStopping || hasUnheard) return undefined;
  // A version that has run nowhere needs the node.
  const isUnchanged = change === DeployedService_Change.UNCHANGED;
  const hasRun = (steady > 0 && !isJob) || waiting.every((replica) => hasRunBefore(service, replica, nowMs));
  if (!isUnchanged && (!hasRun || isUpdating(service))) return undefined;
  return { state: DONE, reason: `${steady > 0 ? 'lacks a replica on' : 'waits for'} ${waiting[0].awaited}` };
}

function verdictOf(
  { endedTaskIds }: DeployedService,
  service: Service,
  { all, current, ended, hopeless, unreachable, hasStopping, hasUnheard, isSteady }: Tasks,
  progress: Progress,
): Pick<DeployedService, 'state' | 'reason'> {
  const wait = waitOf(service, all);
  if (wait !== undefined) {
    const states = { waiting: WAITING, blocked: FAILED, failed: HELD_BACK } as const;
    return { state: states[wait.state], reason: wait.text };
  }
  if (progress.state === 'settled' && current.every(isSteady) && !hasUnheard) return { state: DONE, reason: '' };
  const last = ended.find(({ id }) => id === endedTaskIds.at(-1));
  const failure =
    progress.failure ?? (endedTaskIds.length >= THRESHOLDS.deployment.ends ? loopFailure(service, last) : undefined);
  const details = progress.reasons.join('; ');
  if (failure !== undefined) {
    const hasQuit = progress.failure !== undefined && last !== undefined && isComplete(last);
    const error = last?.status?.err || (hasQuit ? 'it exited with code 0, but a server must keep running' : details);
    return { state: FAILED, reason: error === '' ? failure : `${failure} (${error})` };
  }
  if (hopeless !== undefined)
    return { state: FAILED, reason: `it runs, but has never been healthy (${hopeless.status?.err})` };
  if (unreachable !== undefined) return { state: FAILED, reason: `its new task runs, but ${unreachable.status?.err}` };
  const isStalled = (task: Task): boolean =>
    isOverdue(task) || (taskState(task) <= TaskState.READY && Boolean(task.status?.err));
  return { state: current.some(isStalled) && !hasStopping ? STALLED : WORKING, reason: details };
}

/** With a limit of attempts, the restart policy decides. */
function loopFailure({ spec }: Service, last: Task | undefined): string | undefined {
  if ((spec?.task?.restart?.maxAttempts ?? 0n) > 0n) return undefined;
  return last !== undefined && isComplete(last)
    ? 'it keeps exiting and restarting: give it restart: "no" if it should run once'
    : 'its tasks fail repeatedly';
}

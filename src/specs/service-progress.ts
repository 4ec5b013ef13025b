import {
  hasFailed,
  isComplete,
  isDown,
  isJob,
  isOnNode,
  isRunnable,
  isUpdating,
  nameOf,
  nodeMatches,
  NodeSpec_Availability,
  NodeStatus_State,
  parseConstraints,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  type Node,
  type Service,
  type Task,
} from '../api/index.js';
import { counted } from '../base/index.js';
import { staysComplete } from './completion.js';
import { meetsNeeds, needsOf } from './needs.js';
import { hasEndedItself, isLive, replicasOf } from './replicas.js';
import { isHalted, isStopped, stopText, stopWarnings } from './stops.js';
import { DirtyCheck } from './task-dirty.js';
import { failedWait, hasClosedPort, isOverdue, taskWait, updateWait, waitOf } from './waits.js';

/** The objects that determine the progress of a service. */
export interface ServiceView {
  readonly service: Service;
  readonly tasks: readonly Task[];
  readonly nodes: readonly Node[];
}

export interface Progress {
  /** `settled`: as declared. `failed`: will not settle without a change. */
  readonly state: 'working' | 'settled' | 'failed';
  readonly name: string;
  /** Number of running tasks, and states of the others. */
  readonly headline: string;
  /** Whether one spec replaces another. The headline then counts only the tasks of the current one as running. */
  readonly isChanging: boolean;
  /** Why tasks do not run, most frequent reason first. */
  readonly reasons: readonly string[];
  /** The reason, if the state is `failed`. */
  readonly failure?: string;
}

/** Number of reasons shown. The others are only counted. */
const REASONS_SHOWN_MAX = 3;

/** Whether the user updated the service, scaled it, rolled it back, restarted its tasks, or waits for a job's end. */
export type Aim = 'forward' | 'scale' | 'rollback' | 'restart' | 'end';

interface Slot {
  /** Tasks of the current spec that should run, newest first. */
  readonly current: readonly Task[];
  /** The last task that ended by itself. */
  readonly ended: Task | undefined;
  /** The last task of the current spec that failed, if that may be why none runs. */
  readonly failed: Task | undefined;
}

/** Determines the progress of a service. Pure: depends only on its arguments. */
export function judgeProgress(view: ServiceView, aim: Aim): Progress {
  const { service, tasks } = view;
  const stop = stopProgress(view, aim);
  if (stop !== undefined) return stop;
  const isHeld = (aim === 'scale' || aim === 'restart') && updateWait(service) !== undefined && !tasks.some(taskWait);
  if (!isHeld) return judge(view, aim, new DirtyCheck());
  // Scaling and restarts do not wait for the update: new tasks get the old spec.
  const progress = judge({ ...view, service: { ...service, updateStatus: undefined } }, aim, undefined);
  return { ...progress, reasons: [...progress.reasons, 'it keeps the old version while its update waits'] };
}

function stopProgress({ service, tasks, nodes }: ServiceView, aim: Aim): Progress | undefined {
  const isLeft = (task: Task): boolean =>
    isRunnable(task) || (isOnNode(task) && !isDown(nodes.find(({ id }) => id === task.nodeId)));
  const isBusy = !isHalted(service) || tasks.some(isLeft);
  const headline = stopText(service, isBusy);
  if (headline === undefined) return undefined;
  const state = isStopped(service) && !isBusy ? 'settled' : 'working';
  return {
    state,
    name: nameOf(service),
    headline,
    isChanging: false,
    reasons: aim === 'restart' ? [] : stopWarnings(service),
  };
}

/** @param check undefined if tasks of any spec count. */
function judge(view: ServiceView, aim: Aim, check: DirtyCheck | undefined): Progress {
  const { service, tasks } = view;
  const nodes = new Map(view.nodes.map((node) => [node.id, node]));
  const dirty = (task: Task): boolean => check?.isDirty(service, task, nodes.get(task.nodeId)) === true;
  const slots = slotsOf(view, dirty);
  const wantedNodes = nodesOfGlobal(view);
  const desired = wantedNodes?.size ?? declaredTasks(service);
  const running = count(slots, ({ current }) => current.some(isRunning));
  const completed = count(slots, ({ current, ended }) => current.length === 0 && isDone(ended, service, wantedNodes));
  const outdated = tasks.filter((task) => isLive(task) && dirty(task)).length;
  const stopping = tasks.filter((task) => isStopping(task, nodes.get(task.nodeId))).length;
  const waiting = slots.flatMap(({ current }) => (current.some(isRunning) ? [] : current.slice(0, 1)));
  const headline = headlineOf(service, { running, desired, completed, outdated, stopping, waiting });
  const wait = waitOf(service, tasks);
  const reasons = [...(wait === undefined || wait.state === 'failed' ? [] : [wait.text]), ...reasonsOf(slots)];
  const name = service.spec?.annotations?.name ?? service.id;
  const failure =
    updateFailure(service, aim) ??
    (wait?.state === 'failed' ? wait.text : undefined) ??
    endFailure(slots, desired, running + completed);
  const told = { name, headline, isChanging: outdated > 0 || isUpdating(service), reasons };
  if (failure !== undefined) return { state: 'failed', ...told, failure };
  const live = count(slots, ({ current }) => current.length > 0);
  const isThere = running + completed === desired && live <= desired && outdated === 0 && stopping === 0;
  const isSettled = isThere && !isUpdating(service) && (aim !== 'end' || running === 0);
  return { state: isSettled ? 'settled' : 'working', ...told };
}

/** Number of tasks that should run, or complete. */
export function desiredTasks(view: ServiceView): number {
  return nodesOfGlobal(view)?.size ?? declaredTasks(view.service);
}

/** The number that the spec names; 0 for a global service. */
export function declaredTasks({ spec }: Service): number {
  if (spec?.mode.case === 'replicated') return Number(spec.mode.value.replicas);
  return spec?.mode.case === 'replicatedJob' ? Number(spec.mode.value.totalCompletions) : 0;
}

/** The ids of the nodes that should have a task; undefined if the service has replicas. */
function nodesOfGlobal({ service, nodes }: ServiceView): ReadonlySet<string> | undefined {
  const mode = service.spec?.mode.case;
  if (mode === 'replicated' || mode === 'replicatedJob') return undefined;
  const constraints = parseConstraints(service.spec?.task?.placement?.constraints ?? []);
  const needs = needsOf(service.spec?.task);
  const wanted = nodes.filter(
    (node) =>
      node.status?.state === NodeStatus_State.READY &&
      node.spec?.availability === NodeSpec_Availability.ACTIVE &&
      nodeMatches(constraints, node) &&
      meetsNeeds(needs, node),
  );
  return new Set(wanted.map(({ id }) => id));
}

/** Whether the task has completed a wanted slot, and is not about to be restarted. */
function isDone(task: Task | undefined, service: Service, wantedNodes: ReadonlySet<string> | undefined): boolean {
  if (task === undefined || !isComplete(task) || wantedNodes?.has(task.nodeId) === false) return false;
  return !isRunnable(task) || staysComplete(service, task);
}

function slotsOf({ service, tasks, nodes }: ServiceView, dirty: (task: Task) => boolean): readonly Slot[] {
  return replicasOf(service, tasks).map(({ tasks: inSlot, live }) => {
    // The same spec may have run before. Those tasks do not count once another spec has run in the slot.
    const at = inSlot.findIndex((task) => dirty(task) || task.wasHalted === true);
    const latest = at < 0 ? inSlot : inSlot.slice(0, at);
    const isTaken = at >= 0 && live.some(dirty);
    return {
      current: isTaken ? live.filter((task) => !dirty(task)) : live,
      ended: isTaken ? undefined : latest.find(hasEndedItself),
      failed: lastFailure(latest, nodes),
    };
  });
}

/**
 * The failure that explains why a replica does not run. One from before its last move or stop explains nothing, and
 * neither does one on a node that is lost.
 */
function lastFailure(newestFirst: readonly Task[], nodes: readonly Node[]): Task | undefined {
  if (!newestFirst.some(hasFailed)) return undefined;
  const wasStopped = (task: Task): boolean =>
    !isRunnable(task) && taskState(task) >= TaskState.RUNNING && !hasFailed(task) && !isComplete(task);
  // While the replica has a new task, the store's versions tell how the one before it has ended, even if the clock was
  // set back. Without one, a late report about an older task must not hide the failure that was the replica's last.
  const versionOf = ({ meta }: Task): number => Number(meta?.version?.index ?? 0n);
  const hasSuccessor = newestFirst.some(isLive);
  const ordered = hasSuccessor ? newestFirst.toSorted((a, b) => versionOf(b) - versionOf(a)) : newestFirst;
  const last = ordered.find((task) => hasFailed(task) || wasStopped(task));
  if (last === undefined || !hasFailed(last)) return undefined;
  const node = nodes.find(({ id }) => id === last.nodeId);
  const isLost = last.nodeId !== '' && (node === undefined || isDown(node));
  return isLost && hasSuccessor ? undefined : last;
}

function headlineOf(
  service: Service,
  counts: {
    readonly running: number;
    readonly desired: number;
    readonly completed: number;
    readonly outdated: number;
    readonly stopping: number;
    readonly waiting: readonly Task[];
  },
): string {
  const { running, desired, completed, outdated, stopping, waiting } = counts;
  if (isJob(service) && completed > 0 && completed === desired) return `${completed}/${desired} completed`;
  const pending = waiting.filter((task) => taskState(task) <= TaskState.PENDING).length;
  const parts = [
    ...(completed > 0 ? [`${completed} completed`] : []),
    ...(pending > 0 ? [`${pending} pending`] : []),
    ...(waiting.length > pending ? [`${waiting.length - pending} starting`] : []),
    ...(outdated > 0 ? [`${outdated} to be replaced`] : []),
    ...(stopping > 0 ? [`${stopping} stopping`] : []),
  ];
  const isRollback = service.updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED;
  const updatePhase = isRollback ? ', rolling back' : ', updating';
  const phase = isUpdating(service) ? updatePhase : '';
  return `${running}/${desired} running${phase}${parts.length === 0 ? '' : `: ${parts.join(', ')}`}`;
}

/** Why tasks are pending, or why their predecessors failed. */
function reasonsOf(slots: readonly Slot[]): readonly string[] {
  const counts = new Map<string, number>();
  for (const { current, failed } of slots) {
    if (current.some(isRunning)) continue;
    const [waiting] = current;
    const error = waiting?.status?.err ?? '';
    if (waiting !== undefined && isOverdue(waiting)) add(counts, `started, but not healthy yet: ${error}`);
    else if (waiting !== undefined && hasClosedPort(waiting)) add(counts, `started, but ${error}`);
    else if (waiting !== undefined && error !== '' && error !== taskWait(waiting)?.text)
      add(counts, `pending: ${error}`);
    else if (failed !== undefined) add(counts, `failed: ${errorOf(failed)}`);
  }
  const sorted = [...counts].sort(([, a], [, b]) => b - a);
  const shown = sorted.slice(0, REASONS_SHOWN_MAX).map(([text, tasks]) => `${counted(tasks, 'task')} ${text}`);
  const hidden = sorted.length - shown.length;
  return hidden > 0 ? [...shown, `and ${counted(hidden, 'other reason')}`] : shown;
}

/** Why an update ended early; undefined if it did not. */
function updateFailure(service: Service, aim: Aim): string | undefined {
  const { updateStatus } = service;
  const cause = failedWait(service);
  switch (updateStatus?.state) {
    case UpdateStatus_UpdateState.PAUSED:
    case UpdateStatus_UpdateState.ROLLBACK_PAUSED:
      return updateStatus.message;
    case UpdateStatus_UpdateState.ROLLBACK_COMPLETED:
      // A restart changes no spec, so that rollback is an earlier one.
      if (aim === 'rollback' || aim === 'restart') return undefined;
      return `the update was rolled back${cause === undefined ? '' : `: ${cause}`}`;
    default:
      return undefined;
  }
}

/**
 * Set if the service cannot settle. The orchestrator shuts a failed task down when it applies the restart policy, so
 * nothing is decided before. A replacement that fails while it is still held could not even be prepared.
 */
function endFailure(slots: readonly Slot[], desired: number, done: number): string | undefined {
  const failed = slots.flatMap(({ current, ended }) =>
    current.length === 0 && ended && !isComplete(ended) ? ended : [],
  );
  const dead = count(failed, (task) => !isRunnable(task));
  const rejected = count(failed, ({ desiredState }) => desiredState === TaskState.READY);
  if (dead + rejected === 0 || done + dead + rejected < desired) return undefined;
  return [
    ...(dead > 0 ? [`${counted(dead, 'task')} failed and will not be restarted`] : []),
    ...(rejected > 0 ? [`${counted(rejected, 'task')} cannot start`] : []),
  ].join(', and ');
}

function isRunning(task: Task): boolean {
  return taskState(task) === TaskState.RUNNING && isRunnable(task);
}

/** Should stop but still runs, on a node that can report it. */
export function isStopping(task: Task, node: Node | undefined): boolean {
  return isOnNode(task) && !isRunnable(task) && node?.status?.state === NodeStatus_State.READY;
}

function errorOf({ status }: Task): string {
  const error = status?.err ?? '';
  return error === '' ? (status?.message ?? '') : error;
}

function count<T>(items: readonly T[], matches: (item: T) => boolean): number {
  return items.filter(matches).length;
}

function add(counts: Map<string, number>, text: string): void {
  counts.set(text, (counts.get(text) ?? 0) + 1);
}

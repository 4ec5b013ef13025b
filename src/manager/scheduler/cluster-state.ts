import {
  isInMesh,
  isRunnable,
  isStandingBy,
  taskState,
  TaskState,
  type Node,
  type Task,
  type Volume,
} from '../../api/index.js';
import { SetMap, type Supervisor } from '../../base/index.js';
import type { ObjectEvent } from '../../store/index.js';
import { Affinities } from './affinities.js';
import { Pipeline } from './filters.js';
import { NodeInfo } from './node-info.js';
import { NodesByLoad } from './nodes-by-load.js';
import { RefusedTasks, type RefusedGroup } from './refused-tasks.js';
import { requirementsOf } from './requirements.js';
import { SlotHomes } from './slot-homes.js';
import { SlotVolumes } from './slot-volumes.js';
import { VolumeSet } from './volume-set.js';

/** With more groups of refused tasks, changes of services and records are gathered for a moment before all are tried. */
const GROUPS_AT_ONCE_MAX = 50;
const GATHERED_MS = 1_000;

/** Shorter than the time for which a feature's error is reported. */
const RETRY_AFTER_ERROR_MS = 60_000;

/** A failed task, and how often its service version has failed on that node recently. For the log. */
export interface FailureNote {
  readonly task: Task;
  readonly recentFailures: number;
}

/**
 * The scheduler's view of the cluster: the state of the store, and the decisions that are not committed yet.
 * Synchronous; callers pass the time.
 */
export class ClusterState {
  readonly volumes = new VolumeSet();
  readonly affinities: Affinities;
  readonly byLoad = new NodesByLoad();
  readonly homes = new SlotHomes();
  readonly #slotVolumes = new SlotVolumes((id) => this.volumes.get(id));
  readonly #nodes = new Map<string, NodeInfo>();
  #nodeList: readonly NodeInfo[] | undefined;
  /** Tasks in the states from PENDING to RUNNING. */
  readonly #tasks = new Map<string, Task>();
  /** Tasks that wait for a decision. Some of them were created with a node. */
  readonly #queue = new Map<string, Task>();
  /** Refused tasks, which wait for more capacity. */
  readonly #refused = new RefusedTasks();
  /** Tasks that were created with a node. Their failures say nothing about the scheduler's choice. */
  readonly #preassigned = new Set<string>();
  /** Tasks whose assignment to a node is not committed yet. */
  readonly #inFlight = new Set<string>();
  /** The task that stands by, by the id of the old one. */
  readonly #standbys = new Map<string, string>();
  /** The tasks that start first, by the id of the old one. */
  readonly #successors = new SetMap<string, string>();
  /** Tasks on unknown nodes, by node id. */
  readonly #homeless = new SetMap<string, string>();
  /** Nodes that serve ports published in ingress mode. */
  readonly #mesh = new Set<string>();
  /** A refused task may fit now. */
  #capacityGrew = false;
  /** A failed assignment has freed its resources. That starts no new round, but the next round can use them. */
  #capacityReturned = false;
  #retryAtMs: number | undefined;

  constructor(supervisor?: Supervisor) {
    this.affinities = new Affinities(this, this.#tasks, supervisor);
  }

  /** All nodes. The list stays the same until a node is added or removed. */
  get nodes(): readonly NodeInfo[] {
    this.#nodeList ??= [...this.#nodes.values()];
    return this.#nodeList;
  }

  node(id: string): NodeInfo | undefined {
    return this.#nodes.get(id);
  }

  /** The filters for a task. Published ports need a node that serves them only if the cluster has one. */
  pipeline(task: Task, affinity = this.affinities.of(task)): Pipeline {
    const required = requirementsOf(task, this.#mesh.size > 0);
    const volumeChoice = this.#slotVolumes.choiceFor(task);
    if (affinity === undefined && volumeChoice === undefined) return new Pipeline(required, this.volumes);
    return new Pipeline({ ...required, ...affinity, ...(volumeChoice && { volumeChoice }) }, this.volumes);
  }

  task(id: string): Task | undefined {
    return this.#tasks.get(id);
  }

  /** Whether any task stands by. */
  get hasStandbys(): boolean {
    return this.#standbys.size > 0;
  }

  /** Tasks that stand by, and have found no node. */
  refusedStandbys(): readonly Task[] {
    return [...this.#standbys.values()].flatMap((id) => (this.#refused.has(id) ? (this.#tasks.get(id) ?? []) : []));
  }

  /** The task that this one stands by for, if that has its place. A restarted one may still wait for it. */
  incumbentFor(task: Task): Task | undefined {
    const incumbent = isStandingBy(task) ? this.#tasks.get(task.standby?.taskId ?? '') : undefined;
    return incumbent !== undefined && taskState(incumbent) >= TaskState.ASSIGNED ? incumbent : undefined;
  }

  /** The task that stands by for this one, if that has its place. It gets that first if the old task is restarted. */
  standbyFor(task: Task): Task | undefined {
    const standby = this.#tasks.get(this.#standbys.get(task.id) ?? '');
    return standby !== undefined && this.#nodes.get(standby.nodeId)?.has(standby.id) === true ? standby : undefined;
  }

  /** Judges as if the tasks that these stand by for, or that stand by for these, had ended. */
  inPlaceOf<T>(tasks: readonly Task[], judge: () => T): T {
    const partners = tasks.flatMap((task) => this.incumbentFor(task) ?? this.standbyFor(task) ?? []);
    for (const task of partners) {
      this.volumes.release(task);
      this.#removeFromNode(task);
    }
    try {
      return judge();
    } finally {
      const capacityGrew = this.#capacityGrew;
      for (const task of partners) this.#settleTask(task);
      this.#capacityGrew = capacityGrew;
    }
  }

  /** Number of tasks that wait for their first decision. */
  get queued(): number {
    return this.#queue.size;
  }

  /** Whether {@link takeQueue} has something to try. */
  get hasWork(): boolean {
    return this.#queue.size > 0 || (this.#capacityGrew && this.#refused.size > 0);
  }

  /** Tries refused tasks again if that was put off, or some time after a feature's error. Returns when to call it again. */
  retryIfDue(nowMs: number): number | undefined {
    if (this.affinities.hasFailed) this.#retryAtMs ??= nowMs + RETRY_AFTER_ERROR_MS;
    if (this.#retryAtMs === undefined || nowMs < this.#retryAtMs) return this.#retryAtMs;
    [this.#retryAtMs, this.#capacityGrew] = [undefined, true];
    this.affinities.retry();
    return nowMs;
  }

  /** Applies an event of the store. Returns a note when a task failed on a node that was chosen for it. */
  apply(event: ObjectEvent, nowMs: number): FailureNote | undefined {
    this.#capacityGrew ||= this.#capacityReturned;
    switch (event.table) {
      case 'task':
        if (event.kind !== 'remove') return this.updateTask(event.object, nowMs);
        this.removeTask(event.object.id);
        return undefined;
      case 'node':
        if (event.kind === 'remove') this.#removeNode(event.object.id);
        else this.#updateNode(event.object);
        return undefined;
      case 'volume':
        this.#updateVolume(event.object, event.kind === 'remove');
        return undefined;
      case 'resource':
      case 'service':
        if (this.affinities.observe(event)) this.#retrySoon(nowMs);
        if (event.table !== 'service' || event.kind !== 'remove') return undefined;
        for (const info of this.nodes) info.forgetFailures(event.object.id);
        this.homes.forget(event.object.id);
        if (this.#slotVolumes.forget(event.object.id)) this.#capacityGrew = true;
        return undefined;
      default:
        return undefined;
    }
  }

  #retrySoon(nowMs: number): void {
    if (this.#refused.groupCount <= GROUPS_AT_ONCE_MAX) this.#capacityGrew = true;
    else this.#retryAtMs = Math.min(this.#retryAtMs ?? Infinity, nowMs + GATHERED_MS);
  }

  /** Tasks worth trying: new ones and, if there may be more capacity, refused ones. They stay queued until decided. */
  takeQueue(): { readonly tasks: readonly Task[]; readonly refused: readonly RefusedGroup[] } {
    const refused = this.#capacityGrew || this.#capacityReturned ? this.#refused.groups() : [];
    this.#capacityGrew = false;
    this.#capacityReturned = false;
    return { tasks: [...this.#queue.values()], refused };
  }

  /** Updates the task to its current version. */
  updateTask(task: Task, nowMs: number): FailureNote | undefined {
    const state = taskState(task);
    if (this.#slotVolumes.note(task)) this.#capacityGrew = true;
    if (state < TaskState.PENDING) return undefined;
    if (state > TaskState.PENDING && this.#nodes.has(task.nodeId)) this.homes.note(task);
    if (state > TaskState.RUNNING) return this.#endTask(task, nowMs);
    if (state > TaskState.PENDING) this.#settleTask(task);
    else if (!this.#inFlight.has(task.id)) this.#enqueue(task);
    return undefined;
  }

  removeTask(taskId: string): void {
    const task = this.#tasks.get(taskId);
    this.#queue.delete(taskId);
    this.#refused.delete(taskId);
    this.#preassigned.delete(taskId);
    if (task === undefined) return;
    this.#tasks.delete(taskId);
    this.affinities.groups.forgetTask(task);
    this.#noteReplacement(task, undefined);
    this.#homeless.delete(task.nodeId, task.id);
    this.volumes.release(task);
    if (this.#removeFromNode(task)) this.#capacityGrew = true;
  }

  /** Call this when the task is written with its node. From then on, it holds its resources on that node. */
  assign(task: Task): void {
    this.#inFlight.add(task.id);
    this.#settleTask(task);
  }

  /** Call this when the assignment is committed. Events of the store report the rest. */
  confirm(taskId: string): void {
    this.#inFlight.delete(taskId);
  }

  /** Undoes an assignment that failed. `now` is the current task (undefined: gone), which waits for another node. */
  takeBack(taskId: string, now: Task | undefined, nowMs: number): void {
    const capacityGrew = this.#capacityGrew;
    this.#inFlight.delete(taskId);
    this.removeTask(taskId);
    this.#capacityGrew = capacityGrew;
    this.#capacityReturned = true;
    if (now !== undefined) this.updateTask(now, nowMs);
  }

  /** Decides again about a task whose refusal or end did not reach the store. */
  reconsider(now: Task | undefined, nowMs: number): void {
    this.#capacityReturned = true;
    if (now === undefined) return;
    this.#refused.delete(now.id);
    this.updateTask(now, nowMs);
  }

  /**
   * No node fits the task. It is tried again when there is more capacity, or when it changes. Its status shows `error`.
   */
  refuse(taskId: string, error = ''): void {
    const task = this.#tasks.get(taskId);
    if (task === undefined || !this.#isWaiting(taskId)) return;
    this.#queue.delete(taskId);
    this.#refused.add(task, error);
  }

  #isWaiting(taskId: string): boolean {
    return this.#queue.has(taskId) || this.#refused.has(taskId);
  }

  /** Drops a task that is not worth trying until it changes. */
  drop(taskId: string): void {
    this.#queue.delete(taskId);
    this.#refused.delete(taskId);
  }

  #enqueue(task: Task): void {
    const old = this.#tasks.get(task.id);
    const sameChances =
      old !== undefined &&
      this.#isWaiting(task.id) &&
      old.nodeId === task.nodeId &&
      old.desiredState === task.desiredState &&
      isStandingBy(old) === isStandingBy(task);
    if (old !== undefined && !sameChances) this.removeTask(task.id);
    if (task.nodeId !== '') this.#preassigned.add(task.id);
    this.#tasks.set(task.id, task);
    this.#noteReplacement(old, task);
    if (this.#refused.has(task.id)) this.#refused.update(task);
    else this.#queue.set(task.id, task);
  }

  #settleTask(task: Task): void {
    const old = this.#tasks.get(task.id);
    if (old !== undefined && old.nodeId !== task.nodeId) this.#removeFromNode(old);
    this.#queue.delete(task.id);
    this.#refused.delete(task.id);
    this.#tasks.set(task.id, task);
    this.affinities.groups.noteTask(task);
    this.volumes.reserve(task);
    const info = this.#nodes.get(task.nodeId);
    if (info === undefined) this.#homeless.add(task.nodeId, task.id);
    else if (info.addTask(task)) {
      this.#noteYielding(task.id);
      if (!isRunnable(task)) this.#capacityGrew = true;
    }
    this.#noteReplacement(old, task);
  }

  #noteReplacement(before: Task | undefined, now: Task | undefined): void {
    this.#noteStandby(before, now);
    const task = now ?? before;
    if (task?.predecessorId === undefined) return;
    if (now !== undefined && isRunnable(now)) this.#successors.add(task.predecessorId, task.id);
    else this.#successors.delete(task.predecessorId, task.id);
    this.#noteYielding(task.predecessorId);
  }

  #noteStandby(before: Task | undefined, now: Task | undefined): void {
    const incumbentId = (now?.standby ?? before?.standby)?.taskId;
    if (incumbentId === undefined) return;
    if (before?.standby !== undefined && before.standby.taskId !== incumbentId) this.#noteStandby(before, undefined);
    if (now !== undefined && isStandingBy(now)) this.#standbys.set(incumbentId, now.id);
    else if (this.#standbys.get(incumbentId) === before?.id) this.#standbys.delete(incumbentId);
    this.#noteYielding(incumbentId);
  }

  /** New tasks are spread as if those that they replace were gone. */
  #noteYielding(taskId: string): void {
    const task = this.#tasks.get(taskId);
    const info = task && this.#nodes.get(task.nodeId);
    if (task === undefined || info === undefined) return;
    const isReplaced = this.#standbys.has(taskId) || this.#successors.get(taskId).size > 0;
    info.setYielding(task, isReplaced && isRunnable(task) && info.has(taskId));
    this.byLoad.update(info);
  }

  /** Returns whether the task was there. */
  #removeFromNode(task: Task): boolean {
    const info = this.#nodes.get(task.nodeId);
    if (info?.removeTask(task.id) !== true) return false;
    this.byLoad.update(info);
    return true;
  }

  #endTask(task: Task, nowMs: number): FailureNote | undefined {
    const old = this.#tasks.get(task.id);
    if (old === undefined) return undefined;
    const info = this.#nodes.get(task.nodeId);
    const state = taskState(task);
    const failed = state === TaskState.FAILED || state === TaskState.REJECTED;
    const chosen = !this.#preassigned.has(task.id);
    const recentFailures = failed && chosen ? info?.noteFailure(task, nowMs) : undefined;
    this.removeTask(task.id);
    return recentFailures === undefined ? undefined : { task, recentFailures };
  }

  #updateNode(node: Node): void {
    this.#capacityGrew = true;
    if (isInMesh(node)) this.#mesh.add(node.id);
    else this.#mesh.delete(node.id);
    const known = this.#nodes.get(node.id);
    if (known !== undefined) {
      known.update(node);
      return;
    }
    const info = new NodeInfo(node);
    this.#nodes.set(node.id, info);
    this.#nodeList = undefined;
    for (const id of this.#homeless.get(node.id)) info.addTask(this.#tasks.get(id) as Task);
    this.#homeless.deleteAll(node.id);
    this.byLoad.update(info);
  }

  #removeNode(nodeId: string): void {
    const info = this.#nodes.get(nodeId);
    if (info === undefined) return;
    this.#nodes.delete(nodeId);
    this.homes.forgetNode(nodeId);
    this.#mesh.delete(nodeId);
    // A task may have waited for its copy of a volume on that node, or for the last node of the mesh.
    this.#capacityGrew = true;
    this.byLoad.remove(info);
    this.#nodeList = undefined;
    for (const task of info.tasks()) this.#homeless.add(task.nodeId, task.id);
  }

  #updateVolume(volume: Volume, gone: boolean): void {
    if (gone) this.volumes.remove(volume.id);
    else {
      this.volumes.update(volume);
      this.#capacityGrew = true;
    }
  }
}

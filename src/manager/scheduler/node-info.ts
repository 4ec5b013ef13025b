import {
  GenericResourcePool,
  isRunnable,
  isStandingBy,
  TaskState,
  type GenericResource,
  type Node,
  type Task,
} from '../../api/index.js';
import { SetMap } from '../../base/index.js';
import { diskFullWords, isDiskFull, isDiskLow } from '../../features/disks/model/index.js';
import { hostPortsOf, reservationsOf } from './requirements.js';

/** Only failures within this time count. Source: SwarmKit. */
const FAILURES_WINDOW_MS = 5 * 60_000;

/** After this many recent failures of a service version, other nodes are preferred. Source: SwarmKit. */
export const FAILURES_MAX = 5;

/** A node, with the scheduler's counters for it. Each change updates them, so no search over all tasks is needed. */
export class NodeInfo {
  readonly #tasks = new Map<string, Task>();
  readonly #activeByService = new Map<string, number>();
  /** Tasks that should run, but have a replacement, on whichever node. By service. */
  readonly #yielding = new SetMap<string, string>();
  /** By the id of a task that stands by, or did: the id of the old one. */
  readonly #standbys = new Map<string, string>();
  readonly #hostPorts = new Map<string, number>();
  /** Times of failures by service and version of its spec, oldest first. */
  readonly #failures = new Map<string, number[]>();
  #node: Node;
  #isFull: boolean;
  #freeNanoCpus = 0;
  #freeMemoryBytes = 0;
  #generic = new GenericResourcePool([]);
  #activeTasks = 0;
  #yieldingTasks = 0;

  constructor(node: Node) {
    this.#node = node;
    this.#isFull = isDiskFull(node);
    this.#recount();
  }

  get node(): Node {
    return this.#node;
  }

  /** Whether its disk is full. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Whether its disk is full, or nearly so. */
  get isDiskLow(): boolean {
    return isDiskLow(this.#node);
  }

  get diskState(): string {
    return diskFullWords(this.#node);
  }

  get freeNanoCpus(): number {
    return this.#freeNanoCpus + this.#countedTwice('nanoCpus');
  }

  get freeMemoryBytes(): number {
    return this.#freeMemoryBytes + this.#countedTwice('memoryBytes');
  }

  /** Number of tasks that should run and are not about to be replaced, of all services. */
  get activeTasks(): number {
    return this.#activeTasks - this.#yieldingTasks;
  }

  activeTasksOf(serviceId: string): number {
    return (this.#activeByService.get(serviceId) ?? 0) - this.#yielding.get(serviceId).size;
  }

  /** Number of tasks of the service that may run here at one time. Old ones count, as their replacements may fail. */
  replicasOf(serviceId: string): number {
    const pairs = this.#pairs().filter((pair) =>
      pair.every((task) => task.serviceId === serviceId && isRunnable(task)),
    );
    return (this.#activeByService.get(serviceId) ?? 0) - pairs.length;
  }

  /** Records whether this task of the node has a replacement. */
  setYielding({ id, serviceId }: Task, isYielding: boolean): void {
    if (this.#yielding.get(serviceId).has(id) === isYielding) return;
    if (isYielding) this.#yielding.add(serviceId, id);
    else this.#yielding.delete(serviceId, id);
    this.#yieldingTasks += isYielding ? 1 : -1;
  }

  /** Old tasks and their replacements, where both are on this node. The two never run at the same time. */
  #pairs(): readonly (readonly [Task, Task])[] {
    return [...this.#standbys].flatMap(([id, oldId]) => {
      const task = this.#tasks.get(id);
      const old = this.#tasks.get(oldId);
      return task === undefined || old === undefined ? [] : [[old, task] as const];
    });
  }

  #countedTwice(kind: 'nanoCpus' | 'memoryBytes'): number {
    if (this.#standbys.size === 0) return 0;
    return this.#pairs().reduce((sum, pair) => sum + Math.min(...pair.map((task) => reservationsOf(task)[kind])), 0);
  }

  has(taskId: string): boolean {
    return this.#tasks.has(taskId);
  }

  usesHostPort(port: string): boolean {
    return this.#hostPorts.has(port);
  }

  hasGeneric(reserved: readonly GenericResource[]): boolean {
    return this.#generic.fits(reserved);
  }

  /** Number of free units of a kind. */
  freeGeneric(kind: string): bigint {
    return this.#generic.available(kind);
  }

  /** Tasks that hold resources of the node. */
  tasks(): Iterable<Task> {
    return this.#tasks.values();
  }

  /** Updates the node. Its tasks keep what they hold, even when its resources change. */
  update(node: Node): void {
    const redescribed = node.description?.resources !== this.#node.description?.resources;
    this.#node = node;
    this.#isFull = isDiskFull(node);
    if (redescribed) this.#recount();
  }

  /** The units of generic resources that a task with these reservations would get. They must be free. */
  chooseGeneric(reserved: readonly GenericResource[]): readonly GenericResource[] {
    if (reserved.length === 0) return [];
    const units = this.#generic.reserve(reserved);
    this.#generic.release(units);
    return units;
  }

  /** Adds or updates a task on this node. Returns whether it is new, or has started or stopped counting as active. */
  addTask(task: Task): boolean {
    const old = this.#tasks.get(task.id);
    this.#tasks.set(task.id, task);
    if (isStandingBy(task)) this.#standbys.set(task.id, task.standby?.taskId ?? '');
    else if (task.desiredState !== TaskState.READY) this.#standbys.delete(task.id);
    if (!isRunnable(task)) this.setYielding(task, false);
    if (old === undefined) {
      this.#take(task);
      if (isRunnable(task)) this.#count(task.serviceId, 1);
      return true;
    }
    if (old.assignedGenericResources !== task.assignedGenericResources) this.#recountGeneric();
    if (isRunnable(old) === isRunnable(task)) return false;
    this.#count(task.serviceId, isRunnable(task) ? 1 : -1);
    return true;
  }

  /** Removes a task and frees what it held. Returns whether it was here. */
  removeTask(taskId: string): boolean {
    const task = this.#tasks.get(taskId);
    if (task === undefined) return false;
    this.#tasks.delete(taskId);
    this.#standbys.delete(taskId);
    this.setYielding(task, false);
    if (isRunnable(task)) this.#count(task.serviceId, -1);
    const reserved = reservationsOf(task);
    this.#freeNanoCpus += reserved.nanoCpus;
    this.#freeMemoryBytes += reserved.memoryBytes;
    for (const port of hostPortsOf(task)) this.#takeHostPort(port, -1);
    if (task.assignedGenericResources.length > 0) this.#recountGeneric();
    return true;
  }

  /** Records that a task failed here. Returns the number of recent failures of its service version. */
  noteFailure(task: Task, nowMs: number): number {
    const key = failureKey(task);
    const recent = this.#failures.get(key) ?? [];
    recent.splice(0, expiredCount(recent, nowMs));
    recent.push(nowMs);
    this.#failures.set(key, recent);
    for (const [other, times] of this.#failures) {
      if (nowMs - (times.at(-1) ?? 0) >= FAILURES_WINDOW_MS) this.#failures.delete(other);
    }
    return recent.length;
  }

  /** Number of failures of the task's service version in the last five minutes. */
  recentFailures(task: Task, nowMs: number): number {
    if (this.#failures.size === 0) return 0;
    const times = this.#failures.get(failureKey(task)) ?? [];
    return times.length - expiredCount(times, nowMs);
  }

  /** Copies the failures that another instance has noted for the same node. */
  copyFailures(from: NodeInfo): void {
    for (const [key, times] of from.#failures) this.#failures.set(key, [...times]);
  }

  forgetFailures(serviceId: string): void {
    if (this.#failures.size === 0) return;
    for (const key of this.#failures.keys()) if (key.startsWith(`${serviceId}/`)) this.#failures.delete(key);
  }

  #take(task: Task): void {
    const reserved = reservationsOf(task);
    this.#freeNanoCpus -= reserved.nanoCpus;
    this.#freeMemoryBytes -= reserved.memoryBytes;
    for (const port of hostPortsOf(task)) this.#takeHostPort(port, 1);
    this.#generic.take(task.assignedGenericResources);
  }

  #takeHostPort(port: string, change: number): void {
    const holders = (this.#hostPorts.get(port) ?? 0) + change;
    if (holders > 0) this.#hostPorts.set(port, holders);
    else this.#hostPorts.delete(port);
  }

  #count(serviceId: string, change: number): void {
    this.#activeTasks += change;
    const active = (this.#activeByService.get(serviceId) ?? 0) + change;
    if (active > 0) this.#activeByService.set(serviceId, active);
    else this.#activeByService.delete(serviceId);
  }

  #recount(): void {
    const offered = this.#node.description?.resources;
    this.#freeNanoCpus = Number(offered?.nanoCpus ?? 0n);
    this.#freeMemoryBytes = Number(offered?.memoryBytes ?? 0n);
    for (const task of this.#tasks.values()) {
      const reserved = reservationsOf(task);
      this.#freeNanoCpus -= reserved.nanoCpus;
      this.#freeMemoryBytes -= reserved.memoryBytes;
    }
    this.#recountGeneric();
  }

  /** A complete recount also drops units that the node no longer offers. */
  #recountGeneric(): void {
    this.#generic = new GenericResourcePool(this.#node.description?.resources?.generic ?? []);
    for (const task of this.#tasks.values()) this.#generic.take(task.assignedGenericResources);
  }
}

/** How many of these times, which begin with the oldest, no longer count. */
function expiredCount(times: readonly number[], nowMs: number): number {
  const firstRecent = times.findIndex((at) => nowMs - at <= FAILURES_WINDOW_MS);
  return firstRecent < 0 ? times.length : firstRecent;
}

function failureKey(task: Task): string {
  return `${task.serviceId}/${task.specVersion?.index ?? 0n}`;
}

import {
  hasEnded,
  isTerminal,
  stopGraceMs,
  TaskState,
  taskState,
  timestampFromMs,
  type AssignmentChange,
  type NodeDescription,
  type Task,
  type TaskStatus,
} from '../api/index.js';
import {
  backOffMs,
  canceled,
  errorText,
  orAborted,
  Pace,
  sleep,
  WakeUp,
  type Clock,
  type Logger,
} from '../base/index.js';
import { NO_CSI_PLUGINS, type CsiPlugins } from '../rpc/index.js';
import { itemsOf, volumeIdsOf, type Items } from './assignment-items.js';
import { NodeVolumes } from './csi/index.js';
import type { StoredTask } from './database.js';
import { DependencyStore } from './dependencies.js';
import { volumeMounts, type Controller, type Dependencies, type Executor } from './exec/index.js';
import type { Journal } from './journal.js';
import { RetryQueue, RunQueue } from './run-queue.js';
import { TaskManager, statusOf } from './task-manager.js';
import { failureState } from './task-state-machine.js';
import { expandTaskSpec } from './template/index.js';

/** Wait before a failed controller operation is retried, in milliseconds. Source: SwarmKit. */
const RETRY_MS = 1000;
/** Wait between two attempts to remove a task. */
const REMOVE_BACK_OFF = { factorMs: RETRY_MS, maxMs: 60_000 };
/** Timeout for controllers to close when the worker closes, in milliseconds. */
const CLOSE_TIMEOUT_MS = 10_000;
/** The same after the longest grace period, if that stops their tasks. */
const KILL_TIMEOUT_MS = 5_000;

export interface WorkerDeps {
  readonly executor: Executor;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly log: Logger;
  /** The last description of this node, for templates. */
  readonly describe: () => NodeDescription | undefined;
  readonly steps?: TaskSteps;
  /** CSI plugins of this machine. Absent: none. */
  readonly csiPlugins?: CsiPlugins;
  /** Called when a volume is no longer published or used on this node. */
  readonly onVolumeUnpublished: (volumeId: string) => void;
  /** Called when a volume was assigned, so that earlier reports of its absence are withdrawn. */
  readonly onVolumeAssigned: (volumeId: string) => void;
  /** Called when a task has ended and will not run again. */
  readonly onTaskEnded: (task: Task) => void;
  readonly onTaskRemoved: (taskId: string) => void;
}

type Step = (signal: AbortSignal) => Promise<unknown>;
type Steps = readonly (Step | undefined)[];

/** Extension point: what features add to each task. An error in a step or a controller fails only that task. */
export interface TaskSteps {
  /** The steps before two operations of the controller, in order. Those before the start include `mountVolumes`. */
  before(task: Task, expanded: Task, mountVolumes: Step | undefined): Record<'prepare' | 'start', Steps>;
  /** Wraps the executor's controller, and may create helper tasks. */
  controller(task: Task, create: (task: Task, more: Partial<Dependencies>) => Controller): Controller;
  /** Called when the worker takes the task, and with each new status. */
  observe?(task: Task, controller: Controller): void;
  /** The container is removed when this has resolved. */
  beforeRemoval?(task: Task, controller: Controller, signal: AbortSignal): Promise<void> | undefined;
  /** The id of the task that a helper task belongs to; otherwise the same id. Undefined if that is unknown. */
  ownerOf(taskId: string): string | undefined;
  /** Called when the task has ended or was removed. */
  release(taskId: string): void;
}

/** A task of this worker, with its controller. */
export interface WorkerTask {
  readonly task: Task;
  readonly controller: Controller | undefined;
}

interface Entry {
  readonly manager: TaskManager | undefined;
  /** Used when there is no manager, because the executor gave no controller. */
  task: Task;
}

interface Removal {
  /** The task to remove. */
  readonly task: Task;
  ended: Promise<void>;
  /** The same task, assigned again during the removal. It starts once the removal has finished or failed. */
  next: Task | undefined;
  /** Notified when `next` is set. */
  readonly overtaken: WakeUp;
}

/** Starts, updates and removes the tasks of this node as managers assign them. */
export class Worker {
  readonly #tasks = new Map<string, Entry>();
  readonly #removals = new Map<string, Removal>();
  /** Managers of tasks whose secrets or configs have not arrived yet. */
  readonly #held = new Set<TaskManager>();
  /** New tasks that are not stored yet. They must not start, because a killed agent would forget them. */
  readonly #unstored = new Set<string>();
  /** Resolves with the first complete set of assignments. */
  readonly #assigned = Promise.withResolvers<void>();
  readonly #dependencies: DependencyStore;
  /** The cluster volumes of this node. The agent runs them. */
  readonly volumes: NodeVolumes;
  readonly #listeners = new Set<(task: WorkerTask) => void>();
  readonly #life = new AbortController();
  #lastTurn: Promise<void> = Promise.resolve();
  readonly #runQueue: RunQueue;
  readonly #retries: RetryQueue;
  readonly #deps: WorkerDeps;

  constructor(deps: WorkerDeps) {
    this.#deps = deps;
    this.#runQueue = new RunQueue(deps.clock);
    this.#retries = new RetryQueue(deps.clock, RETRY_MS);
    this.volumes = new NodeVolumes({
      plugins: deps.csiPlugins ?? NO_CSI_PLUGINS,
      clock: deps.clock,
      log: deps.log,
      secret: (id) => this.#dependencies.secret(id),
      isInUse: (id, toldTasks) => this.#isVolumeHeld(id, toldTasks),
      onUnpublished: deps.onVolumeUnpublished,
    });
    this.#dependencies = new DependencyStore(this.volumes);
  }

  /** Restores the tasks of the previous run. Tasks that need secrets or configs wait for these. */
  async init(stored: readonly StoredTask[], signal: AbortSignal): Promise<void> {
    const pace = new Pace(this.#deps.clock, signal);
    for (const { task, status, assigned } of stored) {
      if (pace.isDue()) await pace.rest();
      const known = status === undefined ? task : { ...task, status };
      if (assigned) this.#start(known, { isRestored: true });
      else this.#removeLeftover(known);
    }
  }

  /** Applies a complete set of assignments and removes all other tasks. */
  assign(changes: readonly AssignmentChange[], signal: AbortSignal): Promise<void> {
    return this.#inTurn(() => this.#assign(itemsOf(changes), signal));
  }

  /** Applies changes to the current assignments. */
  update(changes: readonly AssignmentChange[], signal: AbortSignal): Promise<void> {
    return this.#inTurn(() => this.#update(itemsOf(changes), signal));
  }

  async #assign(items: Items, signal: AbortSignal): Promise<void> {
    this.#dependencies.reset();
    this.#applyDependencies(items);
    const named = await this.#applyTasks(items, signal);
    for (const taskId of this.#tasks.keys()) if (!named.has(taskId)) this.#remove(taskId);
    for (const [taskId, removal] of this.#removals) if (!named.has(taskId)) removal.next = undefined;
    this.#applyVolumes(items);
    this.volumes.retain(volumeIdsOf(items));
    this.#release(true);
    this.#assigned.resolve();
  }

  async #update(items: Items, signal: AbortSignal): Promise<void> {
    this.#applyDependencies(items);
    await this.#applyTasks(items, signal);
    for (const { item, remove } of items) if (item.case === 'task' && remove) this.#remove(item.value.id);
    this.#applyVolumes(items);
    this.#release(false);
  }

  /** Starts a task that the journal has stored. */
  stored(taskId: string): void {
    if (!this.#unstored.delete(taskId)) return;
    const manager = this.#tasks.get(taskId)?.manager;
    if (manager !== undefined && !this.#held.has(manager)) manager.start();
  }

  /** Removes those of the given tasks that this node does not have. */
  removeUnknown(found: readonly Task[]): Promise<void> {
    return this.#inTurn(async () => {
      for (const task of found) {
        const ownerId = this.#deps.steps === undefined ? task.id : this.#deps.steps.ownerOf(task.id);
        if (ownerId === undefined) continue;
        if (this.#life.signal.aborted || this.#tasks.has(ownerId) || this.#removals.has(task.id)) continue;
        this.#deps.log.warn({ 'task.id': task.id }, 'removing what is left of a task that this node does not have');
        this.#removeLeftover(task);
      }
    });
  }

  /** Resolves when the removals that have begun are over. */
  async untilRemoved(signal: AbortSignal): Promise<void> {
    await orAborted(Promise.all([...this.#removals.values()].map(({ ended }) => ended)), signal);
  }

  /** All tasks of this node, with their current status. */
  *tasks(): Generator<WorkerTask, void, undefined> {
    for (const { manager, task } of this.#tasks.values()) {
      yield { task: manager?.task ?? task, controller: manager?.controller };
    }
  }

  /** Whether this status of a task is only a step on its way to running. */
  isPassing(taskId: string, { state, err }: TaskStatus): boolean {
    const task = this.#tasks.get(taskId)?.manager?.task;
    return task !== undefined && err === '' && state < task.desiredState && state < TaskState.RUNNING;
  }

  /** Calls the listener for every task that starts from now on, until disposed. */
  onTaskStarted(listener: (task: WorkerTask) => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }

  /**
   * Closes the controllers of all tasks, which may keep running. Ignores later statuses and assignments.
   * @returns the last status of each task, which is SHUTDOWN if this has stopped it.
   */
  async close(): Promise<ReadonlyMap<string, TaskStatus>> {
    this.#life.abort(canceled('the worker'));
    this.#retries.clear();
    const statuses = new Map<string, TaskStatus>();
    const closing = Promise.all([
      ...[...this.#tasks].map(async ([taskId, entry]) => statuses.set(taskId, await this.#letGo(entry))),
      ...[...this.#removals.values()].map((removal) => removal.ended),
    ]);
    const limit = new AbortController();
    const timeout = sleep(this.#deps.clock, this.#closeTimeoutMs(), limit.signal).catch(() => undefined);
    await Promise.race([closing, timeout]);
    limit.abort(canceled('the wait'));
    this.#tasks.clear();
    this.#removals.clear();
    return new Map(statuses);
  }

  #closeTimeoutMs(): number {
    if (this.#deps.executor.endsTasks !== true) return CLOSE_TIMEOUT_MS;
    const tasks = [...this.tasks(), ...this.#removals.values()];
    return tasks.reduce((longestMs, { task }) => Math.max(longestMs, stopGraceMs(task)), 0) + KILL_TIMEOUT_MS;
  }

  /** Applies sets of assignments one after the other. */
  #inTurn(apply: () => Promise<void>): Promise<void> {
    const turn = this.#lastTurn.then(() => (this.#life.signal.aborted ? undefined : apply()));
    this.#lastTurn = turn.catch(() => undefined);
    return turn;
  }

  #applyDependencies(items: Items): void {
    for (const { item, remove } of items) {
      if (item.case === 'secret') {
        if (remove) this.#dependencies.removeSecret(item.value.id);
        else this.#dependencies.putSecret(item.value);
      } else if (item.case === 'config') {
        if (remove) this.#dependencies.removeConfig(item.value.id);
        else this.#dependencies.putConfig(item.value);
      }
    }
  }

  #applyVolumes(items: Items): void {
    for (const { item, remove } of items) {
      if (item.case !== 'volume') continue;
      if (remove) {
        this.volumes.remove(item.value);
        continue;
      }
      this.#deps.onVolumeAssigned(item.value.id);
      this.volumes.put(item.value);
    }
  }

  /** Whether an unfinished task uses the volume. A task that still waits for the volume does not count. */
  #isVolumeHeld(volumeId: string, toldTasks: ReadonlySet<string>): boolean {
    const holds = (task: Task): boolean => {
      const state = taskState(task);
      const isPrepared = toldTasks.has(task.id) || state >= TaskState.READY;
      return isPrepared && !isTerminal(state) && task.volumes.some(({ id }) => id === volumeId);
    };
    for (const { manager, task } of this.#tasks.values()) if (holds(manager?.task ?? task)) return true;
    for (const { task } of this.#removals.values()) if (holds(task)) return true;
    return false;
  }

  #letGoOfVolumes(task: Task): void {
    for (const { id } of task.volumes) this.volumes.released(id, task.id);
    this.#deps.steps?.release(task.id);
  }

  async #applyTasks(items: Items, signal: AbortSignal): Promise<ReadonlySet<string>> {
    const named = new Set<string>();
    const pace = new Pace(this.#deps.clock, signal);
    for (const { item, remove } of items) {
      if (item.case !== 'task' || remove || item.value.id === '') continue;
      if (pace.isDue()) await pace.rest();
      if (this.#life.signal.aborted) return named;
      named.add(item.value.id);
      this.#assignTask(item.value);
    }
    return named;
  }

  #assignTask(task: Task): void {
    const removal = this.#removals.get(task.id);
    const entry = this.#tasks.get(task.id);
    if (removal !== undefined) {
      removal.next = task;
      removal.overtaken.notify();
    } else if (entry?.manager !== undefined) {
      if (entry.manager.update(task, (changed) => this.#expandLeniently(changed))) this.#deps.journal.putTask(task);
    } else if (entry !== undefined) {
      entry.task = { ...task, status: statusOf(entry.task) };
      this.#deps.journal.putTask(task);
    } else if (taskState(task) < TaskState.ASSIGNED) {
      this.#deps.log.debug({ 'task.id': task.id, state: taskState(task) }, 'task ignored: it is not yet assigned');
    } else {
      this.#unstored.add(task.id);
      this.#deps.journal.putTask(task);
      this.#start(task);
    }
  }

  /** Creates a controller for the task and starts it. The task fails if there is no controller. */
  #start(task: Task, { isRestored } = { isRestored: false }): void {
    let manager: TaskManager | undefined;
    let resolved: Task;
    try {
      const expanded = expandTaskSpec(task, this.#deps.describe());
      const dependencies = this.#dependencies.restrict(task, this.#deps.describe);
      const controller = this.#controllerOf(task);
      resolved = this.#withStatus(task, accepted(statusOf(task)));
      const mount: Step = (signal) => volumeMounts(expanded, dependencies, signal);
      const mountVolumes = task.volumes.length === 0 ? undefined : mount;
      const { prepare = [], start = [mountVolumes] } = this.#deps.steps?.before(task, expanded, mountVolumes) ?? {};
      manager = new TaskManager(resolved, controller, {
        clock: this.#deps.clock,
        log: this.#deps.log,
        runQueue: this.#runQueue,
        retries: this.#retries,
        onStatus: this.#onStatus,
        beforePrepare: inOrder(prepare),
        beforeStart: inOrder(start),
        ...(isRestored ? { beforeCompletion: (signal) => orAborted(this.#assigned.promise, signal) } : {}),
      });
    } catch (error) {
      this.#deps.log.warn({ 'task.id': task.id, error: errorText(error) }, 'the executor refused a task');
      resolved = this.#withStatus(task, unresolved(statusOf(task), errorText(error)));
    }
    this.#tasks.set(task.id, { manager, task: resolved });
    this.#deps.journal.putStatus(task.id, statusOf(resolved));
    if (manager === undefined) return;
    const waits = isRestored && taskState(resolved) <= TaskState.STARTING && !this.#dependencies.complete(task);
    if (waits) this.#held.add(manager);
    else if (!this.#unstored.has(task.id)) manager.start();
    this.#deps.steps?.observe?.(resolved, manager.controller);
    for (const listener of this.#listeners) listener({ task: resolved, controller: manager.controller });
  }

  #controllerOf(task: Task): Controller {
    const { executor, describe, steps } = this.#deps;
    const create = (one: Task, more?: Partial<Dependencies>): Controller =>
      executor.controller(expandTaskSpec(one, describe()), { ...this.#dependencies.restrict(one, describe), ...more });
    return steps?.controller(task, create) ?? create(task);
  }

  #withStatus(task: Task, status: TaskStatus): Task {
    if (status === task.status) return task;
    return { ...task, status: { ...status, timestamp: timestampFromMs(this.#deps.clock.nowMs()) } };
  }

  #expandLeniently(task: Task): Task {
    try {
      return expandTaskSpec(task, this.#deps.describe());
    } catch (error) {
      this.#deps.log.warn(
        { 'task.id': task.id, error: errorText(error) },
        'cannot expand the templates of an updated task',
      );
      return task;
    }
  }

  /**
   * Starts tasks whose dependencies have arrived. After a complete set it starts all of them, because no more will
   * arrive.
   */
  #release(all: boolean): void {
    for (const manager of this.#held) {
      if (!all && !this.#dependencies.complete(manager.task)) continue;
      this.#held.delete(manager);
      if (!this.#unstored.has(manager.task.id)) manager.start();
    }
  }

  readonly #onStatus = (task: Task): void => {
    if (this.#life.signal.aborted || !this.#tasks.has(task.id)) return;
    this.#deps.journal.putStatus(task.id, statusOf(task));
    const controller = this.#tasks.get(task.id)?.manager?.controller;
    if (controller !== undefined) this.#deps.steps?.observe?.(task, controller);
    if (!hasEnded(task)) return;
    this.#letGoOfVolumes(task);
    this.#deps.onTaskEnded(task);
  };

  #remove(taskId: string): void {
    const removal = this.#removals.get(taskId);
    if (removal !== undefined) removal.next = undefined;
    const entry = this.#tasks.get(taskId);
    if (entry === undefined) return;
    this.#tasks.delete(taskId);
    this.#unstored.delete(taskId);
    if (entry.manager !== undefined) this.#held.delete(entry.manager);
    this.#deps.journal.unassign(taskId);
    this.#deps.onTaskRemoved(taskId);
    this.#beginRemoval(entry.manager?.task ?? entry.task, entry.manager);
  }

  /** Continues the removal of a task that the previous run did not finish. */
  #removeLeftover(task: Task): void {
    try {
      const controller = this.#deps.executor.controller(task, this.#dependencies.restrict(task, this.#deps.describe));
      const deps = { ...this.#deps, runQueue: this.#runQueue, retries: this.#retries, onStatus: this.#onStatus };
      this.#beginRemoval(task, new TaskManager(task, controller, deps));
    } catch (error) {
      this.#deps.log.warn(
        { 'task.id': task.id, error: errorText(error) },
        'cannot clean up after a task of the previous run',
      );
      this.#deps.journal.delete(task.id);
    }
  }

  #beginRemoval(task: Task, manager: TaskManager | undefined): void {
    const taskId = task.id;
    const removal: Removal = { task, ended: Promise.resolve(), next: undefined, overtaken: new WakeUp() };
    this.#removals.set(taskId, removal);
    removal.ended = this.#finishRemoval(removal, manager).then(() => {
      if (this.#life.signal.aborted) return;
      this.#removals.delete(taskId);
      this.#letGoOfVolumes(task);
      if (removal.next !== undefined) this.#assignTask(removal.next);
    });
  }

  async #finishRemoval(removal: Removal, manager: TaskManager | undefined): Promise<void> {
    const taskId = removal.task.id;
    let removed = true;
    if (manager !== undefined) {
      await manager.close();
      await this.#deps.steps?.beforeRemoval?.(removal.task, manager.controller, this.#life.signal);
      removed = await this.#removeTraces(removal, manager.controller);
      await this.#closeController(manager.controller, taskId);
    }
    if (removed && !this.#life.signal.aborted) this.#deps.journal.delete(taskId);
  }

  /**
   * Retries until the removal succeeds, the task is assigned again or the agent ends. Nothing else would remove the
   * traces.
   */
  async #removeTraces(removal: Removal, controller: Controller): Promise<boolean> {
    const { clock, log } = this.#deps;
    const { signal } = this.#life;
    for (let failures = 1; !signal.aborted; failures++) {
      try {
        await controller.remove(signal);
        return true;
      } catch (error) {
        if (signal.aborted) break;
        log.warn({ 'task.id': removal.task.id, error: errorText(error) }, 'cannot remove a task, will retry');
        const retryAtMs = clock.monotonicMs() + backOffMs(failures, REMOVE_BACK_OFF);
        await removal.overtaken.waitUntil(clock, retryAtMs, signal).catch(() => undefined);
        if (removal.next !== undefined) break;
      }
    }
    return false;
  }

  async #letGo({ manager, task }: Entry): Promise<TaskStatus> {
    if (manager === undefined) return statusOf(task);
    await manager.close();
    const isClosed = await this.#closeController(manager.controller, task.id);
    const status = statusOf(manager.task);
    if (!isClosed || this.#deps.executor.endsTasks !== true || hasEnded(manager.task)) return status;
    const stopped = { ...status, state: TaskState.SHUTDOWN, message: 'stopped with its node', err: '' };
    return statusOf(this.#withStatus(task, stopped));
  }

  /** Returns whether that has succeeded. */
  async #closeController(controller: Controller, taskId: string): Promise<boolean> {
    try {
      await controller.close();
      return true;
    } catch (error) {
      this.#deps.log.warn({ 'task.id': taskId, error: errorText(error) }, 'cannot release the resources of a task');
      return false;
    }
  }
}

function inOrder(some: Steps): Step | undefined {
  const steps = some.filter((step) => step !== undefined);
  if (steps.length < 2) return steps[0];
  return async (signal) => {
    for (const step of steps) await step(signal);
  };
}

function accepted(status: TaskStatus): TaskStatus {
  if (status.state >= TaskState.ACCEPTED) return status;
  return { ...status, state: TaskState.ACCEPTED, message: 'accepted', err: '' };
}

function unresolved(status: TaskStatus, err: string): TaskStatus {
  return { ...status, state: failureState(status.state), message: 'resolving controller failed', err };
}

import {
  isTerminal,
  NodeStatus_State,
  stopGraceMs,
  TASK_TRANSITIONS,
  TaskState,
  taskState,
  UpdateConfig_UpdateOrder,
  type Node,
  type Service,
  type Task,
} from '../../../src/api/index.js';
import type { Clock } from '../../../src/base/index.js';
import { by, type ReadTransaction, type StoreEvent } from '../../../src/store/index.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';
import { slotOf, TaskIndex } from '../harness/task-index.js';

/** How long a replacement waits for its predecessor at least, in addition to the predecessor's grace period. */
const OVERDUE_WAIT_MS = 50_000;

/** Time until tasks on a node that is down become ORPHANED. Source: SwarmKit's dispatcher. */
const ORPHAN_AFTER_MS = 24 * 3_600_000;

/** Time limit for stopping all tasks of a removed service. */
const OWNERLESS_MS_MAX = 10_000;

/** States that only the task's node can report. */
const AGENT_STATES: ReadonlySet<TaskState> = new Set([
  TaskState.ACCEPTED,
  TaskState.PREPARING,
  TaskState.READY,
  TaskState.STARTING,
  TaskState.RUNNING,
  TaskState.COMPLETE,
  TaskState.SHUTDOWN,
  TaskState.FAILED,
]);

export interface TaskRulesDeps {
  readonly clock: Clock;
  /** Whether the node's executor ever received this task; undefined if the node is unknown. */
  readonly wasGiven: (nodeId: string, taskId: string) => boolean | undefined;
}

/**
 * Checks SwarmKit's rules for tasks at every commit. States only advance, along the allowed transitions. Desired states
 * only increase. No task is deleted too early. A slot with stop-first never has two active tasks.
 */
export class TaskRules implements StoreWatcher {
  /** The ids of tasks that a user deletes with `task rm`, which takes live ones too. */
  readonly deletedByHand = new Set<string>();
  readonly #deps: TaskRulesDeps;
  readonly #tasks = new TaskIndex();
  readonly #nodes = new Map<string, Node>();
  readonly #services = new Map<string, Service>();
  /** Monotonic time when a task was first told to stop, when a node went down, and when a task was created. */
  readonly #stopSinceMs = new Map<string, number>();
  readonly #downSinceMs = new Map<string, number>();
  readonly #createdMs = new Map<string, number>();
  /** By the id of a task that stood by: the id of the old one. */
  readonly #replaced = new Map<string, string>();
  /** Monotonic time when a node was no longer down. */
  readonly #backMs = new Map<string, number>();
  readonly #touched = new Set<string>();
  /** Tasks that were orphaned, or allowed to start, in this transaction. */
  readonly #orphaned: Task[] = [];
  readonly #started: Task[] = [];
  /** Removed services, and the time by which all their tasks must be stopped. Sorted by time. */
  readonly #removedServices: { readonly serviceId: string; readonly byMs: number }[] = [];

  constructor(deps: TaskRulesDeps) {
    this.#deps = deps;
  }

  /** Compares the state after a change of leader with the last known one. The steps in between are unknown. */
  begin(tx: ReadTransaction): void {
    for (const service of tx.find('service', by.all())) this.#services.set(service.id, service);
    for (const id of this.#services.keys()) if (tx.get('service', id) === undefined) this.#services.delete(id);
    this.#nodes.clear();
    for (const node of tx.find('node', by.all())) this.#nodes.set(node.id, node);
    for (const old of this.#tasks.all()) {
      const task = tx.get('task', old.id);
      if (task === undefined) this.#removed(old);
      else this.#advanced(old, task);
    }
    for (const task of tx.find('task', by.all())) this.#keep(task);
    // A new leader has the full time again.
    for (const { serviceId } of this.#removedServices.splice(0)) this.#serviceRemoved(serviceId);
    this.#checkSlots();
  }

  event(event: StoreEvent): void {
    if (event.kind === 'commit') {
      // Removing a node orphans its tasks in the same transaction, so check after the commit.
      for (const task of this.#orphaned.splice(0)) this.#checkOrphan(task);
      for (const task of this.#started.splice(0)) this.#checkStart(task);
      this.#checkOwners();
      return this.#checkSlots();
    }
    if (event.table === 'node') return this.#onNode(event.object, event.kind === 'remove');
    if (event.table === 'service') {
      if (event.kind === 'remove') this.#serviceRemoved(event.object.id);
      else this.#services.set(event.object.id, event.object);
    }
    if (event.table !== 'task') return;
    if (event.kind === 'create') this.#created(event.object);
    const before = event.kind === 'update' ? this.#tasks.get(event.object.id)?.desiredState : undefined;
    const mayRun = event.kind !== 'remove' && event.object.desiredState === TaskState.RUNNING;
    // If a global service returns to a node, it does not wait for its old task there, as in SwarmKit.
    const isBack = before === undefined && event.object.slot === 0n;
    if (mayRun && before !== TaskState.RUNNING && !isBack) this.#started.push(event.object);
    if (event.kind === 'update') this.#changed(this.#tasks.get(event.object.id) ?? event.oldObject, event.object);
    if (event.kind === 'remove') this.#removed(event.object);
    else this.#keep(event.object);
  }

  #serviceRemoved(serviceId: string): void {
    this.#services.delete(serviceId);
    this.#removedServices.push({ serviceId, byMs: this.#deps.clock.monotonicMs() + OWNERLESS_MS_MAX });
  }

  /** Tasks of removed services must be stopped in time. */
  #checkOwners(): void {
    for (let first = this.#removedServices[0]; first !== undefined; first = this.#removedServices[0]) {
      if (first.byMs > this.#deps.clock.monotonicMs()) return;
      this.#removedServices.shift();
      for (const task of this.#tasks.ofService(first.serviceId)) {
        require(task.desiredState === TaskState.REMOVE, task, 'is still wanted although its service is gone');
      }
    }
  }

  #onNode(node: Node, gone: boolean): void {
    const isDown = node.status?.state === NodeStatus_State.DOWN;
    if (gone) this.#nodes.delete(node.id);
    else this.#nodes.set(node.id, node);
    if (!isDown) {
      if (this.#downSinceMs.delete(node.id)) this.#backMs.set(node.id, this.#deps.clock.monotonicMs());
    }
    if (isDown && !this.#downSinceMs.has(node.id)) this.#downSinceMs.set(node.id, this.#deps.clock.monotonicMs());
  }

  #keep(task: Task): void {
    const isNew = this.#tasks.get(task.id) === undefined;
    this.#tasks.set(task);
    if (task.standby !== undefined) this.#replaced.set(task.id, task.standby.taskId);
    if (task.desiredState > TaskState.RUNNING && (isNew || !this.#stopSinceMs.has(task.id))) {
      this.#stopSinceMs.set(task.id, this.#deps.clock.monotonicMs());
    }
    this.#touched.add(slotOf(task));
  }

  #created(task: Task): void {
    require(taskState(task) === TaskState.NEW, task, 'is created in another state than NEW');
    const isWanted = [TaskState.READY, TaskState.RUNNING, TaskState.COMPLETE].includes(task.desiredState);
    require(isWanted, task, 'is created without being wanted');
    require(this.#services.has(task.serviceId), task, 'is created for a service that is not there');
    this.#createdMs.set(task.id, this.#deps.clock.monotonicMs());
  }

  #changed(old: Task, task: Task): void {
    this.#advanced(old, task);
    const [before, after] = [taskState(old), taskState(task)];
    if (before === after) return;
    // Before the assignment, a task takes every step. Afterwards, managers may miss some of the agent's reports.
    const isStep = TASK_TRANSITIONS.some(({ from, to }) => to === after && before >= from.min && before <= from.max);
    require(before >= TaskState.ASSIGNED || isStep, task, `went from ${TaskState[before]} to ${TaskState[after]}`);
    require(!isTerminal(before), task, `had ended as ${TaskState[before]}`);
    if (before >= TaskState.ASSIGNED && AGENT_STATES.has(after)) {
      require(this.#deps.wasGiven(task.nodeId, task.id) !== false, task, 'is not known to its node');
      // Only the dispatcher sets this field, when it writes a node's report.
      require(task.status?.appliedBy !== '', task, 'was not said by its node to be so');
    }
    if (after === TaskState.ORPHANED) this.#orphaned.push(task);
  }

  /** Rules that hold between any two states. */
  #advanced(old: Task, task: Task): void {
    require(taskState(task) >= taskState(old), task, `went back from ${TaskState[taskState(old)]}`);
    require(task.desiredState >= old.desiredState, task, `is wanted as less than ${TaskState[old.desiredState]}`);
    require(old.nodeId === '' || task.nodeId === old.nodeId, task, `has moved from node ${old.nodeId}`);
    require(task.serviceId === old.serviceId && task.slot === old.slot, task, 'has changed its slot');
  }

  /** A replacement must wait until its predecessor has stopped or is unreachable. */
  #checkStart(task: Task): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const other of this.#tasks.inSlot(slotOf(task))) {
      if (other.id === task.id || taskState(other) !== TaskState.RUNNING) continue;
      // The predecessor was told to stop for this task. Older tasks may remain on unreachable nodes.
      const isReplaced = this.#replaced.get(task.id) === other.id;
      if (!isReplaced && this.#stopSinceMs.get(other.id) !== this.#createdMs.get(task.id)) continue;
      // A slot that was removed and created again does not wait for its old task.
      if (other.desiredState !== TaskState.SHUTDOWN || this.#isStartFirst(task.serviceId)) continue;
      const state = this.#nodes.get(other.nodeId)?.status?.state;
      const stopSinceMs = this.#stopSinceMs.get(other.id) ?? nowMs;
      const waitedMs = nowMs - stopSinceMs;
      // An unreachable predecessor does not block the start, even if its node returns first.
      if ((this.#backMs.get(other.nodeId) ?? -1) >= stopSinceMs) continue;
      const isReachable = state !== undefined && state !== NodeStatus_State.DOWN;
      const isOverdue = waitedMs >= stopGraceMs(other) + OVERDUE_WAIT_MS;
      require(!isReachable || isOverdue, task, `starts although ${other.id} has not stopped`);
    }
  }

  #checkOrphan(task: Task): void {
    const node = this.#nodes.get(task.nodeId);
    if (node === undefined) return;
    require(node.status?.state !== NodeStatus_State.READY, task, 'was given up although its node is ready');
    const downMs = this.#deps.clock.monotonicMs() - (this.#downSinceMs.get(task.nodeId) ?? Number.NaN);
    require(!(downMs < ORPHAN_AFTER_MS), task, 'was given up too early');
  }

  #removed(task: Task): void {
    const old = this.#tasks.get(task.id) ?? task;
    const isOver = isTerminal(taskState(old)) || taskState(old) < TaskState.ASSIGNED;
    const isLost = !this.#services.has(old.serviceId) || !this.#nodes.has(old.nodeId);
    this.#tasks.delete(task.id);
    this.#stopSinceMs.delete(task.id);
    this.#createdMs.delete(task.id);
    this.#replaced.delete(task.id);
    this.#touched.add(slotOf(task));
    const isAsked = old.desiredState === TaskState.REMOVE || this.deletedByHand.has(task.id);
    require(isOver || isLost || isAsked, task, 'was deleted while it was live');
  }

  #checkSlots(): void {
    const touched = [...this.#touched];
    this.#touched.clear();
    for (const slot of touched) {
      const [first, second] = this.#tasks
        .inSlot(slot)
        .filter((task) => task.desiredState === TaskState.RUNNING && !isTerminal(taskState(task)));
      if (first === undefined || second === undefined) continue;
      const mayBeTwo = !this.#services.has(first.serviceId) || this.#isStartFirst(first.serviceId);
      require(mayBeTwo, second, `is wanted beside ${first.id}, which its slot has already`);
    }
  }

  #isStartFirst(serviceId: string): boolean {
    const spec = this.#services.get(serviceId)?.spec;
    return [spec?.update?.order, spec?.rollback?.order].includes(UpdateConfig_UpdateOrder.START_FIRST);
  }
}

function require(condition: boolean, task: Task, problem: string): void {
  if (condition) return;
  const state = `${TaskState[taskState(task)]}, wanted ${TaskState[task.desiredState]}`;
  throw new Error(`task ${task.id} (slot ${slotOf(task)}; ${state}) ${problem}`);
}

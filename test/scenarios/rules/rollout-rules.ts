import {
  containerOfSpec,
  isTerminal,
  NodeSpec_Availability,
  NodeStatus_State,
  PortConfig_PublishMode,
  RestartPolicy_RestartCondition,
  TaskState,
  taskState,
  UpdateConfig_UpdateOrder,
  UpdateStatus_UpdateState,
  type Node,
  type Service,
  type Task,
  type UpdateConfig,
} from '../../../src/api/index.js';
import { DATA_KIND, dataRecordIn, localVolumesOf } from '../../../src/features/data/model/index.js';
import { byLastChange, isUnschedulable } from '../../../src/manager/orchestrator/task.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';
import { WAITS_LABEL } from '../../../src/specs/labels.js';
import { memberOf } from '../../../src/specs/members.js';
import { isStopped } from '../../../src/specs/stops.js';
import { by, type ReadTransaction, type StoreEvent } from '../../../src/store/index.js';
import { DATA_PATH } from '../careless/project.js';
import { TaskIndex } from '../harness/task-index.js';

/**
 * Checks updates and jobs at every commit. An update may not stop more slots at a time than its parallelism. It may
 * not stop any before the replacement is prepared or, with start-first, runs. A job may not run more tasks at a time,
 * or in more slots, than its spec allows, and never two in one slot.
 */
export class RolloutRules implements StoreWatcher {
  readonly #tasks = new TaskIndex();
  readonly #services = new Map<string, Service>();
  readonly #nodes = new Map<string, Node>();
  /** Slots that an update stopped and that do not run again yet, by service. */
  readonly #down = new Map<string, Set<string>>();
  /** Tasks that were created for such a slot. An update rightly takes it first, even if it then comes up for a moment. */
  readonly #madeWhileDown = new Set<string>();
  readonly #touchedJobs = new Set<string>();
  /** By volume. A move stops its tasks as a drain does, whatever an update is doing. */
  readonly #isMoving = new Map<string, boolean>();
  /** Volumes that have the files of a database, wherever they are mounted now. */
  readonly #databases = new Set<string>();
  /** The volumes that the user is assigning to another node. That stops their tasks too. */
  readonly assignedByHand = new Set<string>();
  /** Statistics that show whether the rules were tested. */
  readonly seen = { taken: 0, relieved: 0, jobTasks: 0 };

  begin(tx: ReadTransaction): void {
    this.#services.clear();
    this.#nodes.clear();
    this.#tasks.clear();
    for (const service of tx.find('service', by.all())) this.#services.set(service.id, service);
    for (const node of tx.find('node', by.all())) this.#nodes.set(node.id, node);
    for (const task of tx.find('task', by.all())) {
      this.#tasks.set(task);
      this.#cameBack(task);
    }
  }

  event(event: StoreEvent): void {
    if (event.kind === 'commit') return this.#checkJobs();
    if (event.table === 'service') {
      keep(this.#services, event.object, event.kind === 'remove');
      if (event.kind === 'remove') this.#down.delete(event.object.id);
    }
    if (event.table === 'node') {
      keep(this.#nodes, event.object, event.kind === 'remove');
      // A lost or drained node has no tasks of global services. When it is back, it gets new ones, whatever the update
      // does.
      if (hasLostTasks(event.object)) for (const places of this.#down.values()) places.delete(event.object.id);
    }
    if (event.table === 'resource' && event.object.kind === DATA_KIND) {
      const { volume, movingTo, database } = dataRecordIn(event.object);
      if (database !== '') this.#databases.add(volume);
      this.#isMoving.set(volume, movingTo !== '');
    }
    if (event.table !== 'task') return;
    const { object: task } = event;
    const old = this.#tasks.get(task.id);
    if (event.kind === 'create') this.#checkJobSlot(task);
    if (event.kind === 'create' && this.#down.get(task.serviceId)?.has(slotOf(task))) this.#madeWhileDown.add(task.id);
    if (event.kind === 'remove') this.#tasks.delete(task.id);
    else this.#tasks.set(task);
    this.#touchedJobs.add(task.serviceId);
    if (event.kind !== 'remove') this.#cameBack(task);
    if (event.kind === 'update' && old !== undefined) this.#checkTaken(old, task);
  }

  /**
   * Records that a slot is no longer stopped by an update: its newest task is running or has ended, and does not wait
   * for its predecessor. A removed slot does not count as stopped either, nor does one that has no node when a later
   * update gets to it.
   */
  #cameBack(task: Task): void {
    const isGivenUp = task.desiredState === TaskState.REMOVE || (isUnschedulable(task) && !isWanted(task));
    const isThrough = taskState(task) >= TaskState.RUNNING && task.desiredState !== TaskState.READY;
    // A running task that should run counts, even if the service has just changed.
    const isUp = taskState(task) === TaskState.RUNNING && task.desiredState === TaskState.RUNNING;
    const isNewest = isUp || !isOutdated(this.#services.get(task.serviceId), task);
    // The update goes on, and may stop the next task after this one has found a node.
    const isPassedOver = isUnschedulable(task) && this.#lacksCapacity(task.serviceId, slotOf(task));
    if (!(isThrough && isNewest) && !isGivenUp && !isPassedOver) return;
    this.#down.get(task.serviceId)?.delete(slotOf(task));
  }

  #checkTaken(old: Task, task: Task): void {
    const service = this.#services.get(task.serviceId);
    const isTold = old.desiredState <= TaskState.RUNNING && task.desiredState === TaskState.SHUTDOWN;
    if (service === undefined || !isTold || taskState(task) !== TaskState.RUNNING) return;
    if (!isUpdating(service) || !isOutdated(service, task) || !this.#isGood(task.nodeId)) return;
    // The user has stopped it, and not the update.
    if (isStopped(service)) return;
    const isLeaving = (volume: string): boolean =>
      this.#isMoving.get(volume) === true || this.assignedByHand.has(volume);
    if (localVolumesOf(task).some(isLeaving)) return;
    const slot = slotOf(task);
    const others = this.#tasks
      .ofService(service.id)
      .filter((other) => other.id !== task.id && slotOf(other) === slot && isLive(other));
    if (others.some((other) => taskState(other) === TaskState.RUNNING)) {
      this.seen.relieved++;
      return;
    }
    const config = settings(service);
    const hasHostPort = service.spec?.endpoint?.ports.some(
      ({ publishMode }) => publishMode === PortConfig_PublishMode.HOST,
    );
    const hasDatabase = containerOfSpec(task.spec)?.mounts.some(
      ({ source, target }) => target === DATA_PATH || this.#databases.has(source),
    );
    const mustStopFirst = hasHostPort === true || hasDatabase === true || memberOf(service) !== undefined;
    if (config?.order === UpdateConfig_UpdateOrder.START_FIRST && !mustStopFirst)
      throw wrong(task, 'is stopped before another runs');
    const canStart = (other: Task): boolean => taskState(other) >= TaskState.READY || other.standby?.needsRoom === true;
    if (!others.some(canStart)) throw wrong(task, 'is stopped before its replacement is prepared');
    const wanted = new Set(this.#tasks.ofService(service.id).filter(isWanted).map(slotOf));
    // A node that was lost or drained is not a slot of a global service any more. A slot whose task was lost with its
    // node may also not be restarted.
    const isPlace = (place: string): boolean =>
      wanted.has(place) &&
      (service.spec?.mode.case !== 'global' || this.#isGood(place)) &&
      !this.#lacksCapacity(service.id, place);
    const down = new Set([...(this.#down.get(service.id) ?? [])].filter(isPlace));
    this.#down.set(service.id, down);
    down.add(slot);
    this.seen.taken++;
    const parallelism = Number(config?.parallelism ?? 1n);
    if (parallelism > 0 && down.size > parallelism && !others.some(({ id }) => this.#madeWhileDown.has(id))) {
      throw wrong(task, `is stopped by an update with parallelism ${parallelism}: down are ${[...down].join()}`);
    }
  }

  /** Whether the slot's last task failed or lost its node, and the next finds none. An update does not wait for it. */
  #lacksCapacity(serviceId: string, slot: string): boolean {
    const [next, last] = this.#tasks
      .ofService(serviceId)
      .filter((task) => slotOf(task) === slot)
      .toSorted((left, right) => byLastChange(right, left));
    if (next?.status?.state !== TaskState.PENDING || next.status.err === '' || last === undefined) return false;
    return taskState(last) > TaskState.SHUTDOWN || !this.#isGood(last.nodeId);
  }

  #isGood(nodeId: string): boolean {
    const node = this.#nodes.get(nodeId);
    const isDown = node?.status?.state === NodeStatus_State.DOWN;
    return node !== undefined && !isDown && node.spec?.availability === NodeSpec_Availability.ACTIVE;
  }

  /** A job slot that has completed or failed permanently must not get another task. */
  #checkJobSlot(task: Task): void {
    const service = this.#services.get(task.serviceId);
    if (task.jobIteration === undefined || service?.spec?.mode.case !== 'replicatedJob') return;
    this.seen.jobTasks++;
    const before = this.#ofRun(service, task).filter((other) => other.slot === task.slot);
    const isOver = before.some((other) => taskState(other) === TaskState.COMPLETE);
    if (isOver) throw wrong(task, 'is made for a slot of a job that is complete');
    const { NONE } = RestartPolicy_RestartCondition;
    const hasOnlyWaited = (other: Task): boolean =>
      other.desiredState === TaskState.REMOVE && other.annotations?.labels[WAITS_LABEL] !== undefined;
    const isGivenUp = !before.every(hasOnlyWaited) && service.spec.task?.restart?.condition === NONE;
    if (isGivenUp) throw wrong(task, 'is made for a slot of a job that may not be begun again');
  }

  #checkJobs(): void {
    for (const serviceId of this.#touchedJobs) {
      const service = this.#services.get(serviceId);
      const mode = service?.spec?.mode;
      if (service === undefined || mode?.case !== 'replicatedJob') continue;
      const tasks = this.#tasks.ofService(serviceId);
      const newest = tasks.filter((task) => task.jobIteration?.index === service.jobStatus?.jobIteration?.index);
      const live = newest.filter(isLive);
      const slots = new Set(newest.map(slotOf));
      const first = newest[0];
      if (first === undefined) continue;
      if (live.length > Number(mode.value.maxConcurrent)) throw wrong(first, `is one of ${live.length} at once`);
      if (slots.size > Number(mode.value.totalCompletions)) throw wrong(first, `is in one of ${slots.size} slots`);
      if (new Set(live.map(slotOf)).size < live.length) throw wrong(first, 'belongs to a job with two in one slot');
    }
    this.#touchedJobs.clear();
  }

  #ofRun(service: Service, task: Task): readonly Task[] {
    return this.#tasks.ofService(service.id).filter((other) => other.jobIteration?.index === task.jobIteration?.index);
  }
}

function keep<T extends { readonly id: string }>(map: Map<string, T>, object: T, gone: boolean): void {
  if (gone) map.delete(object.id);
  else map.set(object.id, object);
}

function hasLostTasks({ spec, status }: Node): boolean {
  return status?.state === NodeStatus_State.DOWN || spec?.availability === NodeSpec_Availability.DRAIN;
}

function isLive(task: Task): boolean {
  return isWanted(task) && !isTerminal(taskState(task));
}

function isWanted(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE;
}

function isUpdating({ updateStatus }: Service): boolean {
  const { UPDATING, ROLLBACK_STARTED } = UpdateStatus_UpdateState;
  return updateStatus?.state === UPDATING || updateStatus?.state === ROLLBACK_STARTED;
}

function settings({ spec, updateStatus }: Service): UpdateConfig | undefined {
  return updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED ? spec?.rollback : spec?.update;
}

/**
 * Compares image and force-update counter. After a rollback, a kept task may have an older version and still be up to
 * date.
 */
function isOutdated(service: Service | undefined, task: Task): boolean {
  return forceUpdate(service?.spec?.task) !== forceUpdate(task.spec) || image(service?.spec?.task) !== image(task.spec);
}

function forceUpdate(spec: Task['spec']): bigint {
  return spec?.forceUpdate ?? 0n;
}

function image(spec: Task['spec']): string {
  return spec?.runtime.case === 'container' ? spec.runtime.value.image : '';
}

function slotOf(task: Task): string {
  return task.slot === 0n && task.jobIteration === undefined ? task.nodeId : task.slot.toString();
}

function wrong(task: Task, problem: string): Error {
  const state = `${TaskState[taskState(task)]}, wanted ${TaskState[task.desiredState]}`;
  return new Error(`task ${task.id} of ${task.serviceId}, slot ${slotOf(task)} (${state}) ${problem}`);
}

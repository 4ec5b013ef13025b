import {
  hasEnded,
  isDown,
  isJob,
  isRunnable,
  msFromTimestamp,
  NodeSpec_Availability,
  NodeStatus_State,
  TaskState,
  taskState,
  type Node,
  type Service,
  type Task,
} from '../../api/index.js';
import type { Pace } from '../../base/index.js';
import { taskWait } from '../../specs/waits.js';
import { type Batch, by, type ObjectEvent, type ReadTransaction, type WriteTransaction } from '../../store/index.js';
import { reconciling, type OrchestratorDeps } from './deps.js';
import { jobSlotState, JobProgress, needsRestart, newTasks } from './job-progress.js';
import { isPerNode, jobIteration, serviceMode } from './mode.js';
import { isLost, stoppingOf, type RestartContext } from './restart-supervisor.js';
import { ServiceWork, type ServiceRules } from './service-work.js';
import { groupTasks } from './slot.js';
import type { TaskFix } from './task-init.js';
import { isInvalidNode, slotKey, type TaskPlace } from './task.js';

/** Maximum number of tasks created in one pass. The rest follow in the next, so that other work does not wait long. */
const CREATED_PER_PASS_MAX = 20_000;

/** Runs the tasks of replicated and global jobs until each has completed, once for every version of a job. */
export const jobOrchestrator = reconciling((deps, tx) => new ServiceWork(deps, tx, (work) => new JobRules(deps, work)));

class JobRules implements ServiceRules {
  readonly #nodes = new Map<string, Node>();
  /** Progress of each job checked so far, by service id. */
  readonly #jobs = new Map<string, JobProgress>();
  /** Slots and nodes where a task has changed, by service id and slot key. */
  readonly #touched = new Map<string, Map<string, TaskPlace>>();
  /** Nodes that may have become usable. */
  readonly #dirtyNodes = new Set<string>();
  /** For each job whose next run waits, by service id: the ids of its earlier tasks that have not stopped yet. */
  readonly #stopping = new Map<string, Set<string>>();

  constructor(
    private readonly deps: OrchestratorDeps,
    private readonly work: ServiceWork,
  ) {}

  concerns(service: Service): boolean {
    return isJob(service);
  }

  load(tx: ReadTransaction): void {
    for (const node of tx.find('node', by.all())) this.#nodes.set(node.id, node);
  }

  fix(task: Task): TaskFix {
    const isOnLostNode = task.nodeId !== '' && !hasEnded(task) && isInvalidNode(this.#nodes.get(task.nodeId));
    return needsRestart(task) || isOnLostNode ? 'restart' : 'leave';
  }

  observe(event: ObjectEvent): void {
    if (event.table === 'task') this.#observeTask(event);
    else if (event.table === 'node') this.#observeNode(event);
    else if (event.table === 'service' && (event.kind === 'remove' || event.object.pendingDelete)) {
      this.#jobs.delete(event.object.id);
      this.#touched.delete(event.object.id);
      this.#stopping.delete(event.object.id);
    }
  }

  concernsAssignment(): boolean {
    return false;
  }

  #observeTask(event: ObjectEvent & { readonly table: 'task' }): void {
    const task = event.object;
    const stopping = event.kind === 'remove' || hasEnded(task) ? this.#stopping.get(task.serviceId) : undefined;
    if (stopping?.delete(task.id) === true && stopping.size === 0) this.work.serviceDirty(task.serviceId);
    if (task.jobIteration === undefined || !this.#jobs.has(task.serviceId)) return;
    if (event.kind === 'remove') return this.#touch(task);
    if (hasEnded(task) || !isRunnable(task)) this.#touch(task);
    if (needsRestart(task)) this.work.taskFailed(task.id);
    else if (task.nodeId !== '' && isRunnable(task) && (event.kind === 'create' || event.oldObject.nodeId === '')) {
      // The task was assigned to a node that was already lost. If a node is lost later, it causes its own event.
      if (isInvalidNode(this.#nodes.get(task.nodeId))) this.work.taskFailed(task.id);
    }
  }

  #touch({ serviceId, slot, nodeId }: Task): void {
    const places = this.#touched.get(serviceId) ?? new Map<string, TaskPlace>();
    this.#touched.set(serviceId, places);
    places.set(`${slot}/${nodeId}`, { slot, nodeId });
  }

  #observeNode(event: ObjectEvent & { readonly table: 'node' }): void {
    const node = event.object;
    if (event.kind === 'remove') {
      this.#nodes.delete(node.id);
      this.#dirtyNodes.delete(node.id);
      return this.#nodeLost(node.id);
    }
    this.#nodes.set(node.id, node);
    if (isInvalidNode(node)) this.#nodeLost(node.id);
    else if (this.#jobs.size > 0) this.#dirtyNodes.add(node.id);
  }

  #nodeLost(nodeId: string): void {
    for (const serviceId of this.#stopping.keys()) this.work.serviceDirty(serviceId);
    const tasks = this.deps.store.view((tx) => tx.find('task', by.node(nodeId)));
    for (const task of tasks) if (task.jobIteration !== undefined && isRunnable(task)) this.work.taskFailed(task.id);
  }

  restart(tx: WriteTransaction, task: Task, service: Service, context: RestartContext): void {
    if (task.jobIteration?.index !== jobIteration(service) || taskState(task) === TaskState.COMPLETE) return;
    if (isPerNode(service)) this.#restartOnNode(tx, task, service, context);
    else if (hasEnded(task)) this.work.restarts.restart(tx, service, task, context);
    else if (isLost(tx, task)) this.#moveAway(tx, task, service, context);
  }

  // If the policy allows no restart, the task may finish on its drained node.
  #moveAway(tx: WriteTransaction, task: Task, service: Service, context: RestartContext): void {
    const node = tx.get('node', task.nodeId);
    const canGoOn = node !== undefined && !isDown(node) && taskWait(task) === undefined;
    if (canGoOn && !this.work.restarts.history.shouldRestart(service, task)) return;
    this.work.restarts.restart(tx, service, task, context);
  }

  // No task starts on a paused node. Tasks that failed there are checked when the node is active again.
  #restartOnNode(tx: WriteTransaction, task: Task, service: Service, context: RestartContext): void {
    const node = tx.get('node', task.nodeId);
    if (node === undefined) tx.update('task', { ...task, desiredState: TaskState.REMOVE });
    else if (isInvalidNode(node) || !this.work.check.fits(service, node)) {
      tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
    } else if (hasEnded(task) && node.spec?.availability !== NodeSpec_Availability.PAUSE) {
      this.work.restarts.restart(tx, service, task, context);
    }
  }

  async reconcile(batch: Batch, services: ReadonlySet<string>, context: RestartContext, pace: Pace): Promise<void> {
    for (const serviceId of services) await this.#begin(batch, serviceId, context, pace);
    const touched = [...this.#touched];
    this.#touched.clear();
    for (const [serviceId, places] of touched) await this.#follow(batch, serviceId, places, { context, pace });
    const nodes = [...this.#dirtyNodes];
    this.#dirtyNodes.clear();
    for (const nodeId of nodes) await this.#useNode(batch, nodeId, context, pace);
  }

  /** Checks a whole job that is new or changed, or that a new leader takes over. */
  async #begin(batch: Batch, serviceId: string, context: RestartContext, pace: Pace): Promise<void> {
    const [service, tasks] = this.work.read(batch, serviceId);
    const iteration = service === undefined ? undefined : jobIteration(service);
    if (service === undefined || iteration === undefined || service.pendingDelete) return;
    const before = this.#jobs.get(serviceId);
    if (before !== undefined && before.iteration !== iteration) this.work.restarts.forget(serviceId);
    this.#touched.delete(serviceId);
    this.#stopping.delete(serviceId);
    const own: Task[] = [];
    for (const task of tasks) {
      if (task.jobIteration?.index === iteration) own.push(task);
      else if (isOutdated(service, task)) this.work.desire(batch, task, TaskState.REMOVE);
      if (pace.isDue()) await pace.rest();
    }
    // Two runs never overlap, because both could write to the same files.
    const stopping = own.length > 0 ? [] : stoppingOf(tasks, (nodeId) => this.#nodes.get(nodeId));
    if (stopping.length > 0) {
      this.#jobs.delete(serviceId);
      this.#stopping.set(serviceId, new Set(stopping.map(({ taskId }) => taskId)));
      return;
    }
    const progress = new JobProgress(iteration);
    this.#jobs.set(serviceId, progress);
    for (const [key, slot] of groupTasks(own, (task) => slotKey(service, task))) {
      progress.set(key, jobSlotState(slot, isPerNode(service)));
    }
    await this.#advance(batch, service, progress, { context, pace });
  }

  /** Checks only the slots or nodes of a job where a task has changed. */
  async #follow(batch: Batch, serviceId: string, places: ReadonlyMap<string, TaskPlace>, at: Moment): Promise<void> {
    const progress = this.#jobs.get(serviceId);
    const service = batch.update((tx) => tx.get('service', serviceId));
    // A newer run will be checked as a whole.
    if (progress === undefined || service === undefined || jobIteration(service) !== progress.iteration) return;
    for (const place of places.values()) {
      const tasks = batch.update((tx) => tasksAt(tx, service, place));
      const state = jobSlotState(tasks, isPerNode(service));
      progress.set(slotKey(service, place), state);
      if (state === 'complete') this.#stopOthers(batch, tasks);
      if (at.pace.isDue()) await at.pace.rest();
    }
    if (!isPerNode(service)) await this.#advance(batch, service, progress, at);
  }

  // A task completed on a node that was considered lost, so its replacement is no longer needed.
  #stopOthers(batch: Batch, tasks: readonly Task[]): void {
    for (const task of tasks) if (!hasEnded(task)) this.work.desire(batch, task, TaskState.SHUTDOWN);
  }

  async #advance(batch: Batch, service: Service, progress: JobProgress, at: Moment): Promise<void> {
    const places = isPerNode(service) ? this.#openNodes(service, progress) : openSlots(service, progress);
    const factory = this.work.factory(service, at.context);
    for (const place of places.slice(0, CREATED_PER_PASS_MAX)) {
      const isInterrupted = progress.stateOf(slotKey(service, place)) === 'interrupted';
      const before = isInterrupted ? batch.update((tx) => tasksAt(tx, service, place)) : [];
      this.work.createTask(batch, factory, service, place, before);
      progress.set(slotKey(service, place), 'active');
      if (at.pace.isDue()) await at.pace.rest();
    }
    if (places.length > CREATED_PER_PASS_MAX) this.work.serviceDirty(service.id);
  }

  /** Nodes on which a global job must still run: those that existed when it began, and new ones until it is done. */
  #openNodes(service: Service, progress: JobProgress): readonly TaskPlace[] {
    const begunAtMs =
      service.jobStatus?.lastExecution === undefined ? 0 : msFromTimestamp(service.jobStatus.lastExecution);
    const isOpen = (node: Node): boolean => {
      const createdAtMs = node.meta?.createdAt === undefined ? 0 : msFromTimestamp(node.meta.createdAt);
      return (progress.isUnderWay || createdAtMs <= begunAtMs) && this.#mayRunOn(service, progress, node);
    };
    return [...this.#nodes.values()].filter(isOpen).map(({ id }) => ({ slot: 0n, nodeId: id }));
  }

  #mayRunOn(service: Service, progress: JobProgress, node: Node): boolean {
    const state = progress.stateOf(node.id);
    return (state === undefined || state === 'interrupted') && isUsable(node) && this.work.check.fits(service, node);
  }

  /** Starts tasks of the global jobs in progress on a node that may have become usable. */
  async #useNode(batch: Batch, nodeId: string, context: RestartContext, pace: Pace): Promise<void> {
    const node = this.#nodes.get(nodeId);
    if (node === undefined || !isUsable(node)) return;
    for (const [serviceId, progress] of this.#jobs) {
      const service = batch.update((tx) => tx.get('service', serviceId));
      if (service === undefined || serviceMode(service) !== 'globalJob') continue;
      if (jobIteration(service) !== progress.iteration) continue;
      if (progress.stateOf(nodeId) === 'active') this.#restartStopped(batch, service, nodeId);
      else if (progress.isUnderWay && this.#mayRunOn(service, progress, node)) {
        const place = { slot: 0n, nodeId };
        const before = batch.update((tx) => tasksAt(tx, service, place));
        this.work.createTask(batch, this.work.factory(service, context), service, place, before);
        progress.set(nodeId, 'active');
      }
      if (pace.isDue()) await pace.rest();
    }
  }

  #restartStopped(batch: Batch, service: Service, nodeId: string): void {
    const tasks = batch.update((tx) => tasksAt(tx, service, { slot: 0n, nodeId }));
    for (const task of tasks) if (needsRestart(task)) this.work.taskFailed(task.id);
  }

  updateEnded(): void {
    // Jobs have no rolling updates. Each version is a new run.
  }
}

interface Moment {
  readonly context: RestartContext;
  readonly pace: Pace;
}

function openSlots(service: Service, progress: JobProgress): readonly TaskPlace[] {
  const mode = service.spec?.mode;
  if (mode?.case !== 'replicatedJob') return [];
  // Asks for one more than a pass creates, to show that another pass must follow.
  const count = Math.min(newTasks(progress, mode.value), CREATED_PER_PASS_MAX + 1);
  return progress.freeSlots(count).map((slot) => ({ slot, nodeId: '' }));
}

/** Tasks of the current run in one slot, or on one node. */
function tasksAt(tx: ReadTransaction, service: Service, place: TaskPlace): readonly Task[] {
  const iteration = jobIteration(service);
  const tasks = tx.find('task', isPerNode(service) ? by.node(place.nodeId) : by.slot(service.id, place.slot));
  return tasks.filter((task) => task.serviceId === service.id && task.jobIteration?.index === iteration);
}

// Ended tasks of a replicated job's earlier runs stay as history, like old tasks in the slot of a service.
function isOutdated(service: Service, task: Task): boolean {
  return task.jobIteration !== undefined && (isPerNode(service) || !hasEnded(task));
}

function isUsable(node: Node): boolean {
  return node.status?.state === NodeStatus_State.READY && node.spec?.availability === NodeSpec_Availability.ACTIVE;
}

import { hasEnded, isPaused, isRunnable, TaskState, type Cluster, type Service, type Task } from '../../api/index.js';
import { groupedBy, instantOf, type Pace } from '../../base/index.js';
import { followsData } from '../../specs/labels.js';
import { isHalted } from '../../specs/stops.js';
import { DirtyCheck } from '../../specs/task-dirty.js';
import {
  by,
  type Batch,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type TableName,
  type WriteTransaction,
} from '../../store/index.js';
import { DelayedStarts } from './delayed-starts.js';
import type { OrchestratorDeps, StartGate } from './deps.js';
import { Handovers } from './handovers.js';
import { RestartSupervisor, stoppingOf, tasksIn, type RestartContext } from './restart-supervisor.js';
import { tasksToHalt, type Slot } from './slot.js';
import { standingBy } from './standby.js';
import { addTask, correctPortWaits } from './successors.js';
import { initializeTasks, type InitialTask, type TaskFix } from './task-init.js';
import { placeOf, TaskFactory, type TaskPlace } from './task.js';
import { UpdateSupervisor } from './update-supervisor.js';

/** A pass removes no further service after this many tasks, so that other work does not wait long. */
const REMOVED_PER_PASS_MAX = 20_000;

/** What differs between the modes of services. */
export interface ServiceRules {
  /** Whether these rules apply to a service. */
  concerns(service: Service): boolean;
  /** Reads the nodes, and everything else that the rules keep in memory. */
  load(tx: ReadTransaction): void;
  /**
   * Whether the rules need the event that assigned the task to a node. Called when the assignment is committed. The
   * rules always get the events of tasks that end or are removed, and all events of jobs' tasks.
   */
  concernsAssignment(task: Task): boolean;
  /** Records a change. All changes are recorded before any of them is acted on. */
  observe(event: ObjectEvent): void;
  /** What a new leader does with a task that should run. */
  fix(task: Task): TaskFix;
  /** Handles a task that should run, but has ended or lost its node. */
  restart(tx: WriteTransaction, task: Task, service: Service, context: RestartContext): void;
  /** Brings changed services and nodes to the declared state. */
  reconcile(batch: Batch, services: ReadonlySet<string>, context: RestartContext, pace: Pace): Promise<void>;
  /** Called when the service's update replaces no further slots. */
  updateEnded(serviceId: string): void;
}

/**
 * The part that is common to all service modes. It records which services and tasks to check. Then it handles restarts,
 * held starts, reconciliation and updates in one batch.
 */
export class ServiceWork implements Reconciler {
  readonly tables: readonly TableName[] = ['service', 'task', 'node', 'cluster', 'resource'];
  readonly check = new DirtyCheck();
  readonly restarts: RestartSupervisor;
  readonly updates: UpdateSupervisor;
  readonly gate: StartGate | undefined;
  readonly #handovers: Handovers;
  readonly #dirtyServices = new Set<string>();
  /** Services that were never reconciled, as they were created. */
  readonly #asCreated = new Map<string, Service>();
  readonly #removedServices = new Set<string>();
  readonly #restartTasks = new Set<string>();
  #initialTasks: readonly InitialTask[] = [];
  #cluster: Cluster | undefined;

  constructor(
    private readonly deps: OrchestratorDeps,
    tx: ReadTransaction,
    rulesFor: (work: ServiceWork) => ServiceRules,
  ) {
    const shared = {
      check: this.check,
      delays: new DelayedStarts(),
      concerns: (service: Service) => this.#rules.concerns(service),
    };
    this.gate = deps.startGate?.({ ...deps, ...shared, reconcile: (serviceId) => this.serviceDirty(serviceId) });
    this.restarts = new RestartSupervisor(
      deps.random,
      this.check,
      shared.delays,
      this.gate,
      deps.portWaitRule,
      deps.holdRule,
    );
    this.updates = new UpdateSupervisor(deps.random, this.check, this.restarts, deps.portWaitRule, deps.holdRule);
    this.#handovers = new Handovers(shared);
    this.#rules = rulesFor(this);
    this.#load(tx);
  }

  readonly #rules: ServiceRules;

  /** Marks a service for reconciliation. */
  serviceDirty(serviceId: string): void {
    this.#dirtyServices.add(serviceId);
  }

  /** Marks a task that ended or lost its node. */
  taskFailed(taskId: string): void {
    this.#restartTasks.add(taskId);
  }

  /**
   * The service to reconcile, and its tasks. A service's first tasks follow the spec that it was created with, as in
   * SwarmKit. A change that came before them is then an update like any other: it has a status, and can roll back.
   */
  read(batch: Batch, serviceId: string): readonly [Service | undefined, readonly Task[]] {
    const [service, tasks] = batch.update((tx) => [
      tx.get('service', serviceId),
      tx.find('task', by.service(serviceId)),
    ]);
    const created = this.#asCreated.get(serviceId);
    this.#asCreated.delete(serviceId);
    if (created === undefined || service === undefined || service.pendingDelete) return [service, tasks];
    if (tasks.length > 0 || !isRedeclared(created, service)) return [service, tasks];
    this.#dirtyServices.add(serviceId);
    return [created, tasks];
  }

  /** Makes the slots match the service, unless that waits for others. */
  update(batch: Batch, service: Service, slots: readonly Slot[], context: RestartContext, pace: Pace): Promise<void> {
    correctPortWaits(batch, slots, this.deps.portWaitRule);
    if (!batch.update((tx) => this.gate?.holds(tx, service)))
      return this.updates.start(batch, service, slots, context, pace);
    this.updates.suspend(service, slots);
    return Promise.resolve();
  }

  factory(service: Service, context: RestartContext): TaskFactory {
    return new TaskFactory(service, context.cluster, context.nowMs, this.deps.random);
  }

  /** Creates a task, unless the service is gone. It starts when the tasks in `before` have stopped. */
  createTask(
    batch: Batch,
    factory: TaskFactory,
    service: Service,
    place: TaskPlace,
    before: readonly Task[] = [],
  ): void {
    batch.update((tx) => {
      if (tx.get('service', service.id) === undefined) return;
      const waitsFor = stoppingOf(before, (nodeId) => tx.get('node', nodeId));
      const made = factory.makeStarted(place);
      const task = this.gate?.admitted(tx, service, made) ?? made;
      this.restarts.createHeld(tx, task, { delayMs: 0, waitsFor }, this.deps.clock.monotonicMs());
    });
  }

  /** Creates a task that takes over from the incumbent once it is prepared. */
  createStandby(batch: Batch, factory: TaskFactory, service: Service, incumbent: Task): void {
    batch.update((tx) => {
      if (tx.get('service', service.id) === undefined) return;
      addTask(tx, standingBy(factory.makeStarted(placeOf(service, incumbent)), incumbent), this.deps.portWaitRule);
    });
  }

  /** Raises the desired state; never lowers it. */
  desire(batch: Batch, task: Task, state: TaskState): void {
    batch.update((tx) => {
      const present = tx.get('task', task.id);
      if (present !== undefined && present.desiredState < state) {
        tx.update('task', { ...present, desiredState: state });
      }
    });
  }

  #load(tx: ReadTransaction): void {
    [this.#cluster] = tx.find('cluster', by.all());
    this.#rules.load(tx);
    const services = new Map(tx.find('service', by.all()).map((service) => [service.id, service]));
    for (const service of services.values()) {
      if (!this.#rules.concerns(service)) continue;
      if (service.pendingDelete) this.#removedServices.add(service.id);
      else this.#dirtyServices.add(service.id);
    }
    const initial: InitialTask[] = [];
    const tasks = tx.find('task', by.all());
    this.gate?.load(tx, services.values(), tasks);
    this.#handovers.load(tasks);
    for (const task of tasks) {
      if (task.serviceId === '') continue;
      const service = services.get(task.serviceId);
      if (service === undefined) this.#removedServices.add(task.serviceId);
      else if (this.#rules.concerns(service) && !service.pendingDelete) initial.push({ task, service });
    }
    this.#initialTasks = initial;
  }

  /** Skips services of other modes, and tasks on their way to RUNNING, unless they belong to an update or a job. */
  readonly filter = (event: ObjectEvent): boolean => {
    if (event.table === 'service') return this.#rules.concerns(event.object) || this.gate?.isBusy === true;
    if (event.table === 'resource') return this.updates.hasRuns;
    if (event.table !== 'task' || event.kind === 'remove') return true;
    const task = event.object;
    if (hasEnded(task) || task.jobIteration !== undefined || this.updates.isRunning(task.serviceId)) return true;
    if (this.#handovers.concerns(task) || (event.kind === 'create' && followsData(task))) return true;
    if (event.kind === 'update' && event.oldObject.standby !== undefined) return true;
    if (this.gate?.concernsTask(event) === true) return true;
    const isAssignment = task.nodeId !== '' && (event.kind === 'create' || event.oldObject.nodeId !== task.nodeId);
    return isAssignment && this.#rules.concernsAssignment(task);
  };

  observe(event: ObjectEvent): void {
    this.restarts.observe(event);
    this.#handovers.observe(event);
    this.updates.observe(event, this.deps.clock.monotonicMs());
    if (event.table === 'cluster' && event.kind !== 'remove') this.#cluster = event.object;
    if (event.table === 'service') this.#observeService(event);
    if (event.table === 'task') this.gate?.observeTask(event);
    if (event.table === 'task' && event.kind === 'create' && followsData(event.object)) this.#adopt(event.object);
    this.#rules.observe(event);
  }

  /** Lets a task that a move of data has created start once the one before it has stopped. */
  #adopt(task: Task): void {
    this.deps.store.view((tx) => {
      const service = tx.get('service', task.serviceId);
      if (service === undefined || !this.#rules.concerns(service)) return;
      const before = tasksIn(tx, service, task).filter((other) => !isRunnable(other));
      const waitsFor = stoppingOf(before, (nodeId) => tx.get('node', nodeId));
      this.restarts.delays.hold(task.id, { delayMs: 0, waitsFor }, this.deps.clock.monotonicMs());
    });
  }

  // React to changes of the spec, and to an update being paused; ignore other status changes.
  #observeService(event: ObjectEvent & { readonly table: 'service' }): void {
    const service = event.object;
    this.gate?.observe(event, this.deps.clock.monotonicMs());
    if (!this.#rules.concerns(service)) return;
    if (event.kind === 'remove' || service.pendingDelete) {
      this.#removedServices.add(service.id);
      this.#dirtyServices.delete(service.id);
      this.#asCreated.delete(service.id);
    } else if (event.kind === 'create') {
      this.#dirtyServices.add(service.id);
      this.#asCreated.set(service.id, service);
    } else if (isRedeclared(event.oldObject, service)) {
      this.#dirtyServices.add(service.id);
    }
  }

  async act(pace: Pace): Promise<number | undefined> {
    const context = { cluster: this.#cluster, ...instantOf(this.deps.clock) };
    let ended: readonly string[] = [];
    await this.deps.store.batch(async (batch) => {
      await this.#initialize(batch, context, pace);
      await this.#removeServices(batch, pace);
      if (this.gate?.isBusy === true) await this.gate.act(batch, context, pace);
      if (this.#handovers.isBusy) await this.#handovers.act(batch, context, pace);
      for (const taskId of this.restarts.startDue(batch, context.monotonicMs)) this.#restartTasks.add(taskId);
      await this.#restartFailed(batch, context, pace);
      const dirty = new Set(this.#dirtyServices);
      this.#dirtyServices.clear();
      for (const serviceId of dirty) {
        const service = batch.update((tx) => tx.get('service', serviceId));
        if (service === undefined || !isHalted(service) || !this.#rules.concerns(service)) continue;
        dirty.delete(serviceId);
        await this.#halt(batch, service, pace);
      }
      await this.#rules.reconcile(batch, dirty, context, pace);
      ended = await this.updates.act(batch, context, pace);
    });
    for (const serviceId of ended) this.#rules.updateEnded(serviceId);
    return this.#wakeAtMs();
  }

  #wakeAtMs(): number | undefined {
    if (this.#dirtyServices.size + this.#removedServices.size + this.#restartTasks.size > 0)
      return this.deps.clock.monotonicMs();
    const times = [
      this.restarts.delays.wakeAtMs,
      this.updates.wakeAtMs,
      this.gate?.wakeAtMs,
      this.#handovers.wakeAtMs,
    ].filter((time) => time !== undefined);
    return times.length === 0 ? undefined : Math.min(...times);
  }

  async #initialize(batch: Batch, context: RestartContext, pace: Pace): Promise<void> {
    const tasks = this.#initialTasks;
    this.#initialTasks = [];
    if (tasks.length === 0) return;
    const fix = (task: Task): TaskFix => this.#rules.fix(task);
    await initializeTasks(tasks, { restarts: this.restarts, work: this, fix, batch, now: context, pace });
  }

  // The agents stop the tasks. Then the reaper deletes them.
  async #removeServices(batch: Batch, pace: Pace): Promise<void> {
    let removed = 0;
    for (const serviceId of this.#removedServices) {
      if (removed >= REMOVED_PER_PASS_MAX) return;
      this.#removedServices.delete(serviceId);
      this.updates.forget(serviceId);
      this.restarts.forget(serviceId);
      const tasks = this.deps.store.view((tx) => tx.find('task', by.service(serviceId)));
      removed += tasks.length;
      // Node by node, so that each agent gets one message.
      for (const task of groupedBy(tasks, ({ nodeId }) => nodeId)) {
        this.desire(batch, task, TaskState.REMOVE);
        if (pace.isDue()) await pace.rest();
      }
    }
  }

  // The tasks stay in the store, so their containers and logs stay on the nodes.
  async #halt(batch: Batch, service: Service, pace: Pace): Promise<void> {
    this.#asCreated.delete(service.id);
    this.updates.forget(service.id);
    this.restarts.forget(service.id);
    for (const { id } of batch.update((tx) => tasksToHalt(service, tx.find('task', by.service(service.id))))) {
      this.restarts.delays.cancel(id);
      batch.update((tx) => {
        const task = tx.get('task', id);
        if (task === undefined || task.desiredState > TaskState.SHUTDOWN) return;
        tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN, wasHalted: true });
      });
      if (pace.isDue()) await pace.rest();
    }
  }

  async #restartFailed(batch: Batch, context: RestartContext, pace: Pace): Promise<void> {
    const failed = [...this.#restartTasks];
    this.#restartTasks.clear();
    for (const taskId of failed) {
      batch.update((tx) => {
        const task = tx.get('task', taskId);
        const service = task === undefined ? undefined : tx.get('service', task.serviceId);
        if (task === undefined || service === undefined || service.pendingDelete || !isRunnable(task)) return;
        if (this.#rules.concerns(service) && !isHalted(service)) this.#rules.restart(tx, task, service, context);
      });
      if (pace.isDue()) await pace.rest();
    }
  }
}

function isRedeclared(before: Service, after: Service): boolean {
  return (
    (isPaused(after) && !isPaused(before)) ||
    isHalted(before) !== isHalted(after) ||
    before.spec !== after.spec ||
    before.specVersion?.index !== after.specVersion?.index ||
    before.jobStatus?.jobIteration?.index !== after.jobStatus?.jobIteration?.index
  );
}

import { hasEnded, isOnNode, isRunnable, TaskState, type Node, type Service, type Task } from '../../api/index.js';
import type { Pace } from '../../base/index.js';
import { roomForTasks } from '../../specs/task-capacity.js';
import { asksToStartFirst } from '../../specs/update-order.js';
import { type Batch, by, type ObjectEvent, type WriteTransaction } from '../../store/index.js';
import { reconciling, type OrchestratorDeps } from './deps.js';
import { pauseIfFailureIsRemoved } from './failed-members.js';
import { serviceMode } from './mode.js';
import { planReplicated, type ReplicatedPlan } from './replicated-plan.js';
import { isLost, type RestartContext } from './restart-supervisor.js';
import { ServiceWork, type ServiceRules } from './service-work.js';
import { isInvalidNode, slotKey } from './task.js';
import type { TaskFix } from './task-init.js';

const MODE = 'replicated';

/**
 * Maximum number of tasks created in one pass, for all services together. The rest follow in the next pass, so that
 * other work does not wait long and no subscriber's event queue overflows.
 */
const CREATED_PER_PASS_MAX = 20_000;

/** Keeps every replicated service at its number of replicas, on usable nodes, and at its current version. */
export const replicatedOrchestrator = reconciling(
  (deps, tx) => new ServiceWork(deps, tx, (work) => new ReplicatedRules(deps, work)),
);

class ReplicatedRules implements ServiceRules {
  /** The services that lack tasks because the managers' memory is full. */
  readonly #starved = new Set<string>();

  constructor(
    private readonly deps: OrchestratorDeps,
    private readonly work: ServiceWork,
  ) {}

  concerns(service: Service): boolean {
    return serviceMode(service) === MODE;
  }

  load(): void {
    // Nodes are looked up when they are needed.
  }

  fix(task: Task): TaskFix {
    return hasEnded(task) || (task.nodeId !== '' && isInvalidNode(this.#node(task.nodeId))) ? 'restart' : 'leave';
  }

  // The task was assigned to a node that was already lost. If a node is lost later, it causes its own event.
  concernsAssignment(task: Task): boolean {
    return isInvalidNode(this.#node(task.nodeId));
  }

  observe(event: ObjectEvent): void {
    if (this.#starved.size > 0 && (event.kind === 'remove' || event.table === 'node')) this.#retryStarved();
    if (event.table === 'task') this.#observeTask(event);
    else if (event.table === 'node') {
      if (event.kind === 'remove' || isInvalidNode(event.object)) this.#nodeLost(event.object.id);
    }
  }

  #retryStarved(): void {
    for (const serviceId of this.#starved) this.work.serviceDirty(serviceId);
    this.#starved.clear();
  }

  #observeTask(event: ObjectEvent & { readonly table: 'task' }): void {
    const task = event.object;
    if (!isRunnable(task)) return;
    if (event.kind === 'remove') {
      // Somebody deleted a task that should run.
      this.work.serviceDirty(task.serviceId);
    } else if (hasEnded(task)) {
      this.work.taskFailed(task.id);
    } else if (task.nodeId !== '' && (event.kind === 'create' || event.oldObject.nodeId !== task.nodeId)) {
      if (this.concernsAssignment(task)) this.work.taskFailed(task.id);
    }
  }

  #node(nodeId: string): Node | undefined {
    return this.deps.store.view((tx) => tx.get('node', nodeId));
  }

  #nodeLost(nodeId: string): void {
    const tasks = this.deps.store.view((tx) => tx.find('task', by.node(nodeId)));
    for (const task of tasks) if (isRunnable(task)) this.work.taskFailed(task.id);
  }

  restart(tx: WriteTransaction, task: Task, service: Service, context: RestartContext): void {
    // A lost node may have come back since.
    if (hasEnded(task) || isLost(tx, task)) this.work.restarts.restart(tx, service, task, context);
  }

  async reconcile(batch: Batch, services: ReadonlySet<string>, context: RestartContext, pace: Pace): Promise<void> {
    let left = CREATED_PER_PASS_MAX;
    for (const serviceId of services) {
      if (left <= 0) {
        this.work.serviceDirty(serviceId);
        continue;
      }
      const [service, tasks] = this.work.read(batch, serviceId);
      if (service === undefined || serviceMode(service) !== MODE || service.pendingDelete) continue;
      const firstNode = () => this.deps.store.view((tx) => this.deps.firstNodeRule?.(tx, service));
      const scaled = { service, tasks, nodeOf: (id: string) => this.#node(id), firstNode, nowMs: context.nowMs };
      const room = batch.update((tx) => roomForTasks(tx, this.deps.heapBytes, tasks.length));
      const plan = planReplicated(scaled, this.work.restarts.history, Math.min(left, room));
      if (plan.incomplete && room <= left) this.#starved.add(serviceId);
      else if (plan.incomplete) this.work.serviceDirty(serviceId);
      left -= plan.create.length;
      await this.#reconcileService(batch, service, plan, { context, pace });
    }
  }

  async #reconcileService(
    batch: Batch,
    service: Service,
    plan: ReplicatedPlan,
    { context, pace }: { readonly context: RestartContext; readonly pace: Pace },
  ): Promise<void> {
    await this.work.update(batch, service, plan.keep, context, pace);
    const factory = this.work.factory(service, context);
    const stopping = Map.groupBy(asksToStartFirst(service) ? [] : plan.stopping, ({ slot }) => slot);
    for (const slot of plan.create) {
      this.work.createTask(batch, factory, service, { slot, nodeId: '' }, stopping.get(slot));
      if (pace.isDue()) await pace.rest();
    }
    pauseIfFailureIsRemoved(batch, service, plan, context.nowMs);
    for (const slot of plan.remove) {
      for (const task of slot) {
        if (isRunnable(task)) this.work.desire(batch, task, TaskState.REMOVE);
        else this.#discard(batch, task);
      }
      this.work.restarts.forgetSlot(service.id, slotKey(service, slot[0]));
      if (pace.isDue()) await pace.rest();
    }
    for (const task of plan.discard) {
      this.#discard(batch, task);
      if (pace.isDue()) await pace.rest();
    }
  }

  // While an agent may still be stopping the task, its resources must stay reserved, so the reaper deletes it later.
  #discard(batch: Batch, task: Task): void {
    batch.update((tx) => {
      const present = tx.get('task', task.id);
      if (present === undefined) return;
      if (!isOnNode(present)) tx.remove('task', task.id);
      else if (present.desiredState < TaskState.REMOVE) {
        tx.update('task', { ...present, desiredState: TaskState.REMOVE });
      }
    });
  }

  updateEnded(): void {
    // An update of a replicated service covers every slot, so nothing is left to check.
  }
}

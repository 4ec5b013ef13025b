import {
  hasEnded,
  isPaused,
  isRunnable,
  NodeSpec_Availability,
  TaskState,
  type Node,
  type Service,
  type Task,
} from '../../api/index.js';
import type { Pace } from '../../base/index.js';
import { isHalted } from '../../specs/stops.js';
import { startsFirst } from '../../specs/update-order.js';
import { type Batch, by, type ObjectEvent, type ReadTransaction, type WriteTransaction } from '../../store/index.js';
import { reconciling, type OrchestratorDeps } from './deps.js';
import { planGlobal, planNode, type NodePlan } from './global-plan.js';
import { serviceMode } from './mode.js';
import type { RestartContext } from './restart-supervisor.js';
import { ServiceWork, type ServiceRules } from './service-work.js';
import { groupTasks } from './slot.js';
import { isInvalidNode } from './task.js';
import type { TaskFix } from './task-init.js';

const MODE = 'global';

/** Keeps one task of every global service on each eligible node. */
export const globalOrchestrator = reconciling(
  (deps, tx) => new ServiceWork(deps, tx, (work) => new GlobalRules(deps, work)),
);

class GlobalRules implements ServiceRules {
  readonly #nodes = new Map<string, Node>();
  /** All global services, so that a node change does not require a search through all services. */
  readonly #services = new Map<string, Service>();
  readonly #dirtyNodes = new Set<string>();
  readonly #removedNodes = new Set<string>();
  /** Services with a node change that was left to their running update. They are checked again after the update. */
  readonly #putOff = new Set<string>();

  constructor(
    private readonly deps: OrchestratorDeps,
    private readonly work: ServiceWork,
  ) {}

  concerns(service: Service): boolean {
    return serviceMode(service) === MODE;
  }

  load(tx: ReadTransaction): void {
    for (const node of tx.find('node', by.all())) this.#nodes.set(node.id, node);
    for (const service of tx.find('service', by.all())) {
      if (serviceMode(service) === MODE && !service.pendingDelete) this.#services.set(service.id, service);
    }
  }

  fix(task: Task): TaskFix {
    if (isInvalidNode(this.#nodes.get(task.nodeId))) return 'shutdown';
    return hasEnded(task) ? 'restart' : 'leave';
  }

  observe(event: ObjectEvent): void {
    if (event.table === 'node') this.#observeNode(event);
    else if (event.table === 'service') this.#observeService(event);
    else if (event.table === 'task') this.#observeTask(event);
  }

  // Tasks of global services are created with their node, and later changes of the node cause their own events.
  concernsAssignment(): boolean {
    return false;
  }

  #observeService(event: ObjectEvent & { readonly table: 'service' }): void {
    const service = event.object;
    if (serviceMode(service) !== MODE) return;
    if (event.kind !== 'remove' && !service.pendingDelete) this.#services.set(service.id, service);
    else {
      this.#services.delete(service.id);
      this.#putOff.delete(service.id);
    }
  }

  #observeNode(event: ObjectEvent & { readonly table: 'node' }): void {
    const node = event.object;
    if (event.kind === 'remove') {
      this.#nodes.delete(node.id);
      this.#dirtyNodes.delete(node.id);
      this.#removedNodes.add(node.id);
      return;
    }
    this.#nodes.set(node.id, node);
    this.#removedNodes.delete(node.id);
    if (event.kind === 'create' || isEligibilityTouched(event.oldObject, node)) this.#dirtyNodes.add(node.id);
  }

  #observeTask(event: ObjectEvent & { readonly table: 'task' }): void {
    const task = event.object;
    if (!isRunnable(task) || !this.#services.has(task.serviceId)) return;
    if (event.kind === 'remove') {
      // Somebody deleted a task that should run.
      if (this.#nodes.has(task.nodeId)) this.#dirtyNodes.add(task.nodeId);
    } else if (hasEnded(task)) this.work.taskFailed(task.id);
  }

  restart(tx: WriteTransaction, task: Task, service: Service, context: RestartContext): void {
    const node = this.#nodes.get(task.nodeId);
    if (isInvalidNode(node) || !mayGetTask(node) || !this.work.check.fits(service, node)) {
      tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
    } else if (hasEnded(task)) this.work.restarts.restart(tx, service, task, context);
  }

  async reconcile(batch: Batch, services: ReadonlySet<string>, context: RestartContext, pace: Pace): Promise<void> {
    for (const nodeId of this.#removedNodes) await this.#deleteTasks(batch, nodeId, pace);
    this.#removedNodes.clear();
    for (const serviceId of services) await this.#reconcileService(batch, serviceId, context, pace);
    const dirtyNodes = [...this.#dirtyNodes];
    this.#dirtyNodes.clear();
    for (const nodeId of dirtyNodes) await this.#reconcileNode(batch, nodeId, context, pace);
  }

  updateEnded(serviceId: string): void {
    if (this.#putOff.delete(serviceId)) this.work.serviceDirty(serviceId);
  }

  async #deleteTasks(batch: Batch, nodeId: string, pace: Pace): Promise<void> {
    const tasks = this.deps.store.view((tx) => tx.find('task', by.node(nodeId)));
    for (const task of tasks) {
      if (!this.#services.has(task.serviceId)) continue;
      batch.update((tx) => {
        if (tx.get('task', task.id) !== undefined) tx.remove('task', task.id);
      });
      if (pace.isDue()) await pace.rest();
    }
  }

  async #reconcileService(batch: Batch, serviceId: string, context: RestartContext, pace: Pace): Promise<void> {
    const [service, tasks] = this.work.read(batch, serviceId);
    if (service === undefined || serviceMode(service) !== MODE || service.pendingDelete) return;
    const rules = { check: this.work.check, history: this.work.restarts.history };
    const plan = planGlobal(service, [...this.#nodes.values()], tasks, rules);
    const factory = this.work.factory(service, context);
    for (const [nodeId, before] of plan.create) {
      this.work.createTask(batch, factory, service, { slot: 0n, nodeId }, awaited(batch, service, before));
      if (pace.isDue()) await pace.rest();
    }
    for (const task of plan.shutdown) {
      this.work.desire(batch, task, TaskState.SHUTDOWN);
      if (pace.isDue()) await pace.rest();
    }
    await this.work.update(batch, service, plan.keep, context, pace);
  }

  async #reconcileNode(batch: Batch, nodeId: string, context: RestartContext, pace: Pace): Promise<void> {
    const node = this.#nodes.get(nodeId);
    if (node === undefined) return;
    const tasks = batch.update((tx) => tx.find('task', by.node(nodeId)));
    const tasksByService = groupTasks(tasks, (task) => task.serviceId);
    const rules = { check: this.work.check, history: this.work.restarts.history };
    for (const service of this.#services.values()) {
      if (isHalted(service)) continue;
      const own = tasksByService.get(service.id) ?? [];
      this.#applyNodePlan(batch, service, node, { own, plan: planNode(service, node, own, rules), context });
      if (pace.isDue()) await pace.rest();
    }
  }

  #applyNodePlan(batch: Batch, service: Service, node: Node, { own, plan, context }: NodeDecision): void {
    const eligible = !isInvalidNode(node) && mayGetTask(node) && this.work.check.fits(service, node);
    const outOfDate = eligible && (plan.shutdown.length > 0 || plan.incumbent !== undefined);
    if (outOfDate && (isPaused(service) || batch.update((tx) => this.work.gate?.holds(tx, service)))) return;
    if (outOfDate && this.work.updates.isTakingTurns(service.id)) {
      // The update will get to this node. Afterwards, the service is checked again for what the update missed.
      this.#putOff.add(service.id);
      return;
    }
    if (plan.create) {
      const factory = this.work.factory(service, context);
      if (plan.incumbent !== undefined) this.work.createStandby(batch, factory, service, plan.incumbent);
      else this.work.createTask(batch, factory, service, { slot: 0n, nodeId: node.id }, awaited(batch, service, own));
    }
    for (const task of plan.shutdown) this.work.desire(batch, task, TaskState.SHUTDOWN);
    for (const task of plan.withdraw) this.work.desire(batch, task, TaskState.REMOVE);
  }
}

interface NodeDecision {
  /** Tasks of the service on this node. */
  readonly own: readonly Task[];
  readonly plan: NodePlan;
  readonly context: RestartContext;
}

/** The earlier tasks on a node that have to stop before the new one starts. */
function awaited(batch: Batch, service: Service, before: readonly Task[]): readonly Task[] {
  return batch.update((tx) => startsFirst(tx, service, before)) ? [] : before;
}

function mayGetTask(node: Node | undefined): boolean {
  return node?.spec?.availability !== NodeSpec_Availability.PAUSE;
}

// Only these fields affect constraints and availability. Nodes often change for other reasons.
function isEligibilityTouched(before: Node, after: Node): boolean {
  return (
    before.spec !== after.spec ||
    before.status !== after.status ||
    before.description !== after.description ||
    before.role !== after.role
  );
}

import {
  create,
  GenericResourcePool,
  isStandingBy,
  type Node,
  NodeSpec_Availability,
  PlacementSchema,
  type Service,
  type Task,
  TaskState,
  taskState,
  type TaskStatus,
  TaskStatusSchema,
  timestampFromMs,
} from '../../api/index.js';
import type { Pace } from '../../base/index.js';
import { lackWords, meetsNeeds, needsOf } from '../../specs/needs.js';
import { heldReservations } from '../../specs/preview-tasks.js';
import { bindingSpec, DirtyCheck, sameConstraints } from '../../specs/task-dirty.js';
import {
  by,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type TableName,
  type WriteTransaction,
} from '../../store/index.js';
import { reconciling, type OrchestratorDeps } from './deps.js';
import { createdAtMs } from './task.js';

/**
 * Rejects tasks whose node no longer satisfies their constraints, or no longer has what they need or reserved.
 * Their orchestrator then replaces them. Drained nodes are left to the orchestrators.
 *
 * A task that is kept under new constraints of its service adopts them. Any other stays bound to the ones that it has,
 * so that a wrong constraint stops nothing before the update has a replacement.
 */
export const constraintEnforcer = reconciling((deps, tx) => new EnforcerWork(deps, tx));

class EnforcerWork implements Reconciler {
  readonly tables: readonly TableName[] = ['node', 'service'];
  readonly #dirty = new Set<string>();
  readonly #check = new DirtyCheck();

  constructor(
    private readonly deps: OrchestratorDeps,
    tx: ReadTransaction,
  ) {
    for (const node of tx.find('node', by.all())) this.#dirty.add(node.id);
  }

  observe(event: ObjectEvent): void {
    if (event.table === 'service' && event.kind === 'update') {
      if (sameConstraints(event.oldObject.spec?.task, event.object.spec?.task)) return;
      const tasks = this.deps.store.view((tx) => tx.find('task', by.service(event.object.id)));
      for (const { nodeId } of tasks) if (nodeId !== '') this.#dirty.add(nodeId);
    }
    if (event.table !== 'node') return;
    if (event.kind === 'remove') this.#dirty.delete(event.object.id);
    else this.#dirty.add(event.object.id);
  }

  async act(pace: Pace): Promise<undefined> {
    const dirty = [...this.#dirty];
    this.#dirty.clear();
    if (dirty.length === 0) return undefined;
    await this.deps.store.batch(async (batch) => {
      for (const nodeId of dirty) {
        const adopters = batch.update((tx) =>
          tx.find('task', by.node(nodeId)).filter((task) => this.#adopts(tx, task)),
        );
        for (const task of adopters) batch.update((tx) => adopt(tx, task));
        const violators = batch.update((tx) => this.#violators(tx, nodeId));
        for (const task of violators) {
          batch.update((tx) => {
            const present = tx.get('task', task.id);
            if (present === undefined || !mayBeRejected(present)) return;
            tx.update('task', {
              ...present,
              status: rejected(present, tx.get('node', nodeId), this.deps.clock.nowMs()),
            });
          });
        }
        if (pace.isDue()) await pace.rest();
      }
    });
    return undefined;
  }

  #adopts(tx: ReadTransaction, task: Task): boolean {
    const service = mayBeRejected(task) ? tx.get('service', task.serviceId) : undefined;
    if (service === undefined || sameConstraints(service.spec?.task, bindingSpec(task))) return false;
    const node = tx.get('node', task.nodeId);
    return this.#check.fits(service, node) && !this.#check.isDirty(service, task, node);
  }

  #violators(tx: ReadTransaction, nodeId: string): readonly Task[] {
    const node = tx.get('node', nodeId);
    if (node === undefined || node.spec?.availability !== NodeSpec_Availability.ACTIVE) return [];
    return findViolators(node, tx.find('task', by.node(nodeId)), (id) => tx.get('service', id), this.#check);
  }
}

function adopt(tx: WriteTransaction, task: Task): void {
  const placement = tx.get('service', task.serviceId)?.spec?.task?.placement;
  tx.update('task', { ...task, adoptedPlacement: placement ?? create(PlacementSchema) });
}

/**
 * Tasks that the node may no longer run. It has to meet the constraints that bind a task, or the current ones of its
 * service. If the node has too few resources for all of its tasks, the older ones stay.
 */
function findViolators(
  node: Node,
  tasks: readonly Task[],
  serviceOf: (serviceId: string) => Service | undefined,
  check: DirtyCheck,
): readonly Task[] {
  let memoryBytes = node.description?.resources?.memoryBytes ?? 0n;
  let nanoCpus = node.description?.resources?.nanoCpus ?? 0n;
  const generic = new GenericResourcePool(node.description?.resources?.generic ?? []);
  const violators: Task[] = [];
  const live = tasks.filter(mayBeRejected).sort(byAge);
  const ids = new Set(live.map(({ id }) => id));
  for (const task of live) {
    // It takes nothing before the task that it replaces has released its resources.
    if (isStandingBy(task) && ids.has(task.standby?.taskId ?? '')) continue;
    const reserved = heldReservations(task.spec);
    const fits =
      (check.placementFits(serviceOf(task.serviceId)?.spec?.task ?? task.spec, node) ||
        check.placementFits(bindingSpec(task), node)) &&
      // Its own needs: those of a newer spec are a matter for the update.
      meetsNeeds(needsOf(task.spec), node) &&
      (reserved?.memoryBytes ?? 0n) <= memoryBytes &&
      (reserved?.nanoCpus ?? 0n) <= nanoCpus &&
      generic.fits(task.assignedGenericResources);
    if (!fits) {
      violators.push(task);
      continue;
    }
    memoryBytes -= reserved?.memoryBytes ?? 0n;
    nanoCpus -= reserved?.nanoCpus ?? 0n;
    generic.take(task.assignedGenericResources);
  }
  return violators;
}

function mayBeRejected(task: Task): boolean {
  return (
    task.desiredState >= TaskState.ASSIGNED &&
    task.desiredState <= TaskState.COMPLETE &&
    taskState(task) < TaskState.COMPLETE
  );
}

// Sets the observed state, which normally only the agent writes. Changing the desired state instead would keep the
// orchestrator from replacing the task.
function rejected(task: Task, node: Node | undefined, nowMs: number): TaskStatus {
  const lack = node && lackWords(needsOf(task.spec), node);
  return {
    ...(task.status ?? create(TaskStatusSchema)),
    state: TaskState.REJECTED,
    message: 'task rejected by constraint enforcer',
    err: lack ? `assigned node ${lack}` : 'assigned node no longer meets constraints',
    timestamp: timestampFromMs(nowMs),
  };
}

function byAge(left: Task, right: Task): number {
  const difference = (createdAtMs(left) ?? 0) - (createdAtMs(right) ?? 0);
  if (difference !== 0) return difference;
  return left.id < right.id ? -1 : 1;
}

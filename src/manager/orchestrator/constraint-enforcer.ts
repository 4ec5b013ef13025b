import {
  create,
  GenericResourcePool,
  isStandingBy,
  type Node,
  NodeSpec_Availability,
  type Service,
  type Task,
  TaskState,
  taskState,
  type TaskStatus,
  TaskStatusSchema,
  timestampFromMs,
} from '../../api/index.js';
import type { Component, Pace } from '../../base/index.js';
import { lackWords, meetsNeeds, needsOf } from '../../specs/abilities.js';
import { DirtyCheck } from '../../specs/task-dirty.js';
import {
  by,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  runReconciler,
  type TableName,
} from '../../store/index.js';
import type { OrchestratorDeps } from './deps.js';
import { createdAtMs } from './task.js';

/**
 * Rejects tasks whose node no longer satisfies their constraints, or no longer has what they need or reserved.
 * Their orchestrator then replaces them. Drained nodes are left to the orchestrators.
 */
export class ConstraintEnforcer implements Component {
  constructor(private readonly deps: OrchestratorDeps) {}

  run(signal: AbortSignal): Promise<void> {
    return runReconciler((tx) => new EnforcerWork(this.deps, tx), this.deps, signal);
  }
}

class EnforcerWork implements Reconciler {
  readonly tables: readonly TableName[] = ['node'];
  readonly #dirty = new Set<string>();
  readonly #check = new DirtyCheck();

  constructor(
    private readonly deps: OrchestratorDeps,
    tx: ReadTransaction,
  ) {
    for (const node of tx.find('node', by.all())) this.#dirty.add(node.id);
  }

  observe(event: ObjectEvent): void {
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

  #violators(tx: ReadTransaction, nodeId: string): readonly Task[] {
    const node = tx.get('node', nodeId);
    if (node === undefined || node.spec?.availability !== NodeSpec_Availability.ACTIVE) return [];
    return findViolators(node, tx.find('task', by.node(nodeId)), (id) => tx.get('service', id), this.#check);
  }
}

/**
 * Tasks that the node may no longer run. Checks the current constraints of the service, not those that the task was
 * created with. If the node has too few resources for all of its tasks, the older ones stay.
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
    // It takes nothing before the task that it replaces has left its room.
    if (isStandingBy(task) && ids.has(task.standby?.taskId ?? '')) continue;
    const reserved = task.spec?.resources?.reservations;
    const fits =
      check.placementFits(serviceOf(task.serviceId)?.spec?.task ?? task.spec, node) &&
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

import { hasEnded, isJob, type Cluster, type Task } from '../../api/index.js';
import type { Pace } from '../../base/index.js';
import {
  type Batch,
  by,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type TableName,
} from '../../store/index.js';
import { reconciling, type OrchestratorDeps } from './deps.js';
import {
  HISTORY_LIMIT_DEFAULT,
  historyLimit,
  isDisposable,
  planJobReap,
  planReap,
  type ReapPlan,
} from './reap-plan.js';
import { tasksIn } from './restart-supervisor.js';
import { type TaskPlace } from './task.js';

/**
 * Deletes tasks that are no longer needed: those over the history limit of their slot, stopped ones of slots that were
 * scaled away and of removed services, and orphaned ones without a service.
 */
export const taskReaper = reconciling((deps, tx) => new ReaperWork(deps, tx));

/** A slot whose history may be too long. */
interface DirtySlot {
  readonly serviceId: string;
  readonly place: TaskPlace;
}

class ReaperWork implements Reconciler {
  readonly tables: readonly TableName[] = ['task', 'cluster'];
  readonly #dirty = new Map<string, DirtySlot>();
  /** Slots over the limit in which several tasks run. They are checked again when one of these stops. */
  readonly #waiting = new Map<string, DirtySlot>();
  readonly #disposable = new Set<string>();
  #clusterLimit = HISTORY_LIMIT_DEFAULT;

  constructor(
    private readonly deps: OrchestratorDeps,
    tx: ReadTransaction,
  ) {
    this.#readLimit(tx.find('cluster', by.all())[0]);
    this.#noteAll(tx);
  }

  /** Only the creation and the end of a task matter. */
  readonly filter = (event: ObjectEvent): boolean =>
    event.table !== 'task' ||
    event.kind === 'create' ||
    (event.kind === 'update' && (hasEnded(event.object) || isDisposable(event.object)));

  observe(event: ObjectEvent): void {
    if (event.table === 'cluster') {
      const limit = this.#clusterLimit;
      if (event.kind !== 'remove') this.#readLimit(event.object);
      if (this.#clusterLimit !== limit) this.deps.store.view((tx) => this.#noteAll(tx));
    } else if (event.table === 'task' && event.kind !== 'remove') {
      this.#observeTask(event.object, event.kind === 'create');
    }
  }

  #observeTask(task: Task, created: boolean): void {
    if (isDisposable(task)) this.#disposable.add(task.id);
    if (task.serviceId === '') return;
    const key = keyOf(task);
    if (created) this.#dirty.set(key, slotOf(task));
    else if (hasEnded(task)) {
      const waiting = this.#waiting.get(key);
      if (waiting !== undefined) this.#dirty.set(key, waiting);
    }
  }

  // Without a configuration, the default limit applies. A zero in an existing configuration is a limit of zero.
  #readLimit(cluster: Cluster | undefined): void {
    const limit = cluster?.spec?.orchestration?.taskHistoryRetentionLimit;
    this.#clusterLimit = limit === undefined ? HISTORY_LIMIT_DEFAULT : Number(limit);
  }

  // With a limit of zero, a slot is checked only when it gets its next task. Checking all slots now would delete ended
  // tasks that count as replicas.
  #noteAll(tx: ReadTransaction): void {
    const counts = new Map<string, number>();
    for (const task of tx.find('task', by.all())) {
      if (isDisposable(task)) this.#disposable.add(task.id);
      if (task.serviceId === '') continue;
      const key = keyOf(task);
      const count = (counts.get(key) ?? 0) + 1;
      counts.set(key, count);
      if (count === 2 && this.#clusterLimit !== 0) {
        this.#dirty.set(key, slotOf(task));
      }
    }
  }

  async act(pace: Pace): Promise<undefined> {
    const dirty = [...this.#dirty];
    const disposable = [...this.#disposable];
    this.#dirty.clear();
    this.#disposable.clear();
    if (dirty.length + disposable.length === 0) return undefined;
    await this.deps.store.batch(async (batch) => {
      for (const taskId of disposable) {
        removeIf(batch, taskId, isDisposable);
        if (pace.isDue()) await pace.rest();
      }
      for (const [key, slot] of dirty) {
        this.#reapSlot(batch, key, slot);
        if (pace.isDue()) await pace.rest();
      }
    });
    return undefined;
  }

  // Plans with a read transaction first: few slots have something to delete, and reading is cheaper than writing.
  #reapSlot(batch: Batch, key: string, slot: DirtySlot): void {
    this.#waiting.delete(key);
    const { remove, recheck } = this.deps.store.view((tx) => this.#plan(tx, slot));
    if (recheck) this.#waiting.set(key, slot);
    if (remove.length === 0) return;
    batch.update((tx) => {
      for (const task of this.#plan(tx, slot).remove) tx.remove('task', task.id);
    });
  }

  #plan(tx: ReadTransaction, slot: DirtySlot): ReapPlan {
    const service = tx.get('service', slot.serviceId);
    if (service === undefined) return { remove: [], recheck: false };
    const limit = historyLimit(service, this.#clusterLimit);
    const tasks = tasksIn(tx, service, slot.place);
    return isJob(service) ? planJobReap(service, tasks, limit) : planReap(service, tasks, limit);
  }
}

// The service's mode is not known here. In every mode, the tasks of one slot have only a few different keys.
function keyOf({ serviceId, slot, nodeId }: Task): string {
  return `${serviceId}/${slot === 0n ? nodeId : slot.toString()}`;
}

function slotOf({ serviceId, slot, nodeId }: Task): DirtySlot {
  return { serviceId, place: { slot, nodeId } };
}

function removeIf(batch: Batch, taskId: string, condition: (task: Task) => boolean): void {
  batch.update((tx) => {
    const task = tx.get('task', taskId);
    if (task !== undefined && condition(task)) tx.remove('task', taskId);
  });
}

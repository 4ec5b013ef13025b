import { isOnNode, isRunnable, type Service, type Task } from '../api/index.js';
import type { Logger } from '../base/index.js';
import { taskCapacity, TASKS_OF_ANY_SERVICE } from '../specs/task-capacity.js';
import { by, type ReadTransaction, type Store } from '../store/index.js';

/** Tasks that are deleted before their commit is awaited, so that the entries need little memory. */
const DELETED_TOGETHER = 2_000;

interface Deps {
  readonly store: Store;
  readonly log: Logger;
  readonly heapBytes: number | undefined;
}

/**
 * Deletes the tasks beyond the swarm's capacity that no node has got yet. A new leader does that before its components
 * load the tasks, because these need more memory than the store. The orchestrator creates them again once there is room.
 */
export async function shedExcessTasks({ store, log, heapBytes }: Deps, signal: AbortSignal): Promise<void> {
  const ids = store.view((tx) => excessTasks(tx, heapBytes)).map(({ id }) => id);
  if (ids.length > 0)
    log.warn({ tasks: ids.length }, 'the swarm has more tasks than memory: deleting some that wait for a node');
  while (ids.length > 0) {
    signal.throwIfAborted();
    await store.batch((batch) => {
      for (const id of ids.splice(-DELETED_TOGETHER)) batch.update((tx) => tx.remove('task', id));
    });
  }
}

function excessTasks(tx: ReadTransaction, heapBytes: number | undefined): readonly Task[] {
  const excess = tx.count('task') - taskCapacity(tx, heapBytes).tasksMax;
  if (excess <= 0) return [];
  const replicasOf = ({ spec }: Service): number =>
    spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : 0;
  return tx
    .find('service', by.all())
    .filter((service) => replicasOf(service) > TASKS_OF_ANY_SERVICE)
    .sort((a, b) => replicasOf(b) - replicasOf(a))
    .flatMap(({ id }) => tx.find('task', by.service(id)))
    .filter((task) => isRunnable(task) && !isOnNode(task) && task.slot > TASKS_OF_ANY_SERVICE)
    .slice(0, excess);
}

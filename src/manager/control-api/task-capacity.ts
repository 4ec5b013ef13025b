import { nameOf, nodeName } from '../../api/index.js';
import { humanSize, refusal } from '../../base/index.js';
import { memoryOf, taskCapacity, TASKS_OF_ANY_SERVICE } from '../../specs/task-capacity.js';
import type { ReadTransaction } from '../../store/index.js';
import type { ServiceDraft } from './deps.js';
import { wantedTasks } from './state-size.js';

/** Refuses more tasks than the smallest manager can hold. The orchestrator would not create them. */
export function checkTaskCapacity(
  tx: ReadTransaction,
  { before, after, isRollback }: ServiceDraft,
  heapBytes: number | undefined,
): void {
  const added = wantedTasks(after) - wantedTasks(before);
  if (added <= 0 || isRollback || wantedTasks(after) <= TASKS_OF_ANY_SERVICE) return;
  const tasks = tx.count('task') + added;
  const { tasksMax, smallest } = taskCapacity(tx, heapBytes);
  if (tasks <= tasksMax) return;
  const limit =
    smallest === undefined
      ? `the leader holds ${tasksMax} in its heap of ${humanSize(BigInt(heapBytes ?? 0))}: ask for fewer replicas, or start the managers with a larger --max-old-space-size in NODE_OPTIONS`
      : `manager ${nodeName(smallest)} holds ${tasksMax} in its ${humanSize(BigInt(memoryOf(smallest)))} of memory: ask for fewer replicas, or give the managers more memory`;
  throw refusal(
    `with ${wantedTasks(after)} replicas of ${nameOf(after)}, the swarm would have ${tasks} tasks, and ${limit}`,
  );
}

import { nameOf, NodeRole, nodeName, type Node } from '../../api/index.js';
import { Code, humanSize, SwarmError } from '../../base/index.js';
import { declaredTasks } from '../../specs/service-progress.js';
import { by, type ReadTransaction } from '../../store/index.js';
import type { ServiceDraft } from './deps.js';

/** Memory of a manager's machine for each task. A task takes about half of it, and Node.js leaves the rest alone. */
const TASK_BYTES = 10_000n;

/** Any manager holds these. An executor of the library may report less memory than its machine has. */
const TASKS_ALWAYS = 10_000n;

/** Refuses more tasks than the smallest manager can hold: it would run out of memory at every start. */
export function checkTaskCapacity(tx: ReadTransaction, { before, after, isRollback }: ServiceDraft): void {
  const added = BigInt(declaredTasks(after) - (before === undefined ? 0 : declaredTasks(before)));
  const tasks = BigInt(tx.count('task')) + added;
  if (added <= 0n || isRollback || tasks <= TASKS_ALWAYS) return;
  const managers = tx.find('node', by.role(NodeRole.MANAGER)).filter((node) => memoryOf(node) > 0n);
  const [smallest] = managers.toSorted((a, b) => Number(memoryOf(a) - memoryOf(b)));
  if (smallest === undefined) return;
  const tasksMax = memoryOf(smallest) / TASK_BYTES;
  if (tasks <= tasksMax) return;
  throw new SwarmError(
    Code.FAILED_PRECONDITION,
    `with ${declaredTasks(after)} replicas of ${nameOf(after)}, the swarm would have ${tasks} tasks, and manager ` +
      `${nodeName(smallest)} holds ${tasksMax} in its ${humanSize(memoryOf(smallest))} of memory: ask for fewer ` +
      'replicas, or give the managers more memory',
  );
}

/** 0 until the node has reported it. */
function memoryOf({ description }: Node): bigint {
  return description?.resources?.memoryBytes ?? 0n;
}

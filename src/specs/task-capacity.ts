// How many tasks a swarm may have. Every manager keeps all of them in memory.
import { NodeRole, type Node } from '../api/index.js';
import { by, type ReadTransaction } from '../store/index.js';

/** Memory of a manager's machine for each task. A task takes about half of it, and Node.js leaves the rest alone. */
const MACHINE_BYTES_PER_TASK = 10_000;

/** The heap of Node.js has a limit of its own, which does not grow beyond 4 GiB with the machine. */
const HEAP = { bytesPerTask: 4_000, otherBytes: 160 * 2 ** 20 };

/** Any manager holds these. An executor of the library may report less memory than its machine has. */
const TASKS_ALWAYS = 10_000;

/** A service gets this many tasks even if another has filled the memory. */
export const TASKS_OF_ANY_SERVICE = 1_000;

export interface TaskCapacity {
  readonly tasksMax: number;
  /** The manager whose machine sets the limit. Undefined if the heap does. */
  readonly smallest: Node | undefined;
}

/** @param heapBytes the limit of the own heap, if there is one. */
export function taskCapacity(tx: ReadTransaction, heapBytes = Infinity): TaskCapacity {
  const smallest = smallestManager(tx);
  const ofMachine = smallest === undefined ? Infinity : memoryOf(smallest) / MACHINE_BYTES_PER_TASK;
  const ofHeap = (heapBytes - HEAP.otherBytes) / HEAP.bytesPerTask;
  const tasksMax = Math.max(TASKS_ALWAYS, Math.floor(Math.min(ofMachine, ofHeap)));
  return { tasksMax, smallest: ofMachine <= ofHeap ? smallest : undefined };
}

/** How many tasks may be added to a service that has this many. */
export function roomForTasks(tx: ReadTransaction, heapBytes: number | undefined, ownTasks: number): number {
  return Math.max(0, taskCapacity(tx, heapBytes).tasksMax - tx.count('task'), TASKS_OF_ANY_SERVICE - ownTasks);
}

/** Of those that have reported their memory. */
export function smallestManager(tx: ReadTransaction): Node | undefined {
  const managers = tx.find('node', by.role(NodeRole.MANAGER)).filter((node) => memoryOf(node) > 0);
  return managers.toSorted((a, b) => memoryOf(a) - memoryOf(b))[0];
}

export function memoryOf({ description }: Node): number {
  return Number(description?.resources?.memoryBytes ?? 0n);
}

import type { Node, Service, Task } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';

/** Why a task waits, or why it ended. */
export interface Reason {
  /** Stable name for programs; the manual lists all of them. */
  readonly kind: string;
  readonly text: string;
}

export interface TaskFacts {
  readonly task: Task;
  readonly service: Service | undefined;
  /** Undefined when the task has no node, or when its node no longer exists. */
  readonly node: Node | undefined;
  /** The other tasks of its slot; for a global service, those on its node. */
  readonly siblings: readonly Task[];
  readonly tx: ReadTransaction;
  readonly nowMs: number;
}

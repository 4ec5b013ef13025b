import type { Task, TaskStatus } from '../api/index.js';

/** A task as the agent stores it across restarts. */
export interface StoredTask {
  /** Without its status, which is stored separately because it changes far more often. */
  readonly task: Task;
  readonly status: TaskStatus | undefined;
  /** False when the task's removal has begun but not finished. */
  readonly assigned: boolean;
}

export type DatabaseWrite =
  | { readonly kind: 'task'; readonly task: Task }
  | { readonly kind: 'status'; readonly taskId: string; readonly status: TaskStatus }
  | { readonly kind: 'unassign'; readonly taskId: string }
  | { readonly kind: 'delete'; readonly taskId: string };

/** Persistent storage for the tasks of this node and their status. */
export interface AgentDatabase {
  /** All stored tasks, sorted by id. */
  load(): Promise<readonly StoredTask[]>;
  /** Writes all changes or none, in this order. Resolves once they survive a kill of the process. */
  commit(writes: readonly DatabaseWrite[]): Promise<void>;
  close(): Promise<void>;
}

interface Entry {
  task: Task | undefined;
  status: TaskStatus | undefined;
  assigned: boolean;
}

/** Stores in memory only, for tests and simulated agents. */
export class MemoryAgentDatabase implements AgentDatabase {
  readonly #entries = new Map<string, Entry>();

  async load(): Promise<readonly StoredTask[]> {
    const stored: StoredTask[] = [];
    for (const { task, status, assigned } of this.#entries.values()) {
      if (task !== undefined) stored.push({ task, status, assigned });
    }
    return stored.sort((a, b) => (a.task.id < b.task.id ? -1 : 1));
  }

  async commit(writes: readonly DatabaseWrite[]): Promise<void> {
    for (const write of writes) this.#apply(write);
  }

  async close(): Promise<void> {}

  #apply(write: DatabaseWrite): void {
    switch (write.kind) {
      case 'task': {
        const entry = this.#entries.get(write.task.id);
        const task = storedForm(write.task);
        if (entry === undefined) this.#entries.set(task.id, { task, status: undefined, assigned: true });
        else Object.assign(entry, { task, assigned: true });
        return;
      }
      case 'status': {
        const entry = this.#entries.get(write.taskId);
        if (entry !== undefined) entry.status = write.status;
        return;
      }
      case 'unassign': {
        const entry = this.#entries.get(write.taskId);
        if (entry !== undefined) entry.assigned = false;
        return;
      }
      case 'delete':
        this.#entries.delete(write.taskId);
    }
  }
}

/** A task in its stored form: definition, desired state and creation time. */
export function storedForm(task: Task): Task {
  return { ...task, status: undefined, meta: task.meta && { ...task.meta, version: undefined, updatedAt: undefined } };
}

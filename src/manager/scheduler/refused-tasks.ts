import type { Task } from '../../api/index.js';
import { requestKey } from './requirements.js';

/** Tasks with equal requests that all got the same error when they found no node. */
export interface RefusedGroup {
  readonly key: string;
  /** The node that they were created with; empty when any node will do. */
  readonly nodeId: string;
  /** The error in their status; empty when it shows none. */
  readonly error: string;
  /** Current tasks, by id. */
  readonly tasks: ReadonlyMap<string, Task>;
}

/** Tasks that found no node, in groups: trying one task again gives the result for all. */
export class RefusedTasks {
  readonly #groups = new Map<string, RefusedGroup & { readonly tasks: Map<string, Task> }>();
  /** Key of each task's group, by task id. */
  readonly #keys = new Map<string, string>();

  get size(): number {
    return this.#keys.size;
  }

  get groupCount(): number {
    return this.#groups.size;
  }

  groups(): readonly RefusedGroup[] {
    return [...this.#groups.values()];
  }

  has(taskId: string): boolean {
    return this.#keys.has(taskId);
  }

  add(task: Task, error: string): void {
    this.delete(task.id);
    const key = `${requestKey(task)}/${error}`;
    const group = this.#groups.get(key) ?? { key, nodeId: task.nodeId, error, tasks: new Map<string, Task>() };
    this.#groups.set(key, group);
    this.#keys.set(task.id, key);
    group.tasks.set(task.id, task);
  }

  /** Updates the task, if it is in a group. Its request must be the same. */
  update(task: Task): void {
    this.#groupOf(task.id)?.tasks.set(task.id, task);
  }

  delete(taskId: string): void {
    const group = this.#groupOf(taskId);
    if (group === undefined) return;
    this.#keys.delete(taskId);
    group.tasks.delete(taskId);
    if (group.tasks.size === 0) this.#groups.delete(group.key);
  }

  #groupOf(taskId: string): (RefusedGroup & { readonly tasks: Map<string, Task> }) | undefined {
    const key = this.#keys.get(taskId);
    return key === undefined ? undefined : this.#groups.get(key);
  }
}

import type { Task } from '../../../src/api/index.js';

/** Indexes tasks by node, service and slot. The rules check a few of many thousands of tasks at every commit. */
export class TaskIndex {
  readonly #tasks = new Map<string, Task>();
  /** Ids of tasks by node, service and slot. */
  readonly #groups = new Map<string, Set<string>>();

  get(id: string): Task | undefined {
    return this.#tasks.get(id);
  }

  set(task: Task): void {
    const old = this.#tasks.get(task.id);
    this.#tasks.set(task.id, task);
    // A task never changes its service or slot, and is assigned to a node only once.
    if (old?.nodeId === task.nodeId) return;
    for (const key of old === undefined ? [] : keysOf(old)) this.#leave(key, task.id);
    for (const key of keysOf(task)) {
      const group = this.#groups.get(key);
      if (group === undefined) this.#groups.set(key, new Set([task.id]));
      else group.add(task.id);
    }
  }

  delete(id: string): void {
    const task = this.#tasks.get(id);
    for (const key of task === undefined ? [] : keysOf(task)) this.#leave(key, id);
    this.#tasks.delete(id);
  }

  clear(): void {
    this.#tasks.clear();
    this.#groups.clear();
  }

  all(): Iterable<Task> {
    return this.#tasks.values();
  }

  onNode(nodeId: string): readonly Task[] {
    return this.#group(`node ${nodeId}`);
  }

  ofService(serviceId: string): readonly Task[] {
    return this.#group(`service ${serviceId}`);
  }

  /** @param slot as returned by {@link slotOf}. */
  inSlot(slot: string): readonly Task[] {
    return this.#group(`slot ${slot}`);
  }

  #group(key: string): readonly Task[] {
    return [...(this.#groups.get(key) ?? [])].flatMap((id) => this.#tasks.get(id) ?? []);
  }

  #leave(key: string, id: string): void {
    const group = this.#groups.get(key);
    group?.delete(id);
    if (group?.size === 0) this.#groups.delete(key);
  }
}

/** Identifies the service and slot of a task. For global services, the node replaces the slot. */
export function slotOf(task: Task): string {
  return `${task.serviceId} ${task.slot === 0n ? task.nodeId : task.slot}`;
}

function keysOf(task: Task): readonly string[] {
  return [`node ${task.nodeId}`, `service ${task.serviceId}`, `slot ${slotOf(task)}`];
}

import { createdMs, TaskState, type Task } from '../../api/index.js';

/** The node on which each slot had its last task. A full node still takes the replacements of its own tasks. */
export class SlotHomes {
  /** By service, then by slot. It outlasts the tasks, which a short history deletes before they are replaced. */
  readonly #homes = new Map<string, Map<number | string, { readonly nodeId: string; readonly sinceMs: number }>>();

  /** Call this for tasks that a known node has got. */
  note(task: Task): void {
    if (task.serviceId === '') return;
    let slots = this.#homes.get(task.serviceId);
    const known = slots?.get(slotOf(task));
    const sinceMs = createdMs(task);
    if (known !== undefined && known.sinceMs > sinceMs) return;
    if (task.desiredState === TaskState.REMOVE) {
      slots?.delete(slotOf(task));
      if (slots?.size === 0) this.forget(task.serviceId);
    } else if (known?.sinceMs !== sinceMs || known.nodeId !== task.nodeId) {
      if (slots === undefined) this.#homes.set(task.serviceId, (slots = new Map()));
      slots.set(slotOf(task), { nodeId: task.nodeId, sinceMs });
    }
  }

  forget(serviceId: string): void {
    this.#homes.delete(serviceId);
  }

  forgetNode(nodeId: string): void {
    for (const [serviceId, slots] of this.#homes) {
      for (const [slot, home] of slots) if (home.nodeId === nodeId) slots.delete(slot);
      if (slots.size === 0) this.forget(serviceId);
    }
  }

  of(task: Task): string | undefined {
    return this.#homes.get(task.serviceId)?.get(slotOf(task))?.nodeId;
  }

  nodesOf(serviceId: string): ReadonlySet<string> {
    return new Set([...(this.#homes.get(serviceId)?.values() ?? [])].map(({ nodeId }) => nodeId));
  }
}

/** Tasks of global services have no slot, and are created with their node. */
function slotOf({ slot, nodeId }: Task): number | string {
  return slot === 0n ? nodeId : Number(slot);
}

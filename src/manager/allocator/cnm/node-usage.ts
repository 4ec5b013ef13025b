import { hasEnded, isOverlayNetwork, type Network, type Task } from '../../../api/index.js';

interface Placement {
  readonly nodeId: string;
  readonly networks: readonly Network[];
}

/** Counts the tasks of each node on each overlay network. */
export class NodeUsage {
  readonly #placements = new Map<string, Placement>();
  readonly #counts = new Map<string, Map<string, { network: Network; tasks: number }>>();

  /** Counts a task on a node. Returns whether its node now uses a network that it did not use before. */
  place(task: Task): boolean {
    if (task.nodeId === '' || task.networks.length === 0 || hasEnded(task)) return false;
    if (this.#placements.get(task.id)?.nodeId === task.nodeId) return false;
    this.remove(task.id);
    const networks = task.networks.map(({ network }) => network).filter((network) => network !== undefined);
    const overlays = networks.filter(isOverlayNetwork);
    if (overlays.length === 0) return false;
    this.#placements.set(task.id, { nodeId: task.nodeId, networks: overlays });
    const counts = this.#counts.get(task.nodeId) ?? new Map<string, { network: Network; tasks: number }>();
    this.#counts.set(task.nodeId, counts);
    let first = false;
    for (const network of overlays) {
      const count = counts.get(network.id);
      if (count === undefined) first = true;
      counts.set(network.id, { network, tasks: (count?.tasks ?? 0) + 1 });
    }
    return first;
  }

  /** Removes a task. Returns its node if that no longer uses one of the networks. */
  remove(taskId: string): string | undefined {
    const placement = this.#placements.get(taskId);
    if (placement === undefined) return undefined;
    this.#placements.delete(taskId);
    const counts = this.#counts.get(placement.nodeId);
    let last = false;
    for (const { id } of placement.networks) {
      const count = counts?.get(id);
      if (count === undefined || counts === undefined) continue;
      if (count.tasks > 1) counts.set(id, { ...count, tasks: count.tasks - 1 });
      else {
        counts.delete(id);
        last = true;
      }
    }
    if (counts?.size === 0) this.#counts.delete(placement.nodeId);
    return last ? placement.nodeId : undefined;
  }

  networksOf(nodeId: string): readonly Network[] {
    return [...(this.#counts.get(nodeId)?.values() ?? [])].map(({ network }) => network);
  }
}

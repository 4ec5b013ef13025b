import { randomInt, type Random } from '../../base/index.js';
import type { NodeInfo } from './node-info.js';

/** Place of a node in the list of nodes with the same number of tasks. */
interface Seat {
  load: number;
  index: number;
}

/**
 * All nodes by the number of tasks that should run on them. It finds the least loaded ones without checking the others.
 */
export class NodesByLoad {
  readonly #levels: NodeInfo[][] = [];
  /** No level below this one has a node. */
  #lowest = 0;
  readonly #seats = new Map<NodeInfo, Seat>();

  /** Adds a node, or updates its number of tasks. */
  update(info: NodeInfo): void {
    const seat = this.#seats.get(info);
    const load = info.activeTasks;
    if (seat?.load === load) return;
    if (seat !== undefined) this.#leave(seat);
    while (this.#levels.length <= load) this.#levels.push([]);
    const level = this.#levels[load] as NodeInfo[];
    this.#seats.set(info, { load, index: level.length });
    level.push(info);
    this.#lowest = Math.min(this.#lowest, load);
    this.#trim();
  }

  remove(info: NodeInfo): void {
    const seat = this.#seats.get(info);
    if (seat === undefined) return;
    this.#leave(seat);
    this.#seats.delete(info);
    this.#trim();
  }

  /**
   * All nodes, those with the fewest tasks first. Among equals, it starts at a random one. A node that gets a task
   * during its turn comes up again later.
   */
  *emptiestFirst(random: Random): Generator<NodeInfo, void, undefined> {
    for (let load = this.#lowest; load < this.#levels.length; load += 1) {
      const level = this.#levels[load] as NodeInfo[];
      if (level.length > 1) this.#swap(level, randomInt(random, level.length), level.length - 1);
      // Goes backwards: when a node leaves, the last one takes its place, and has already had its turn.
      for (let index = level.length - 1; index >= 0; index -= 1) {
        const info = level[index];
        if (info !== undefined) yield info;
      }
    }
  }

  /** Removes the node at this place, and moves the last node of the list there. */
  #leave({ load, index }: Seat): void {
    const level = this.#levels[load] as NodeInfo[];
    this.#swap(level, index, level.length - 1);
    level.pop();
  }

  /** Only after a node has its new place: otherwise each task of a lone node would rebuild all levels. */
  #trim(): void {
    while (this.#levels.at(-1)?.length === 0) this.#levels.pop();
    while (this.#levels[this.#lowest]?.length === 0) this.#lowest += 1;
  }

  #swap(level: NodeInfo[], one: number, other: number): void {
    if (one === other) return;
    const a = level[one] as NodeInfo;
    const b = level[other] as NodeInfo;
    this.#put(level, a, other);
    this.#put(level, b, one);
  }

  #put(level: NodeInfo[], info: NodeInfo, index: number): void {
    level[index] = info;
    (this.#seats.get(info) as Seat).index = index;
  }
}

import type { LogMessage } from '../../../api/index.js';
import { compareTimes, type Lines } from '../model/time-order.js';

/** Keeps the last lines of each group, such as a replica. */
export class Tail {
  readonly #groups = new Map<string, { readonly line: LogMessage; readonly sequence: number }[]>();
  #added = 0;

  /** @param count at least 1. */
  constructor(
    private readonly count: number,
    private readonly groupOf: (line: LogMessage) => Promise<string>,
  ) {}

  /** The kept lines of all groups, in the order in which they were added. */
  get lines(): Lines {
    const kept = [...this.#groups.values()].flatMap((group) => group.slice(-this.count));
    return kept.sort((a, b) => a.sequence - b.sequence).map(({ line }) => line);
  }

  async add(lines: Lines): Promise<void> {
    for (const line of lines) {
      const key = await this.groupOf(line);
      const group = this.#groups.get(key) ?? [];
      group.push({ line, sequence: this.#added++ });
      // A group is cut back only when it has twice `count` lines, so that not every new line copies the whole group.
      const isDue = group.length >= 2 * this.count;
      this.#groups.set(key, isDue ? group.slice(-this.count) : group);
    }
  }

  /** Leaves out the lines that are older than the tail of their group. */
  async withoutEarlier(lines: Lines): Promise<Lines> {
    const later: LogMessage[] = [];
    for (const line of lines) {
      const first = this.#groups.get(await this.groupOf(line))?.at(-this.count);
      if (first === undefined || compareTimes(line, first.line) >= 0) later.push(line);
    }
    return later;
  }
}

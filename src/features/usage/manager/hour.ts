import { HOUR_MS, MINUTE_MS } from '../../../base/index.js';

/** The average usage of one node, or of all tasks of one service together. It mirrors the message `UsageAverage`. */
export interface Average {
  /** The id of the node or service. */
  readonly id: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** The average number of tasks that were measured. */
  readonly tasks: number;
}

/** The numbers that are stored for each average: `cpus`, `memoryBytes` and `tasks`. */
const FIELDS = 3;

/**
 * The averages of all nodes and services for one minute. They are packed into a typed array to save memory, because
 * every manager keeps sixty minutes.
 */
export class Minute {
  /** When the minute ended, on the monotonic clock. */
  readonly endMs: number;
  readonly #ids: readonly string[];
  readonly #values: Float32Array;

  constructor(endMs: number, averages: readonly Average[]) {
    this.endMs = endMs;
    this.#ids = averages.map(({ id }) => id);
    this.#values = new Float32Array(averages.flatMap(({ cpus, memoryBytes, tasks }) => [cpus, memoryBytes, tasks]));
  }

  all(): Average[] {
    return this.#ids.map((id, index) => this.#average(id, index));
  }

  /** The average of this node or service as a list of one, or an empty list if it was not measured in this minute. */
  of(id: string): Average[] {
    const index = this.#ids.indexOf(id);
    return index < 0 ? [] : [this.#average(id, index)];
  }

  #average(id: string, index: number): Average {
    const [cpus = 0, memoryBytes = 0, tasks = 0] = this.#values.subarray(FIELDS * index, FIELDS * (index + 1));
    return { id, cpus, memoryBytes, tasks };
  }
}

/** The usage history: the minutes of the last hour, oldest first. */
export class Hour {
  #minutes: readonly Minute[] = [];

  /** When the newest minute ended. Undefined if there is none. */
  get endMs(): number | undefined {
    return this.#minutes.at(-1)?.endMs;
  }

  minutes(nowMs: number): readonly Minute[] {
    return this.#minutes.filter(({ endMs }) => nowMs - endMs < HOUR_MS);
  }

  /**
   * Appends a minute, and drops those that are older than an hour. A minute that ends less than half a minute after the
   * newest one is ignored as a duplicate. The times cannot be compared exactly, because they shift a little when a
   * follower copies a minute from the leader.
   */
  add(minute: Minute): void {
    if (this.endMs !== undefined && minute.endMs - this.endMs < MINUTE_MS / 2) return;
    this.#minutes = [...this.minutes(minute.endMs), minute];
  }
}

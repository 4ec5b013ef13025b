import { HOUR_MS, MINUTE_MS } from '../../../base/index.js';

/** What a node, or all tasks of a service, used on average; see `UsageAverage`. */
export interface Average {
  readonly id: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly tasks: number;
}

const FIELDS = 3;

/** The averages of one minute. Packed, because a manager keeps sixty for each node and service. */
export class Minute {
  /** On the clock's `monotonicMs` scale. */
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

  of(id: string): Average[] {
    const index = this.#ids.indexOf(id);
    return index < 0 ? [] : [this.#average(id, index)];
  }

  #average(id: string, index: number): Average {
    const [cpus = 0, memoryBytes = 0, tasks = 0] = this.#values.subarray(FIELDS * index, FIELDS * (index + 1));
    return { id, cpus, memoryBytes, tasks };
  }
}

/** The minutes of the last hour, the oldest first. */
export class Hour {
  #minutes: readonly Minute[] = [];

  get endMs(): number | undefined {
    return this.#minutes.at(-1)?.endMs;
  }

  minutes(nowMs: number): readonly Minute[] {
    return this.#minutes.filter(({ endMs }) => nowMs - endMs < HOUR_MS);
  }

  /** Ignores a minute that it has already. The time of a copy differs a little from the original's. */
  add(minute: Minute): void {
    if (this.endMs !== undefined && minute.endMs - this.endMs < MINUTE_MS / 2) return;
    this.#minutes = [...this.minutes(minute.endMs), minute];
  }
}

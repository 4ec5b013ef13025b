/** The deadline of one id. Only {@link Deadlines} changes it. */
export interface Deadline {
  atMs: number;
}

/**
 * One deadline for each of many ids. Most are postponed long before they pass, which needs no look-up. The map is
 * searched only when the earliest deadline of the last search is reached.
 */
export class Deadlines {
  readonly #byId = new Map<string, Deadline>();
  /** No later than the earliest deadline. */
  #earliestMs = Number.POSITIVE_INFINITY;

  get size(): number {
    return this.#byId.size;
  }

  has(id: string): boolean {
    return this.#byId.has(id);
  }

  /** Sets or replaces the deadline of `id`. */
  set(id: string, atMs: number): Deadline {
    const deadline = { atMs };
    this.#byId.set(id, deadline);
    this.move(deadline, atMs);
    return deadline;
  }

  /** Moves a deadline that has not been replaced or removed. */
  move(deadline: Deadline, atMs: number): void {
    deadline.atMs = atMs;
    this.#earliestMs = Math.min(this.#earliestMs, atMs);
  }

  /** Removes the deadline. Returns false if there was none. */
  delete(id: string): boolean {
    return this.#byId.delete(id);
  }

  /** When to call {@link takeDue} next: no later than the earliest deadline. Undefined if there is none. */
  get wakeAtMs(): number | undefined {
    return this.#byId.size === 0 ? undefined : this.#earliestMs;
  }

  /** Removes and returns the ids whose deadline has passed, in the order in which they were first set. */
  takeDue(nowMs: number): readonly string[] {
    if (nowMs < this.#earliestMs) return [];
    const due: string[] = [];
    this.#earliestMs = Number.POSITIVE_INFINITY;
    for (const [id, { atMs }] of this.#byId) {
      if (atMs <= nowMs) due.push(id);
      else this.#earliestMs = Math.min(this.#earliestMs, atMs);
    }
    for (const id of due) this.#byId.delete(id);
    return due;
  }
}

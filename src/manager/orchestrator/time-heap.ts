import { Heap } from '../../base/index.js';

/** Keys by time, earliest first; equal times in the order in which they were added. */
export class TimeHeap {
  readonly #heap = new Heap<{ readonly atMs: number; readonly order: number; readonly key: string }>([], (a, b) =>
    a.atMs !== b.atMs ? a.atMs < b.atMs : a.order < b.order,
  );
  #added = 0;

  /** Time of the earliest key. */
  get nextMs(): number | undefined {
    return this.#heap.top()?.atMs;
  }

  add(atMs: number, key: string): void {
    this.#heap.add({ atMs, order: this.#added++, key });
  }

  /** Removes and returns the earliest key if its time has come. */
  takeDue(nowMs: number): string | undefined {
    const first = this.#heap.top();
    if (first === undefined || first.atMs > nowMs) return undefined;
    this.#heap.removeTop();
    return first.key;
  }
}

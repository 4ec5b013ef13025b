/** Number of ids that are sorted together. It keeps writes cheap in a burst, and the next read fast. */
const RUN_IDS = 1024;

/**
 * The ids of a table in order, sorted lazily. Changes are gathered in sorted runs, each at least twice as long as the
 * next. A read merges the runs. So an id is moved only a few times, however many there are.
 */
export class SortedIds {
  /** Sorted runs, longest first. The ids in `#added` are not in them yet, and those in `#removed` still are. */
  #runs: (readonly string[])[] = [];
  #added = new Set<string>();
  #removed = new Set<string>();
  readonly #runIds: number;

  /** @param runIds number of ids that are sorted together */
  constructor(runIds = RUN_IDS) {
    this.#runIds = runIds;
  }

  add(id: string): void {
    if (this.#removed.delete(id)) return;
    this.#added.add(id);
    if (this.#added.size >= this.#runIds) this.#endRun();
  }

  remove(id: string): void {
    if (this.#added.delete(id)) return;
    this.#removed.add(id);
    // Removed ids must not stay in memory until the next read.
    if (this.#removed.size >= this.#runIds && this.#removed.size * 2 > this.#length()) this.all();
  }

  /** All ids in order. Later writes replace the list and never change it. */
  all(): readonly string[] {
    if (this.#added.size > 0) this.#endRun();
    while (this.#runs.length > 1) this.#mergeLast();
    const [sorted = []] = this.#runs;
    if (this.#removed.size === 0) return sorted;
    const present = sorted.filter((id) => !this.#removed.has(id));
    this.#runs = [present];
    this.#removed.clear();
    return present;
  }

  /** The ids that begin with `prefix`, in order. */
  startingWith(prefix: string): readonly string[] {
    const ids = this.all();
    const from = firstNotBefore(ids, (id) => id < prefix);
    let to = from;
    while (to < ids.length && ids[to]?.startsWith(prefix) === true) to += 1;
    return ids.slice(from, to);
  }

  #length(): number {
    return this.#runs.reduce((total, run) => total + run.length, 0);
  }

  #endRun(): void {
    this.#runs.push([...this.#added].sort());
    this.#added.clear();
    for (let [longer, last] = this.#runs.slice(-2); last !== undefined; [longer, last] = this.#runs.slice(-2)) {
      if (longer !== undefined && longer.length >= 2 * last.length) return;
      this.#mergeLast();
    }
  }

  #mergeLast(): void {
    const [longer = [], last = []] = this.#runs.splice(-2);
    this.#runs.push(merge(longer, last));
  }
}

function merge(first: readonly string[], second: readonly string[]): readonly string[] {
  const merged: string[] = [];
  let next = 0;
  for (const id of first) {
    for (let other = second[next]; other !== undefined && other < id; other = second[next]) {
      merged.push(other);
      next += 1;
    }
    merged.push(id);
  }
  for (; next < second.length; next += 1) merged.push(second[next] as string);
  return merged;
}

/** A binary search in a list whose items for which `isBefore` holds come first. */
export function firstNotBefore<T>(list: readonly T[], isBefore: (item: T) => boolean, from = 0): number {
  let low = from;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(list[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

const NONE: ReadonlySet<never> = new Set();

/** A set of values for each key. A key goes with its last value. Keys and values keep the order in which they came. */
export class SetMap<K, V> {
  readonly #sets = new Map<K, Set<V>>();

  has(key: K): boolean {
    return this.#sets.has(key);
  }

  /** The set itself, not a copy. Empty for an unknown key. */
  get(key: K): ReadonlySet<V> {
    return this.#sets.get(key) ?? NONE;
  }

  keys(): Iterable<K> {
    return this.#sets.keys();
  }

  add(key: K, value: V): void {
    this.#sets.set(key, (this.#sets.get(key) ?? new Set<V>()).add(value));
  }

  delete(key: K, value: V): void {
    const values = this.#sets.get(key);
    values?.delete(value);
    if (values?.size === 0) this.#sets.delete(key);
  }

  deleteAll(key: K): void {
    this.#sets.delete(key);
  }
}

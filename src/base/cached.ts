/**
 * Computes once for each object, which must not change afterwards. The result lives as long as the object.
 * @__NO_SIDE_EFFECTS__
 */
export function cached<K extends object, V>(compute: (key: K) => V): (key: K) => V {
  const known = new WeakMap<K, V>();
  return (key) => {
    let value = known.get(key);
    if (value === undefined && !known.has(key)) known.set(key, (value = compute(key)));
    return value as V;
  };
}

/**
 * For objects that may come from the store or from a caller. Only a frozen one is certain to stay the same.
 * @__NO_SIDE_EFFECTS__
 */
export function cachedIfFrozen<K extends object, V>(compute: (key: K) => V): (key: K) => V {
  const once = cached(compute);
  return (key) => (Object.isFrozen(key) ? once(key) : compute(key));
}

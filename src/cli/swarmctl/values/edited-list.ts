/** Removes items by their keys, then adds items. An added item takes the place of those that have its key. */
export function editedList<T>(
  items: readonly T[],
  keyOf: (item: T) => string,
  added: readonly T[] = [],
  removedKeys: readonly string[] = [],
): T[] {
  const additions = new Map(added.map((item) => [keyOf(item), item]));
  const kept = items.filter((item) => !removedKeys.includes(keyOf(item)));
  const keptKeys = new Set(kept.map(keyOf));
  return [
    ...kept.map((item) => additions.get(keyOf(item)) ?? item),
    ...[...additions.values()].filter((item) => !keptKeys.has(keyOf(item))),
  ];
}

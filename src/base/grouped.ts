/** The items, with those of the same key next to each other. Otherwise they keep their order. */
export function groupedBy<T>(items: Iterable<T>, keyOf: (item: T) => string): readonly T[] {
  return [...Map.groupBy(items, keyOf).values()].flatMap((group) => group);
}

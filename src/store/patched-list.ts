import { firstNotBefore } from './sorted-ids.js';

/** Patching a list is faster than building it anew while it has this many objects for each change. */
const OBJECTS_PER_CHANGE = 4;

interface Identified {
  readonly id: string;
}

export function isWorthPatching(length: number, changeCount: number): boolean {
  return changeCount * OBJECTS_PER_CHANGE <= length;
}

/**
 * A list in the order of its ids, with some objects replaced, added or removed. It reads only the objects near the
 * changes, because reading each of 30,000 takes tens of milliseconds.
 * @param changes the new objects by their ids. Undefined removes one, if the list has it.
 */
export function patched<T extends Identified>(
  list: readonly T[],
  changes: ReadonlyMap<string, T | undefined>,
): readonly T[] {
  const result: T[] = [];
  let copied = 0;
  let isChanged = false;
  for (const id of [...changes.keys()].sort()) {
    const at = firstNotBefore(list, (one) => one.id < id, copied);
    const [old, object] = [list[at]?.id === id ? list[at] : undefined, changes.get(id)];
    if (old === object) continue;
    isChanged = true;
    while (copied < at) result.push(list[copied++] as T);
    if (old !== undefined) copied++;
    if (object !== undefined) result.push(object);
  }
  return isChanged ? result.concat(list.slice(copied)) : list;
}

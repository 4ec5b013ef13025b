import { ID_LENGTH, ignoreMissing } from '../base/index.js';

/** How to look up one kind of object. */
export interface Lookup<T> {
  get(id: string): Promise<T | undefined>;
  list(filters: { readonly names?: string[]; readonly idPrefixes?: string[] }): Promise<readonly T[]>;
}

/** Objects that match a text, and how they matched. If there are several, the text is ambiguous. */
export interface FoundObjects<T> {
  readonly by: 'id' | 'name' | 'id prefix';
  readonly objects: readonly T[];
}

/**
 * Finds objects as Docker does: by full id, then by name, then by id prefix. Asks for all that it may need at once: at a
 * follower, each call is a round trip to the leader.
 */
export async function findObjects<T>(given: string, lookup: Lookup<T>): Promise<FoundObjects<T>> {
  const exact = lookup.get(given).catch(ignoreMissing);
  if (given.length === ID_LENGTH) {
    const found = await exact;
    if (found !== undefined) return { by: 'id', objects: [found] };
  }
  const [found, named, begun] = await Promise.all([
    exact,
    lookup.list({ names: [given] }),
    lookup.list({ idPrefixes: [given] }),
  ]);
  if (found !== undefined) return { by: 'id', objects: [found] };
  return named.length > 0 ? { by: 'name', objects: named } : { by: 'id prefix', objects: begun };
}

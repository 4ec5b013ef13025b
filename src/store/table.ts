import type { By, Index } from './by.js';
import { searchOf, type IndexName, type Search, type TableIndexes } from './indexes.js';
import { isWorthPatching, patched } from './patched-list.js';
import { SortedIds } from './sorted-ids.js';
import { storeError } from './store-error.js';
import type { Objects, TableName } from './tables.js';

export type StoredObject = Objects[TableName];

/** Results below this share of the table are sorted. For larger ones, the table's ordered ids are filtered instead. */
const WALK_SHARE = 1 / 4;

/** Results of this length are kept, and patched at the next search. */
const LONG_LIST = 256;

/** A kept result. */
interface KeptList<T> {
  readonly objects: readonly T[];
  /** How many ids of the table's journal it includes. */
  readonly seen: number;
}

/** Ids under one key. Most keys have a single id, which needs no set. */
type IdsOfKey = string | Set<string>;

type Keys = Map<string, IdsOfKey>;

/** An index that is kept up to date. */
interface Followed<T> {
  readonly name: Search['index'];
  readonly index: Index<T>;
  readonly keys: Keys;
}

/** Indexes that managers search all the time. */
const ALWAYS_FOLLOWED: readonly IndexName[] = ['service', 'node', 'slot'];

/**
 * Objects of one kind, by id and by index. Each index slows down every write, and most are hardly ever searched. So an
 * index is built at its first search, and kept up to date from then on.
 */
export class Table<T extends StoredObject> {
  #objects = new Map<string, T>();
  #ids = new SortedIds();
  #followed: Followed<T>[] = [];
  /** The last long results, by the map or set that has their ids. */
  readonly #lists = new Map<object, KeptList<T>>();
  /** The ids that have changed since the oldest of those results. */
  #journal: string[] = [];
  readonly #sums = new Map<(object: T) => number, number>();

  /** @param followedNow indexes to build before the first search, if the kind has them */
  constructor(
    readonly name: TableName,
    readonly indexes: TableIndexes<T>,
    followedNow = ALWAYS_FOLLOWED,
  ) {
    for (const each of followedNow) if (indexes[each] !== undefined) this.#keysOf(each);
  }

  get size(): number {
    return this.#objects.size;
  }

  get(id: string): T | undefined {
    return this.#objects.get(id);
  }

  /** Stores the object and replaces the one with the same id. */
  put(object: T): void {
    const old = this.#objects.get(object.id);
    this.#note(object.id, old, object);
    this.#objects.set(object.id, object);
    if (old === undefined) this.#ids.add(object.id);
    this.#reindex(old, object);
  }

  remove(id: string): void {
    const old = this.#objects.get(id);
    if (old === undefined) return;
    this.#note(id, old, undefined);
    this.#objects.delete(id);
    this.#ids.remove(id);
    this.#reindex(old, undefined);
  }

  /** All objects in arbitrary order: cheaper than {@link find}. */
  values(): MapIterator<T> {
    return this.#objects.values();
  }

  /** Takes over the content of the other table, which must not be used afterwards. */
  takeOver(other: Table<T>): void {
    this.#forgetLists();
    this.#sums.clear();
    this.#objects = other.#objects;
    this.#ids = other.#ids;
    this.#followed = other.#followed;
  }

  /** The matching objects, each once, in the order of their ids. */
  find(by: By): readonly T[] {
    if (by.kind === 'all') return this.#kept(this.#objects, () => this.#ids.all());
    const ids = this.#matching(by);
    // Other finders make a new set for each search.
    const isOfOneKey = ids instanceof Set && by.kind !== 'or' && !by.kind.endsWith('Prefix');
    if (isOfOneKey && ids.size >= LONG_LIST) return this.#kept(ids, () => this.#inOrder(ids));
    return this.#objectsOf(this.#inOrder(ids));
  }

  /** The sum of a measure over all objects. Like an index, it is kept up to date after its first use. */
  sum(measure: (object: T) => number): number {
    const sum = this.#sums.get(measure) ?? [...this.values()].reduce((total, object) => total + measure(object), 0);
    this.#sums.set(measure, sum);
    return sum;
  }

  #reindex(old: T | undefined, object: T | undefined): void {
    for (const followed of this.#followed) {
      const { index, keys } = followed;
      try {
        if (old !== undefined && object !== undefined && index.same(old, object)) continue;
        if (old !== undefined) removeKeys(keys, index.keys(old), old.id);
        if (object !== undefined) addKeys(keys, index.keys(object), object.id);
      } catch {
        // A bug in a feature's index must not stop the log. The next search builds the index again, and gets the error.
        this.#followed = this.#followed.filter((each) => each !== followed);
      }
    }
  }

  #note(id: string, old: T | undefined, object: T | undefined): void {
    if (this.#lists.size > 0 && !isWorthPatching(this.size, this.#journal.push(id))) this.#forgetLists();
    if (this.#sums.size === 0) return;
    for (const [measure, sum] of this.#sums) this.#sums.set(measure, sum + difference(measure, old, object));
  }

  #forgetLists(): void {
    this.#lists.clear();
    this.#journal = [];
  }

  #kept(members: { has(id: string): boolean }, orderedIds: () => readonly string[]): readonly T[] {
    const kept = this.#lists.get(members);
    if (kept?.seen === this.#journal.length) return kept.objects;
    const changed = kept === undefined ? [] : this.#journal.slice(kept.seen);
    const objects =
      kept !== undefined && isWorthPatching(kept.objects.length, changed.length)
        ? patched(kept.objects, new Map(changed.map((id) => [id, members.has(id) ? this.get(id) : undefined])))
        : this.#objectsOf(orderedIds());
    this.#lists.set(members, { objects, seen: this.#journal.length });
    return objects;
  }

  #objectsOf(ids: readonly string[]): readonly T[] {
    return ids.map((id) => this.#objects.get(id) as T);
  }

  #keysOf(name: Search['index']): Keys {
    const followed = this.#followed.find((each) => each.name === name);
    if (followed !== undefined) return followed.keys;
    const index = typeof name === 'string' ? this.#indexNamed(name) : (name as Index<T>);
    const keys: Keys = new Map();
    for (const object of this.#objects.values()) addKeys(keys, index.keys(object), object.id);
    this.#followed.push({ name, index, keys });
    return keys;
  }

  #indexNamed(name: IndexName): Index<T> {
    const index = this.indexes[name];
    if (index === undefined) throw storeError('invalid-finder', this.name, { finder: name });
    return index;
  }

  /** The matching ids: a list in order, or a set in any order. */
  #matching(by: By): readonly string[] | ReadonlySet<string> {
    switch (by.kind) {
      case 'all':
        return this.#ids.all();
      case 'idPrefix':
        return this.#ids.startingWith(by.prefix);
      case 'or':
        return new Set(by.any.flatMap((each) => [...this.#matching(each)]));
      default:
        return this.#searched(searchOf(by));
    }
  }

  #searched(search: Search): readonly string[] | ReadonlySet<string> {
    const keys = this.#keysOf(search.index);
    if (!search.prefix) {
      const found = keys.get(search.key);
      return typeof found === 'string' ? [found] : (found ?? []);
    }
    const ids = new Set<string>();
    for (const [key, found] of keys) {
      if (!key.startsWith(search.key)) continue;
      if (typeof found === 'string') ids.add(found);
      else for (const id of found) ids.add(id);
    }
    return ids;
  }

  #inOrder(ids: readonly string[] | ReadonlySet<string>): readonly string[] {
    if (!(ids instanceof Set)) return ids as readonly string[];
    if (ids.size < this.size * WALK_SHARE) return [...(ids as ReadonlySet<string>)].sort();
    return ids.size === this.size ? this.#ids.all() : this.#ids.all().filter((id) => ids.has(id));
  }
}

/** By how much a change of an object changes a sum. */
export function difference<T>(measure: (object: T) => number, old: T | undefined, object: T | undefined): number {
  return (object === undefined ? 0 : measure(object)) - (old === undefined ? 0 : measure(old));
}

function addKeys(keys: Keys, added: readonly string[] | string | undefined, id: string): void {
  if (added === undefined) return;
  if (typeof added === 'string') addKey(keys, added, id);
  else for (const key of added) addKey(keys, key, id);
}

function addKey(keys: Keys, key: string, id: string): void {
  const found = keys.get(key);
  if (found === undefined || found === id) keys.set(key, id);
  else if (typeof found === 'string') keys.set(key, new Set([found, id]));
  else found.add(id);
}

function removeKeys(keys: Keys, removed: readonly string[] | string | undefined, id: string): void {
  if (removed === undefined) return;
  if (typeof removed === 'string') removeKey(keys, removed, id);
  else for (const key of removed) removeKey(keys, key, id);
}

function removeKey(keys: Keys, key: string, id: string): void {
  const found = keys.get(key);
  if (found === id) keys.delete(key);
  else if (found instanceof Set) {
    found.delete(id);
    if (found.size === 0) keys.delete(key);
  }
}

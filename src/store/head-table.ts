import type { By } from './by.js';
import type { TableIndexes } from './indexes.js';
import { isWorthPatching, patched } from './patched-list.js';
import { difference, Table, type StoredObject } from './table.js';

/**
 * Maximum number of staged objects that wait to be indexed. The limit keeps a search after a large burst from blocking
 * the event loop.
 */
const UNINDEXED_MAX = 2_000;

/** State of an id that differs from the committed one. Without an object, the id is removed. */
interface Staged<T> {
  readonly id: string;
  object: T | undefined;
  /** Changes of this id that are neither committed nor undone. */
  changes: number;
  isUnindexed: boolean;
}

/**
 * One table as write transactions see it: the committed objects, overlaid with those of transactions that wait for the
 * quorum. Stores only the differences, so an idle store needs no extra memory.
 */
export class HeadTable<T extends StoredObject> {
  #staged = new Map<string, Staged<T>>();
  /** The staged objects, indexed for searches. Updated on demand, because most transactions search nothing. */
  readonly #objects: Table<T>;
  /** Also has those that were committed or undone meanwhile: they have no changes left. */
  #unindexed: Staged<T>[] = [];
  #sizeDifference = 0;

  constructor(
    readonly committed: Table<T>,
    indexes: TableIndexes<T>,
  ) {
    this.#objects = new Table(committed.name, indexes, []);
  }

  get size(): number {
    return this.committed.size + this.#sizeDifference;
  }

  /** Number of ids that wait for a commit. */
  get stagedCount(): number {
    return this.#staged.size;
  }

  get(id: string): T | undefined {
    const staged = this.#staged.get(id);
    return staged === undefined ? this.committed.get(id) : staged.object;
  }

  /** Stages a new state of an id; undefined removes it. Must be followed by {@link commit} or {@link undo}. */
  stage(id: string, object: T | undefined): void {
    this.#set(id, object, 1);
  }

  /** Undoes the newest change of an id: its state is `object` again. */
  undo(id: string, object: T | undefined): void {
    this.#set(id, object, -1);
  }

  /** Commits the oldest change of an id, or a state that was never staged. */
  commit(id: string, object: T | undefined): void {
    const sizeBefore = this.size;
    if (object === undefined) this.committed.remove(id);
    else this.committed.put(object);
    const staged = this.#staged.get(id);
    if (staged === undefined) return;
    this.#sizeDifference = sizeBefore - this.committed.size;
    if (--staged.changes === 0) this.#forget(staged);
  }

  /** The matching objects, each once, in the order of their ids. */
  find(by: By): readonly T[] {
    const committed = this.committed.find(by);
    if (this.#staged.size === 0) return committed;
    const staged = this.#indexed().find(by);
    if (isWorthPatching(committed.length, this.#staged.size)) {
      const changes = new Map<string, T | undefined>([...this.#staged.keys()].map((id) => [id, undefined]));
      for (const object of staged) changes.set(object.id, object);
      return patched(committed, changes);
    }
    const unchanged = committed.filter((object) => !this.#staged.has(object.id));
    if (staged.length === 0) return unchanged;
    return [...unchanged, ...staged].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  sum(measure: (object: T) => number): number {
    let sum = this.committed.sum(measure);
    for (const { id, object } of this.#staged.values()) sum += difference(measure, this.committed.get(id), object);
    return sum;
  }

  #set(id: string, object: T | undefined, changes: 1 | -1): void {
    let staged = this.#staged.get(id);
    if (staged === undefined) {
      staged = { id, object: this.committed.get(id), changes: 0, isUnindexed: false };
      this.#staged.set(id, staged);
    }
    this.#sizeDifference += Number(object !== undefined) - Number(staged.object !== undefined);
    staged.object = object;
    staged.changes += changes;
    if (staged.changes <= 0) return this.#forget(staged);
    if (staged.isUnindexed) return;
    staged.isUnindexed = true;
    if (this.#unindexed.push(staged) < UNINDEXED_MAX) return;
    this.#unindexed = this.#unindexed.filter((each) => each.changes > 0);
    if (this.#unindexed.length > UNINDEXED_MAX / 2) this.#indexed();
  }

  #indexed(): Table<T> {
    for (const staged of this.#unindexed) {
      if (staged.changes <= 0) continue;
      staged.isUnindexed = false;
      if (staged.object === undefined) this.#objects.remove(staged.id);
      else this.#objects.put(staged.object);
    }
    this.#unindexed = [];
    return this.#objects;
  }

  #forget({ id }: Staged<T>): void {
    if (this.#objects.size > 0) this.#objects.remove(id);
    if (this.#staged.size > 1) return void this.#staged.delete(id);
    // A new map dies young, with all the tables that it outgrows: see `TransientSet`.
    this.#staged = new Map();
    this.#unindexed = [];
  }
}

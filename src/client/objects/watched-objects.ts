import { isDeepStrictEqual } from 'node:util';

import type { Change, WatchEvent } from './calls.js';

/** What a watch needs to know of a plain object. */
export interface Versioned {
  readonly id: string;
  readonly version: number;
}

/**
 * A watch's copy of the objects, and the changes that its user has not taken yet.
 *
 * SwarmKit's lists do not say at which place in the log they were made. So a watch opens its stream first, and lists
 * then. The stream's first changes may be older than the list, and the objects' versions tell which.
 */
export class WatchedObjects<T extends Versioned> {
  readonly #objects = new Map<string, T>();
  #changes: Change<T>[] = [];
  /** The highest version in the last list. Undefined before the first one. */
  #listedVersion: number | undefined;
  #hasGap = false;
  #isFirst = true;

  get isListed(): boolean {
    return this.#listedVersion !== undefined;
  }

  get hasNews(): boolean {
    return this.isListed && (this.#isFirst || this.#hasGap || this.#changes.length > 0);
  }

  get waitingChanges(): number {
    return this.#changes.length;
  }

  has(id: string): boolean {
    return this.#objects.has(id);
  }

  areExactly(listed: readonly Versioned[]): boolean {
    const objects = this.#objects;
    return listed.length === objects.size && listed.every(({ id, version }) => objects.get(id)?.version === version);
  }

  /** Takes a complete list. Its versions may be lower than before, if the swarm was restored from a backup. */
  replace(listed: readonly T[]): void {
    this.#hasGap = this.isListed;
    this.#listedVersion = listed.reduce((highest, { version }) => Math.max(highest, version), 0);
    const ids = new Set(listed.map(({ id }) => id));
    for (const known of this.#objects.values()) if (!ids.has(known.id)) this.remove(known);
    for (const object of listed) this.#store(object);
  }

  /** Takes a created or updated object from the stream. */
  put(object: T, fitsFilter: boolean): void {
    const knownVersion = this.#objects.get(object.id)?.version ?? this.#listedVersion ?? 0;
    if (object.version < knownVersion) return;
    if (fitsFilter) this.#store(object);
    else this.remove(object);
  }

  remove(object: T): void {
    if (this.#objects.delete(object.id)) this.#changes.push({ action: 'remove', object });
  }

  take(): WatchEvent<T> {
    const event = { objects: [...this.#objects.values()], changes: this.#changes, hasGap: this.#hasGap };
    this.#changes = [];
    this.#hasGap = false;
    this.#isFirst = false;
    return event;
  }

  #store(object: T): void {
    const previous = this.#objects.get(object.id);
    if (previous?.version === object.version && isDeepStrictEqual(previous, object)) return;
    this.#objects.set(object.id, object);
    this.#changes.push(previous === undefined ? { action: 'create', object } : { action: 'update', object, previous });
  }
}

/** Deletions that a set takes, besides as many as it has members, before it is replaced. */
const DELETIONS_MIN = 4;

/**
 * A set that lives long while its members come and go, such as the calls of a server. V8 links each table that a `Set`
 * has outgrown to the next one, and leaves the members in it. Once one table is old, all later ones and their former
 * members survive until a full garbage collection. So this class replaces its `Set` from time to time.
 */
export class TransientSet<T> implements Iterable<T> {
  #members: Set<T> | undefined;
  #deletions = 0;

  get size(): number {
    return this.#members?.size ?? 0;
  }

  add(member: T): void {
    (this.#members ??= new Set()).add(member);
  }

  delete(member: T): void {
    const members = this.#members;
    if (members?.has(member) !== true) return;
    if (members.size === 1) return this.#replace(undefined);
    members.delete(member);
    if (++this.#deletions > members.size + DELETIONS_MIN) this.#replace(new Set(members));
  }

  /** Visits those that are members now, in order, unless they are deleted before their turn. */
  *[Symbol.iterator](): Iterator<T> {
    const now = [...(this.#members ?? [])];
    for (const member of now) if (this.#members?.has(member) === true) yield member;
  }

  #replace(members: Set<T> | undefined): void {
    this.#members = members;
    this.#deletions = 0;
  }
}

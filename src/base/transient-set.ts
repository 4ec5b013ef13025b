/** Deletions that a set takes, besides as many as it has elements, before it is replaced. */
const DELETIONS_MIN = 4;

/**
 * A set that lives long while its elements come and go, such as the calls of a server. V8 links each table that a `Set`
 * has outgrown to the next one, and leaves the elements in it. Once one table is old, all later ones and their former
 * elements survive until a full garbage collection. So this class replaces its `Set` from time to time.
 */
export class TransientSet<T> implements Iterable<T> {
  /** The element that was added to the empty set. Most sets never get a second one, and so need no `Set`. */
  private first: T | undefined;
  private others: Set<T> | undefined;
  private deletions = 0;

  get size(): number {
    return (this.first === undefined ? 0 : 1) + (this.others?.size ?? 0);
  }

  add(element: T): void {
    if (this.size === 0 && element !== undefined) this.first = element;
    else if (!this.isFirst(element)) (this.others ??= new Set()).add(element);
  }

  delete(element: T): void {
    if (this.isFirst(element)) {
      this.first = undefined;
      return;
    }
    const { others } = this;
    if (others?.has(element) !== true) return;
    if (others.size === 1) return this.replace(undefined);
    others.delete(element);
    if (++this.deletions > others.size + DELETIONS_MIN) this.replace(new Set(others));
  }

  /** Visits those that are elements now, in order, unless they are deleted before their turn. */
  *[Symbol.iterator](): Iterator<T> {
    const now = [...(this.first === undefined ? [] : [this.first]), ...(this.others ?? [])];
    for (const element of now) if (this.isFirst(element) || this.others?.has(element) === true) yield element;
  }

  private isFirst(element: T): boolean {
    return element === this.first && element !== undefined;
  }

  private replace(others: Set<T> | undefined): void {
    this.others = others;
    this.deletions = 0;
  }
}

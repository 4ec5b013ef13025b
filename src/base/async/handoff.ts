/** Passes items to one reader, in order. Writers wait for the reader, so each of them holds one item at most. */
export class Handoff<T> implements AsyncIterableIterator<T, void, undefined> {
  readonly #offered: { readonly item: T; readonly settle: (isTaken: boolean) => void }[] = [];
  #reader: ((result: IteratorResult<T, void>) => void) | undefined;
  #isClosed = false;

  /** Resolves with true when the reader takes the item, and with false if it never will. */
  put(item: T): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false);
    const reader = this.#reader;
    if (reader === undefined) return new Promise((settle) => this.#offered.push({ item, settle }));
    this.#reader = undefined;
    reader({ done: false, value: item });
    return Promise.resolve(true);
  }

  /** Ends the items, and drops those that wait. */
  close(): void {
    this.#isClosed = true;
    this.#reader?.({ done: true, value: undefined });
    for (const { settle } of this.#offered.splice(0)) settle(false);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<T, void>> {
    if (this.#isClosed) return { done: true, value: undefined };
    const offered = this.#offered.shift();
    if (offered === undefined) return new Promise((resolve) => (this.#reader = resolve));
    offered.settle(true);
    return { done: false, value: offered.item };
  }

  async return(): Promise<IteratorResult<T, void>> {
    this.close();
    return { done: true, value: undefined };
  }
}

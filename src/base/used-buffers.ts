/** Small enough that the memory is used again while it is in the processor's cache. */
const COLLECTION_BYTES = 4 * 2 ** 20;

/**
 * Frees the buffers of a long stream early, in programs that run with `--expose-gc`. V8 by itself lets more than 100 MB
 * of them pile up, and then collects the whole heap.
 */
export class UsedBuffers {
  #bytes = 0;

  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < COLLECTION_BYTES) return;
    this.#bytes = 0;
    globalThis.gc?.({ type: 'minor' });
  }
}

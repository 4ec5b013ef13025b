const POOL_BYTES = 2 ** 16;

/** Larger arrays get memory of their own. */
const POOLED_BYTES_MAX = POOL_BYTES / 8;

/**
 * Hands out uninitialized bytes. Small arrays share blocks, which costs far less than memory of their own. Each keeps
 * its whole block in memory, so the arrays of one pool should live about equally long.
 */
export class BytePool {
  /** Not the pool of `Buffer`, because turning a buffer into a plain array costs more than this. */
  private block: ArrayBufferLike = new ArrayBuffer(0);
  private free = 0;

  take(length: number): Uint8Array {
    if (length > POOLED_BYTES_MAX) return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
    if (length > this.free) {
      this.block = Buffer.allocUnsafeSlow(POOL_BYTES).buffer;
      this.free = POOL_BYTES;
    }
    this.free -= length;
    return new Uint8Array(this.block, this.free, length);
  }
}

const SCRATCH = new BytePool();

/** Uninitialized bytes for short-lived use. Do not keep them: see {@link BytePool}. */
export function scratchBytes(length: number): Uint8Array {
  return SCRATCH.take(length);
}

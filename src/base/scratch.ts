const POOL_BYTES = 2 ** 16;

/** Larger arrays get memory of their own. */
const POOLED_BYTES_MAX = POOL_BYTES / 8;

/** Not the pool of `Buffer`, because turning a buffer into a plain array costs more than this. */
let pool: ArrayBufferLike = new ArrayBuffer(0);
let free = 0;

/**
 * Uninitialized bytes for short-lived use. Small arrays share a pool, which costs far less than memory of their own. Do
 * not keep them: each would keep its whole pool in memory.
 */
export function scratchBytes(length: number): Uint8Array {
  if (length > POOLED_BYTES_MAX) return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
  if (length > free) {
    pool = Buffer.allocUnsafeSlow(POOL_BYTES).buffer;
    free = POOL_BYTES;
  }
  free -= length;
  return new Uint8Array(pool, free, length);
}

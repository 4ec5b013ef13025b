/** Size of a pool, in bytes. Arrays of more than a quarter of it get memory of their own. */
const POOL_BYTES = 2 ** 15;

let pool = uninitialized(POOL_BYTES);
let used = 0;

/**
 * Uninitialized bytes for short-lived use. Small arrays share a pool, which costs far less than memory of their own. Do
 * not keep them: each would keep its whole pool in memory.
 */
export function scratchBytes(length: number): Uint8Array {
  if (length > POOL_BYTES / 4) return new Uint8Array(uninitialized(length));
  if (used + length > POOL_BYTES) {
    pool = uninitialized(POOL_BYTES);
    used = 0;
  }
  used += length;
  return new Uint8Array(pool, used - length, length);
}

function uninitialized(length: number): ArrayBuffer {
  return Buffer.allocUnsafeSlow(length).buffer;
}

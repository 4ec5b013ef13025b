/**
 * Uninitialized bytes for short-lived use. Small arrays share a pool, which costs far less than memory of their own. Do
 * not keep them: each would keep its whole pool in memory.
 */
export function scratchBytes(length: number): Uint8Array {
  const { buffer, byteOffset } = Buffer.allocUnsafe(length);
  return new Uint8Array(buffer, byteOffset, length);
}

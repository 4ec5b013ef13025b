/** Cost of scrypt (RFC 7914): it needs 128 · r · 2^log2N bytes of memory. */
export interface ScryptCost {
  readonly log2N: number;
  readonly r: number;
  readonly p: number;
}

/** The cryptography of backup files; `platform` implements it. */
export interface BackupCrypto {
  /** AES-256-GCM: the ciphertext, followed by its tag of 16 bytes. */
  seal(key: Uint8Array, nonce: Uint8Array, plain: Uint8Array): Uint8Array;
  /** The plain text; undefined when the tag does not match. */
  open(key: Uint8Array, nonce: Uint8Array, sealed: Uint8Array): Uint8Array | undefined;
  /** Derives a key of 32 bytes. Must not block the event loop. */
  scrypt(secret: Uint8Array, salt: Uint8Array, cost: ScryptCost): Promise<Uint8Array>;
  sha256(data: Uint8Array): Uint8Array;
}

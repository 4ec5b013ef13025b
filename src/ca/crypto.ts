import type { webcrypto } from 'node:crypto';

/**
 * The Web Cryptography API. All keys, signatures, digests and ciphers use it. Constructors receive it; `platform` has
 * the real one.
 */
export type WebCrypto = webcrypto.Crypto;

export type CryptoKey = webcrypto.CryptoKey;

/** The SHA-256 digest in hex. */
export async function sha256Hex(crypto: WebCrypto, data: Uint8Array): Promise<string> {
  return Buffer.from(await crypto.subtle.digest('SHA-256', Uint8Array.from(data))).toString('hex');
}

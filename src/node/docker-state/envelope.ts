import { xsalsa20poly1305 } from '@noble/ciphers/salsa.js';

import { fromBinary, MaybeEncryptedRecord_Algorithm, MaybeEncryptedRecordSchema } from '../../api/index.js';
import type { WebCrypto } from '../../ca/index.js';
import { openFernet } from './fernet.js';

/** Length of a secretbox nonce in bytes. */
const NONCE_BYTES = 24;

/**
 * Opens an envelope (`MaybeEncryptedRecord`) of a Docker manager.
 * @param keys 32 bytes each, tried in order. Without keys, the envelope must be unencrypted; otherwise it must be
 * encrypted.
 * @returns undefined if it is malformed, or if no key fits.
 */
export async function openEnvelope(
  envelope: Uint8Array,
  keys: readonly Uint8Array[],
  crypto: WebCrypto,
): Promise<Uint8Array | undefined> {
  const record = parse(envelope);
  if (record === undefined) return undefined;
  const { algorithm, data, nonce } = record;
  if (keys.length === 0) return algorithm === MaybeEncryptedRecord_Algorithm.NONE ? data : undefined;
  for (const key of keys) {
    const plain =
      algorithm === MaybeEncryptedRecord_Algorithm.SECRETBOX_SALSA20_POLY1305 && nonce.length === NONCE_BYTES
        ? openSecretbox(key, nonce, data)
        : algorithm === MaybeEncryptedRecord_Algorithm.FERNET_AES_128_CBC
          ? await openFernet(crypto, key, data)
          : undefined;
    if (plain !== undefined) return plain;
  }
  return undefined;
}

function parse(envelope: Uint8Array) {
  try {
    return fromBinary(MaybeEncryptedRecordSchema, envelope);
  } catch {
    return undefined;
  }
}

function openSecretbox(key: Uint8Array, nonce: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
  try {
    return xsalsa20poly1305(key, nonce).decrypt(sealed);
  } catch {
    return undefined;
  }
}

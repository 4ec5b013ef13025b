import { createCipheriv, createDecipheriv, createSecretKey, type CipherGCMTypes, type KeyObject } from 'node:crypto';
import { scratchBytes } from '../../base/index.js';
import type { Aead } from '../../consensus/log/index.js';
import type { GossipCipher } from '../../gossip/index.js';

const TAG_BYTES = 16;

interface PreparedKey {
  readonly algorithm: CipherGCMTypes;
  readonly key: KeyObject;
}

/** AES-GCM from the runtime's OpenSSL. The length of the key (16, 24 or 32 bytes) selects the AES variant. */
export class AesGcm implements Aead, GossipCipher {
  /**
   * Prepared keys, because preparing one takes longer than encrypting an entry. Callers must not change the bytes of a
   * key.
   */
  readonly #prepared = new WeakMap<Uint8Array, PreparedKey>();

  seal(keyBytes: Uint8Array, nonce: Uint8Array, plain: Uint8Array, context?: Uint8Array): Uint8Array {
    const { algorithm, key } = this.#prepare(keyBytes);
    const cipher = createCipheriv(algorithm, key, nonce, { authTagLength: TAG_BYTES });
    if (context !== undefined) cipher.setAAD(context);
    const sealed = scratchBytes(plain.length + TAG_BYTES);
    sealed.set(cipher.update(plain));
    // For a stream cipher, the final block is empty.
    cipher.final();
    sealed.set(cipher.getAuthTag(), plain.length);
    return sealed;
  }

  open(keyBytes: Uint8Array, nonce: Uint8Array, sealed: Uint8Array, context?: Uint8Array): Uint8Array | undefined {
    const length = sealed.length - TAG_BYTES;
    if (length < 0 || nonce.length === 0) return undefined;
    const { algorithm, key } = this.#prepare(keyBytes);
    const decipher = createDecipheriv(algorithm, key, nonce, { authTagLength: TAG_BYTES });
    if (context !== undefined) decipher.setAAD(context);
    decipher.setAuthTag(sealed.subarray(length));
    const plain = decipher.update(sealed.subarray(0, length));
    try {
      decipher.final();
    } catch {
      return undefined;
    }
    return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
  }

  #prepare(bytes: Uint8Array): PreparedKey {
    let prepared = this.#prepared.get(bytes);
    if (prepared === undefined) {
      prepared = { algorithm: `aes-${bytes.length * 8}-gcm` as CipherGCMTypes, key: createSecretKey(bytes) };
      this.#prepared.set(bytes, prepared);
    }
    return prepared;
  }
}

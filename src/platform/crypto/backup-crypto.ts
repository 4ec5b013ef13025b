import { createHash, scrypt } from 'node:crypto';

import type { BackupCrypto, ScryptCost } from '../../features/operator/manager/index.js';
import { AesGcm } from './cipher.js';

const KEY_BYTES = 32;

/** Memory beyond scrypt's own needs, for OpenSSL's bookkeeping. */
const MEMORY_SLACK = 2 ** 20;

/** The cryptography of backups, from the runtime's OpenSSL. Keys are derived outside the event loop. */
export class BackupCipher extends AesGcm implements BackupCrypto {
  scrypt(secret: Uint8Array, salt: Uint8Array, { log2N, r, p }: ScryptCost): Promise<Uint8Array> {
    const cost = 2 ** log2N;
    const maxmem = 128 * r * (cost + p) + MEMORY_SLACK;
    return new Promise((resolve, reject) => {
      scrypt(secret, salt, KEY_BYTES, { cost, blockSize: r, parallelization: p, maxmem }, (error, key) => {
        if (error === null) resolve(new Uint8Array(key));
        else reject(error);
      });
    });
  }

  sha256(data: Uint8Array): Uint8Array {
    return new Uint8Array(createHash('sha256').update(data).digest());
  }
}

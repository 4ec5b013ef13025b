import { createHash, scryptSync } from 'node:crypto';

import type { BackupCrypto } from '../features/operator/manager/index.js';
import { SIM_AEAD } from './aead.js';

/** Cryptography for backups that runs synchronously. Stateless. */
export const SIM_BACKUP_CRYPTO: BackupCrypto = {
  seal: (key, nonce, plain) => SIM_AEAD.seal(key, nonce, plain),
  open: (key, nonce, sealed) => SIM_AEAD.open(key, nonce, sealed),
  scrypt: async (secret, salt, { log2N, r, p }) => {
    const cost = 2 ** log2N;
    const options = { cost, blockSize: r, parallelization: p, maxmem: 256 * r * (cost + p) };
    return new Uint8Array(scryptSync(secret, salt, 32, options));
  },
  sha256: (data) => new Uint8Array(createHash('sha256').update(data).digest()),
};

import { webcrypto } from 'node:crypto';

import type { WebCrypto } from '../../ca/index.js';

/** The runtime's cryptography (OpenSSL). A program loads it at the first use, which takes some milliseconds. */
export const WEB_CRYPTO: WebCrypto = {
  get subtle() {
    return webcrypto.subtle;
  },
  getRandomValues: (array) => webcrypto.getRandomValues(array),
  randomUUID: () => webcrypto.randomUUID(),
};

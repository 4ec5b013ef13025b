import { WEB_CRYPTO } from '../platform/crypto/crypto.js';
import { SeededRandom } from '../sim/index.js';
import { normalizePem } from './pem.js';
import { createWebCertificate } from './web-certificate.js';

/** A new certificate and its key, in PEM. */
export async function newKeyPair(): Promise<{ readonly cert: string; readonly key: string }> {
  const deps = { crypto: WEB_CRYPTO, random: new SeededRandom(1), nowMs: Date.now() };
  const { certificatePem, keyPem } = await createWebCertificate(['localhost'], deps);
  return { cert: normalizePem(certificatePem, 'certificate'), key: keyPem };
}

/** As copied from a YAML file. */
export function indented(pem: string): Buffer {
  return Buffer.from(pem.replaceAll(/^/gm, '    '));
}

import { X509Certificate } from 'node:crypto';

import { expect, test } from 'vitest';

import { WEB_CRYPTO } from '../platform/crypto/crypto.js';
import { SeededRandom } from '../sim/index.js';
import { createWebCertificate, webFingerprint } from './web-certificate.js';

test('a certificate for browsers names the server and is not a CA', async () => {
  const deps = { crypto: WEB_CRYPTO, random: new SeededRandom(1), nowMs: Date.now() };
  const { certificatePem, keyPem } = await createWebCertificate(['manager-1', '10.0.0.5'], deps);
  const read = new X509Certificate(certificatePem);
  expect(read.subjectAltName).toBe('DNS:manager-1, IP Address:10.0.0.5');
  expect(read.ca).toBe(false);
  expect(read.verify(read.publicKey)).toBe(true);
  expect(await webFingerprint(WEB_CRYPTO, certificatePem)).toBe(read.fingerprint256);
  expect(keyPem).toContain('BEGIN PRIVATE KEY');
});

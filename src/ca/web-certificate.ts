import { DAY_MS } from '../base/index.js';

import type { Random } from '../base/index.js';
import { sha256Hex, type WebCrypto } from './crypto.js';
import { generateKey, keyPem, signingAlgorithm } from './keys.js';
import { alternativeNames, x509 } from './x509.js';

const VALIDITY_MS = 730 * DAY_MS;

/** A self-signed certificate for browsers. Users compare its fingerprint. */
export interface WebCertificate {
  readonly certificatePem: string;
  readonly keyPem: string;
}

/**
 * Creates a web server certificate for these names and addresses. The cluster's root must never sign it: a browser that
 * trusted that root would trust the swarm for every site.
 */
export async function createWebCertificate(
  names: readonly string[],
  { crypto, random, nowMs }: { readonly crypto: WebCrypto; readonly random: Random; readonly nowMs: number },
): Promise<WebCertificate> {
  const key = await generateKey(crypto);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      // A first byte of 1 keeps the number positive.
      serialNumber: `01${Buffer.from(random.bytes(15)).toString('hex')}`,
      name: `CN=${names[0] ?? 'swarmd'}`,
      notBefore: new Date(nowMs - DAY_MS),
      notAfter: new Date(nowMs + VALIDITY_MS),
      keys: { publicKey: key.publicKey, privateKey: key.signingKey },
      signingAlgorithm: signingAlgorithm(key.kind),
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
        alternativeNames(names),
      ],
    },
    crypto,
  );
  return { certificatePem: `${certificate.toString('pem').trimEnd()}\n`, keyPem: keyPem(key) };
}

/** The SHA-256 fingerprint as browsers show it: `AB:CD:…`. */
export async function webFingerprint(crypto: WebCrypto, certificatePem: string): Promise<string> {
  const digest = await sha256Hex(crypto, new Uint8Array(new x509.X509Certificate(certificatePem).rawData));
  return (digest.toUpperCase().match(/../g) ?? []).join(':');
}

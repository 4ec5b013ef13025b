import { Code, errorText, SwarmError } from '../base/index.js';
import type { WebCrypto } from './crypto.js';
import { kindOfPublicKey, signingAlgorithm, type KeyKind, type PrivateKey } from './keys.js';
import { parseOnePem } from './pem.js';
import { x509 } from './x509.js';

/** The public key in a CSR. Everything else in it is ignored. */
export interface CertificateRequest {
  /** SubjectPublicKeyInfo. */
  readonly spki: Uint8Array;
  readonly kind: KeyKind;
}

/** Size limit of a CSR. One with a large RSA key has about 2 KiB. */
const CSR_BYTES_MAX = 64 * 1024;

/** Creates a CSR in DER for a host name, as ACME wants it. */
export async function createCsrFor(crypto: WebCrypto, key: PrivateKey, name: string): Promise<Uint8Array> {
  const keys = { privateKey: key.signingKey, publicKey: key.publicKey };
  const extensions = [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: name }], true)];
  const request = await x509.Pkcs10CertificateRequestGenerator.create(
    { keys, signingAlgorithm: signingAlgorithm(key.kind), extensions },
    crypto,
  );
  return new Uint8Array(request.rawData);
}

/**
 * Parses a PEM CSR and verifies that the sender has the private key. Throws InvalidArgument if it is malformed, its
 * kind of key is not allowed, or the signature is wrong.
 */
export async function parseCsr(crypto: WebCrypto, csr: Uint8Array): Promise<CertificateRequest> {
  if (csr.length > CSR_BYTES_MAX) throw refused(`it is larger than ${CSR_BYTES_MAX} bytes`);
  const block = parseOnePem(csr, 'the certificate request');
  if (block.type !== 'CERTIFICATE REQUEST' && block.type !== 'NEW CERTIFICATE REQUEST') {
    throw refused(`it is a ${block.type}`);
  }
  try {
    const request = new x509.Pkcs10CertificateRequest(Uint8Array.from(block.der));
    const spki = new Uint8Array(request.publicKey.rawData);
    const kind = kindOfPublicKey(spki);
    if (!(await request.verify(crypto))) throw refused('its signature is not made with its key');
    return { spki, kind };
  } catch (error) {
    throw error instanceof SwarmError ? error : refused(errorText(error), error);
  }
}

function refused(why: string, cause?: unknown): SwarmError {
  return new SwarmError(Code.INVALID_ARGUMENT, `the certificate request is not valid: ${why}`, { cause });
}

import type { WebCrypto } from './crypto.js';
import { der, derInteger, derOid, derUnsigned, Tag } from './der.js';
import { signingAlgorithm, type PrivateKey } from './keys.js';
import { pemText } from './pem.js';

/** Its object identifier as DER content in hex. Source: RFC 5758. */
const ECDSA_WITH_SHA256 = '2a8648ce3d040302';

/**
 * Creates a CSR with an empty subject and no extensions, as SwarmKit does: the CA decides the names. It is encoded here,
 * because a worker needs the X.509 library for nothing else. Source: RFC 2986.
 * @param key a P-256 key, as from `generateKey`.
 */
export async function createCsr(crypto: WebCrypto, key: PrivateKey): Promise<string> {
  const version = derInteger(0);
  const subject = der(Tag.SEQUENCE);
  const attributes = der(Tag.CONTEXT_0);
  const info = der(Tag.SEQUENCE, version, subject, key.spki, attributes);
  const parameters = signingAlgorithm(key.kind);
  const signed = new Uint8Array(await crypto.subtle.sign(parameters, key.signingKey, Uint8Array.from(info)));
  const algorithm = der(Tag.SEQUENCE, derOid(ECDSA_WITH_SHA256));
  const unusedBits = Uint8Array.of(0);
  const signature = der(Tag.BIT_STRING, unusedBits, ecdsaSignature(signed));
  return pemText('CERTIFICATE REQUEST', der(Tag.SEQUENCE, info, algorithm, signature));
}

/** Web Cryptography joins the signature's two numbers, and X.509 wants a sequence of them. Source: RFC 3279. */
function ecdsaSignature(joined: Uint8Array): Uint8Array {
  const half = joined.length / 2;
  return der(Tag.SEQUENCE, derUnsigned(joined.subarray(0, half)), derUnsigned(joined.subarray(half)));
}

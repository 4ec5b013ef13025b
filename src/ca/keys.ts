import { createPrivateKey, createPublicKey } from 'node:crypto';

import { Code, errorText, invalid, SwarmError } from '../base/index.js';
import type { CryptoKey, WebCrypto } from './crypto.js';
import { children, isOid, readSequence, Tag, type DerElement } from './der.js';
import { parsePem, pemText, type PemBlock } from './pem.js';

/** Kinds of keys that swarm certificates may use. */
export type KeyKind =
  | { readonly kind: 'ec'; readonly curve: 'P-256' | 'P-384' | 'P-521' }
  | { readonly kind: 'rsa'; readonly bits: number };

/** A private key with its public key. */
export interface PrivateKey {
  readonly kind: KeyKind;
  /** Unencrypted PKCS#8. */
  readonly pkcs8: Uint8Array;
  /** SubjectPublicKeyInfo. */
  readonly spki: Uint8Array;
  readonly signingKey: CryptoKey;
  readonly publicKey: CryptoKey;
}

// Object identifiers as DER content in hex. Source: RFC 5480, RFC 8017.
const EC_PUBLIC_KEY = '2a8648ce3d0201';
const RSA_ENCRYPTION = '2a864886f70d010101';
const CURVES: readonly (readonly [oid: string, curve: 'P-256' | 'P-384' | 'P-521'])[] = [
  ['2a8648ce3d030107', 'P-256'],
  ['2b81040022', 'P-384'],
  ['2b81040023', 'P-521'],
];

/** The forms of private keys besides PKCS#8, by their PEM types. */
const OTHER_FORMS = new Map<string, 'sec1' | 'pkcs1'>([
  ['EC PRIVATE KEY', 'sec1'],
  ['RSA PRIVATE KEY', 'pkcs1'],
]);

/** Minimum size of an RSA key. Source: SwarmKit. */
const RSA_BITS_MIN = 2048;

const SIGNATURE_HASH = { 'P-256': 'SHA-256', 'P-384': 'SHA-384', 'P-521': 'SHA-512' } as const;

/** Creates an ECDSA P-256 key, as SwarmKit does. */
export async function generateKey(crypto: WebCrypto): Promise<PrivateKey> {
  const pair = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign', 'verify']);
  return {
    kind: { kind: 'ec', curve: 'P-256' },
    pkcs8: new Uint8Array(await crypto.subtle.exportKey('pkcs8', pair.privateKey)),
    spki: new Uint8Array(await crypto.subtle.exportKey('spki', pair.publicKey)),
    signingKey: pair.privateKey,
    publicKey: pair.publicKey,
  };
}

/** An unencrypted key in PEM. */
export function keyPem(key: { readonly pkcs8: Uint8Array }): string {
  return pemText('PRIVATE KEY', key.pkcs8);
}

/**
 * Parses the first private key in a PEM text: PKCS#8, SEC 1 or PKCS#1. Throws InvalidArgument if there is none or it is
 * encrypted.
 */
export async function parsePrivateKey(crypto: WebCrypto, pem: string | Uint8Array, what: string): Promise<PrivateKey> {
  return importPrivateKey(crypto, toPkcs8(privateKeyBlock(pem, what), what), what);
}

/** The first private key block in a PEM text. Throws InvalidArgument if there is none or it is encrypted. */
export function privateKeyBlock(pem: string | Uint8Array, what: string): PemBlock {
  const block = parsePem(pem, what).find(({ type }) => type.endsWith('PRIVATE KEY'));
  if (block === undefined) throw invalid(`${what} contains no private key`);
  if (block.type === 'ENCRYPTED PRIVATE KEY' || block.headers.get('Proc-Type')?.endsWith('ENCRYPTED') === true) {
    throw invalid(`${what} is encrypted: remove its passphrase (openssl pkey -in KEY -out PLAIN)`);
  }
  return block;
}

/** Imports a PKCS#8 key. Throws InvalidArgument if it is malformed or unsupported. */
async function importPrivateKey(crypto: WebCrypto, pkcs8: Uint8Array, what: string): Promise<PrivateKey> {
  try {
    const kind = kindOfAlgorithm(readSequence(pkcs8)[1]);
    const algorithm = importAlgorithm(kind);
    const signingKey = await crypto.subtle.importKey('pkcs8', Uint8Array.from(pkcs8), algorithm, true, ['sign']);
    const { kty, crv, x, y, n, e } = await crypto.subtle.exportKey('jwk', signingKey);
    const jwk = kty === 'RSA' ? { kty, n: n ?? '', e: e ?? '' } : { kty: 'EC', crv: crv ?? '', x: x ?? '', y: y ?? '' };
    const publicKey = await crypto.subtle.importKey('jwk', jwk, algorithm, true, ['verify']);
    const spki = new Uint8Array(await crypto.subtle.exportKey('spki', publicKey));
    return { kind: kindOfPublicKey(spki), pkcs8, spki, signingKey, publicKey };
  } catch (error) {
    throw malformedKey(what, error);
  }
}

function malformedKey(what: string, cause: unknown): SwarmError {
  return new SwarmError(Code.INVALID_ARGUMENT, `${what}: malformed private key (${errorText(cause)})`, { cause });
}

/** The kind of a public key (SubjectPublicKeyInfo). Throws InvalidArgument if certificates may not use it. */
export function kindOfPublicKey(spki: Uint8Array): KeyKind {
  const kind = kindOfAlgorithm(readSequence(spki)[0]);
  return kind.kind === 'ec' ? kind : checkedRsa(rsaBits(spki));
}

/** Web Cryptography parameters for signing, with the same hashes as in SwarmKit. */
export function signingAlgorithm(kind: KeyKind): { readonly name: string; readonly hash: string } {
  return { name: kind.kind === 'ec' ? 'ECDSA' : 'RSASSA-PKCS1-v1_5', hash: hashFor(kind) };
}

function hashFor(kind: KeyKind): string {
  if (kind.kind === 'ec') return SIGNATURE_HASH[kind.curve];
  if (kind.bits >= 4096) return 'SHA-512';
  return kind.bits >= 3072 ? 'SHA-384' : 'SHA-256';
}

function importAlgorithm(kind: KeyKind): { name: string; namedCurve: string } | { name: string; hash: string } {
  if (kind.kind === 'ec') return { name: 'ECDSA', namedCurve: kind.curve };
  return { name: 'RSASSA-PKCS1-v1_5', hash: hashFor(kind) };
}

function kindOfAlgorithm(algorithm: DerElement | undefined): KeyKind {
  const [oid, parameters] = children(algorithm);
  if (isOid(oid, RSA_ENCRYPTION)) return { kind: 'rsa', bits: RSA_BITS_MIN };
  if (!isOid(oid, EC_PUBLIC_KEY)) throw invalid('unknown or unsupported certificate public key algorithm');
  const curve = CURVES.find(([hex]) => parameters?.tag === Tag.OID && isOid(parameters, hex));
  if (curve === undefined) throw invalid('unsupported ECDSA key parameters');
  return { kind: 'ec', curve: curve[1] };
}

function checkedRsa(bits: number): KeyKind {
  if (bits < RSA_BITS_MIN)
    throw invalid(`unsupported RSA key parameters: ${bits} bits, the minimum is ${RSA_BITS_MIN}`);
  return { kind: 'rsa', bits };
}

function rsaBits(spki: Uint8Array): number {
  try {
    const key = createPublicKey({ key: Buffer.from(spki), format: 'der', type: 'spki' });
    return key.asymmetricKeyDetails?.modulusLength ?? 0;
  } catch {
    throw invalid('malformed RSA key');
  }
}

function toPkcs8(block: PemBlock, what: string): Uint8Array {
  if (block.type === 'PRIVATE KEY') return block.der;
  const type = OTHER_FORMS.get(block.type);
  if (type === undefined) throw invalid(`${what}: keys of the form ${block.type} are not supported`);
  try {
    const key = createPrivateKey({ key: Buffer.from(block.der), format: 'der', type });
    return new Uint8Array(key.export({ format: 'der', type: 'pkcs8' }));
  } catch (error) {
    throw malformedKey(what, error);
  }
}

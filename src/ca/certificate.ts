import { X509Certificate } from 'node:crypto';

import { Code, errorText, SwarmError } from '../base/index.js';
import type { PeerIdentity } from '../rpc/index.js';
import {
  children,
  contentOf,
  integerValue,
  isOid,
  readElements,
  readSequence,
  Tag,
  textValue,
  type DerElement,
} from './der.js';
import { parsePem, pemText } from './pem.js';
import { parseRoleName } from './roles.js';

export interface Certificate {
  /** The certificate as OpenSSL reads it. */
  readonly native: X509Certificate;
  readonly pem: string;
  readonly commonName: string;
  readonly organizations: readonly string[];
  readonly organizationalUnits: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** Names in DER, with the exact bytes of the certificate. */
  readonly subject: Uint8Array;
  readonly issuer: Uint8Array;
  /** SubjectPublicKeyInfo. */
  readonly spki: Uint8Array;
  readonly isCa: boolean;
  /** Maximum number of intermediate CAs below this one; undefined means no limit. */
  readonly pathLength: number | undefined;
}

/** Maximum number of certificates in a bundle. A rotation needs three. */
const BUNDLE_MAX = 32;

/** Signatures with ECDSA or RSA, and SHA-256, SHA-384 or SHA-512: the encoded object identifiers in hex. */
const SIGNATURES = [
  '2a8648ce3d040302',
  '2a8648ce3d040303',
  '2a8648ce3d040304',
  '2a864886f70d01010b',
  '2a864886f70d01010c',
  '2a864886f70d01010d',
];

/** The names of common signatures that are refused. */
const REFUSED_SIGNATURES = {
  '2a864886f70d010104': 'RSASSA-PKCS1-v1_5 with MD5',
  '2a864886f70d010105': 'RSASSA-PKCS1-v1_5 with SHA-1',
  '2a864886f70d01010a': 'RSA-PSS',
  '2a8648ce3d0401': 'ECDSA with SHA-1',
  '2b6570': 'Ed25519',
};

// Object identifiers, likewise.
const COMMON_NAME = '550403';
const ORGANIZATION = '55040a';
const ORGANIZATIONAL_UNIT = '55040b';
const BASIC_CONSTRAINTS = '551d13';

/** Maximum number of parsed certificates to remember. The same few are read again and again. */
const KNOWN_MAX = 200;
/** Larger certificates, in bytes, are not remembered. */
const KNOWN_BYTES_MAX = 16 * 1024;

/** Parsed certificates by their DER. */
const known = new Map<string, Certificate>();

/** Verified signatures: the issuers of a certificate. */
const issuers = new WeakMap<Certificate, WeakSet<Certificate>>();

/** Parses a PEM bundle of at least one certificate. Otherwise it throws InvalidArgument. */
export function parseCertificates(pem: string | Uint8Array, what: string): readonly [Certificate, ...Certificate[]] {
  const [first, ...rest] = parsePem(pem, what).map(({ type, der }) => {
    if (type !== 'CERTIFICATE') throw invalid(`${what} holds a ${type}, only certificates belong there`);
    return parseCertificate(der, what);
  });
  if (first === undefined) throw invalid(`${what} contains no certificate`);
  if (rest.length >= BUNDLE_MAX) throw invalid(`${what} holds more than ${BUNDLE_MAX} certificates`);
  return [first, ...rest];
}

/** Parses a DER certificate. Throws InvalidArgument if it is malformed or its signature algorithm is too weak. */
function parseCertificate(der: Uint8Array, what: string): Certificate {
  if (der.length > KNOWN_BYTES_MAX) return parseNew(der, what);
  const key = Buffer.from(der.buffer, der.byteOffset, der.length).toString('latin1');
  const remembered = known.get(key);
  if (remembered !== undefined) return remembered;
  const certificate = parseNew(der, what);
  if (known.size >= KNOWN_MAX) known.clear();
  known.set(key, certificate);
  return certificate;
}

function parseNew(der: Uint8Array, what: string): Certificate {
  try {
    const native = new X509Certificate(der);
    const fields = fieldsOf(der);
    const [algorithm] = children(fields.signature);
    if (!SIGNATURES.some((hex) => isOid(algorithm, hex))) throw unsupportedSignature(algorithm);
    return {
      native,
      pem: pemText('CERTIFICATE', der),
      ...namesOf(fields.subject),
      notBeforeMs: timeOf(native.validFrom),
      notAfterMs: timeOf(native.validTo),
      subject: fields.subject.raw,
      issuer: fields.issuer.raw,
      spki: fields.spki.raw,
      ...constraintsOf(fields.extensions),
    };
  } catch (error) {
    throw invalid(`${what} holds a certificate that cannot be used: ${errorText(error)}`, error);
  }
}

/** The node that a certificate identifies; undefined if it is not a node certificate of a swarm. */
export function peerIdentityOf(certificate: Certificate): PeerIdentity | undefined {
  const role = certificate.organizationalUnits.map(parseRoleName).find((name) => name !== undefined);
  const [clusterId] = certificate.organizations;
  if (role === undefined || clusterId === undefined || certificate.commonName === '') return undefined;
  return { nodeId: certificate.commonName, role, clusterId };
}

/**
 * Whether `issuer` is a CA that signed `certificate`. Checks names, constraints and signature, but not the validity
 * period.
 */
export function isIssuedBy(certificate: Certificate, issuer: Certificate): boolean {
  if (!issuer.isCa || Buffer.compare(certificate.issuer, issuer.subject) !== 0) return false;
  const verified = issuers.get(certificate) ?? new WeakSet();
  if (verified.has(issuer)) return true;
  if (!isSignedBy(certificate, issuer)) return false;
  issuers.set(certificate, verified.add(issuer));
  return true;
}

/** Whether the signature is made with the issuer's key. */
export function isSignedBy({ native }: Certificate, issuer: Certificate): boolean {
  try {
    return native.verify(issuer.native.publicKey);
  } catch {
    // The key is malformed.
    return false;
  }
}

/** Whether the certificate belongs to this key. */
export function isMadeFor(certificate: Certificate, key: { readonly spki: Uint8Array }): boolean {
  return Buffer.compare(certificate.spki, key.spki) === 0;
}

function unsupportedSignature(algorithm: DerElement | undefined): SwarmError {
  const [, name = 'unknown'] = Object.entries(REFUSED_SIGNATURES).find(([hex]) => isOid(algorithm, hex)) ?? [];
  return invalid(`unsupported signature algorithm: ${name}; use ECDSA or RSA with SHA-256, SHA-384 or SHA-512`);
}

interface Fields {
  readonly signature: DerElement;
  readonly issuer: DerElement;
  readonly subject: DerElement;
  readonly spki: DerElement;
  readonly extensions: readonly DerElement[];
}

/**
 * The fields of a TBSCertificate: version [0], serial, signature, issuer, validity, subject, key, and optional ones up
 * to the extensions [3]. Source: RFC 5280 4.1.
 */
function fieldsOf(der: Uint8Array): Fields {
  const [tbs] = readSequence(der);
  const all = children(tbs);
  const [, signature, issuer, validity, subject, spki, ...optional] =
    all[0]?.tag === Tag.CONTEXT_0 ? all.slice(1) : all;
  for (const field of [signature, issuer, validity, subject, spki]) contentOf(field, Tag.SEQUENCE);
  const extensions = optional.find(({ tag }) => tag === Tag.CONTEXT_3);
  return {
    signature,
    issuer,
    subject,
    spki,
    extensions: extensions === undefined ? [] : readSequence(extensions.content),
  } as Fields;
}

/** A name is a list of sets of pairs of kind and value. Source: RFC 5280 4.1.2.4. */
function namesOf(subject: DerElement): Pick<Certificate, 'commonName' | 'organizations' | 'organizationalUnits'> {
  const pairs = children(subject).flatMap((set) => readElements(contentOf(set, Tag.SET)).map(children));
  const all = (kind: string): readonly string[] =>
    pairs.filter(([oid]) => isOid(oid, kind)).map(([, value]) => textValue(value));
  return {
    commonName: all(COMMON_NAME)[0] ?? '',
    organizations: all(ORGANIZATION),
    organizationalUnits: all(ORGANIZATIONAL_UNIT),
  };
}

/** @param text as OpenSSL prints a time, which it does not check while it parses a certificate. */
function timeOf(text: string): number {
  const ms = Date.parse(text);
  if (Number.isNaN(ms)) throw invalid('its validity is malformed');
  return ms;
}

/** The basic constraints: whether it is a CA, and optionally the length of a path. Source: RFC 5280 4.2.1.9. */
function constraintsOf(extensions: readonly DerElement[]): Pick<Certificate, 'isCa' | 'pathLength'> {
  const found = extensions.map(children).find(([oid]) => isOid(oid, BASIC_CONSTRAINTS));
  if (found === undefined) return { isCa: false, pathLength: undefined };
  const constraints = readSequence(contentOf(found.at(-1), Tag.OCTET_STRING));
  const isCa = constraints.find(({ tag }) => tag === Tag.BOOLEAN);
  const pathLength = constraints.find(({ tag }) => tag === Tag.INTEGER);
  return {
    isCa: isCa !== undefined && isCa.content[0] !== 0,
    pathLength: pathLength && integerValue(pathLength.content),
  };
}

function invalid(message: string, cause?: unknown): SwarmError {
  return new SwarmError(Code.INVALID_ARGUMENT, message, { cause });
}

/** Whether two certificates are for the same CA, with the same name and key. */
export function isSameCa(one: Certificate, other: Certificate): boolean {
  return isMadeFor(one, other) && Buffer.compare(one.subject, other.subject) === 0;
}

import { create, SiteCertificateSchema, type SiteCertificate } from '../../../api/index.js';
import { errorText, invalid, listOf, refusal } from '../../../base/index.js';
import {
  isIssuedBy,
  isMadeFor,
  keyPem,
  parseCertificates,
  parsePem,
  parsePrivateKey,
  pemText,
  type Certificate,
  type PrivateKey,
  type WebCrypto,
} from '../../../ca/index.js';
import { toX509, x509 } from '../../../ca/x509.js';
import { hostName } from '../model/index.js';
import { AcmeError } from './acme-client.js';

const ID_LENGTH = 12;
/** How far in the future a certificate's validity may begin, since the clocks of the CA and of the leader differ. */
const EARLY_MS_MAX = 5 * 60_000;
/** The first byte of a file in DER, which is the tag of a sequence. */
const DER_START = 0x30;

/** Parses the files of `certificate add`. Throws InvalidArgument unless the certificate can be served now. */
export async function ownCertificateIn(
  files: { readonly chain: Uint8Array; readonly key: Uint8Array },
  crypto: WebCrypto,
  nowMs: number,
): Promise<{ readonly certificate: SiteCertificate; readonly warnings: string[] }> {
  const hasKey = files.key.length > 0;
  if (files.chain[0] === DER_START && parsePem(files.chain, '--cert').length === 0) {
    const commands = 'openssl x509 -inform der -in FILE, or for .pfx and .p12: openssl pkcs12 -nodes -in FILE';
    throw invalid(`--cert is not in PEM; convert it with ${commands}`);
  }
  const given = certificatesIn(files.chain, '--cert');
  const key = await parsePrivateKey(
    crypto,
    hasKey ? files.key : files.chain,
    hasKey ? '--key' : '--cert (no --key was given)',
  );
  const chain = chainFor(key, given);
  const certificate = siteCertificate(chain, key);
  const { names, notBeforeMs, notAfterMs } = certificate;
  if (names.length === 0) {
    throw invalid(
      '--cert has no host name as a subject alternative name, so browsers refuse it; make one with such names',
    );
  }
  const about = `--cert: the certificate for ${listOf(names)}`;
  if (notAfterMs <= nowMs) throw invalid(`${about} expired at ${new Date(notAfterMs).toISOString()}; get a new one`);
  if (notBeforeMs > nowMs + EARLY_MS_MAX) {
    throw invalid(`${about} is not valid before ${new Date(notBeforeMs).toISOString()}; add it then`);
  }
  if (chain[0].native.serialNumber.startsWith('-')) {
    throw invalid(`${about} has a negative serial number, so Traefik cannot serve it; get one with a positive number`);
  }
  const lacksIssuer = chain.length === 1 && Buffer.compare(chain[0].subject, chain[0].issuer) !== 0;
  const warning = `--cert lacks the certificate of its issuer, ${certificate.issuer}. If that is an intermediate CA, clients need it: add the full chain`;
  return { certificate, warnings: lacksIssuer ? [warning] : [] };
}

/**
 * Parses the certificate that a CA has issued for a name. If it cannot be served, throws an error that ends the ACME
 * order.
 */
export function issuedFor(name: string, pem: string, key: PrivateKey) {
  try {
    const issued = issuedCertificateIn(pem, key);
    if (!issued.certificate.names.includes(name)) throw refusal('it is for another name');
    return issued;
  } catch (error) {
    throw new AcmeError(`the CA's certificate cannot be used: ${errorText(error)}`, 'refused');
  }
}

/** The certificate, and its id for Renewal Information (RFC 9773). The id is empty if it lacks an authority key id. */
function issuedCertificateIn(pem: string, key: PrivateKey) {
  const chain = chainFor(key, certificatesIn(pem, "the CA's answer"));
  const keyId = toX509(chain[0]).getExtension(x509.AuthorityKeyIdentifierExtension)?.keyId;
  // DER puts a zero before a first byte that would make the number negative.
  const serial = chain[0].native.serialNumber.replace(/^[89A-F]/i, '00$&');
  const parts = keyId === undefined ? [] : [keyId, serial];
  const renewalId = parts.map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
  return { certificate: siteCertificate(chain, key), renewalId };
}

/**
 * The certificates in a PEM text, without roots that are signed with SHA-1. Our parser refuses those, and they are not
 * needed, because clients have their own copy of a root.
 */
function certificatesIn(text: string | Uint8Array, what: string): readonly Certificate[] {
  const blocks = parsePem(text, what).filter(({ type, der }) => type === 'CERTIFICATE' && !isOldRoot(der));
  return parseCertificates(blocks.map(({ type, der }) => pemText(type, der)).join(''), what);
}

function isOldRoot(der: Uint8Array): boolean {
  try {
    const { subject, issuer, signatureAlgorithm } = new x509.X509Certificate(Uint8Array.from(der));
    return subject === issuer && signatureAlgorithm.hash.name === 'SHA-1';
  } catch {
    return false;
  }
}

/** The sorted chain: the certificate that belongs to the key, then its issuer, and so on. */
function chainFor(key: PrivateKey, given: readonly Certificate[]): readonly [Certificate, ...Certificate[]] {
  const [leaf] = given.filter((each) => isMadeFor(each, key)).sort((a, b) => b.notAfterMs - a.notAfterMs);
  if (leaf === undefined)
    throw invalid('the key does not match the certificate; give the key with which it was requested');
  const chain: [Certificate, ...Certificate[]] = [leaf];
  for (const last of chain) {
    const issuer = given.find((each) => !chain.includes(each) && isIssuedBy(last, each));
    if (issuer !== undefined) chain.push(issuer);
  }
  return chain;
}

function siteCertificate(chain: readonly [Certificate, ...Certificate[]], key: PrivateKey): SiteCertificate {
  const [leaf] = chain;
  const read = toX509(leaf);
  const alternatives = read.getExtension(x509.SubjectAlternativeNameExtension)?.names.items ?? [];
  return create(SiteCertificateSchema, {
    id: leaf.native.fingerprint256.replaceAll(':', '').slice(0, ID_LENGTH).toLowerCase(),
    names: [...new Set(alternatives.flatMap(({ type, value }) => (type === 'dns' ? (hostName(value) ?? []) : [])))],
    chainPem: chain.map(({ pem }) => pem).join(''),
    keyPem: keyPem(key),
    issuer: read.issuerName.getField('CN')[0] ?? read.issuer,
    notBeforeMs: leaf.notBeforeMs,
    notAfterMs: leaf.notAfterMs,
  });
}

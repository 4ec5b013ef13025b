import { Code, HOUR_MS, MINUTE_MS, refusal, SwarmError, type Random } from '../base/index.js';
import type { PeerIdentity } from '../rpc/index.js';
import type { Certificate } from './certificate.js';
import type { WebCrypto } from './crypto.js';
import { parseCsr } from './csr.js';
import { generateKey, keyPem, signingAlgorithm } from './keys.js';
import { CA_ROLE, MANAGER_ROLE } from './roles.js';
import { RootCa, type CertificateDeps, type SigningRequest } from './root-ca.js';
import { toX509, x509 } from './x509.js';

/** 20 years of 365 days. Source: SwarmKit. */
const ROOT_VALIDITY_MS = 630_720_000_000;

/**
 * A new root starts one year in the past. The leader's clock may be days ahead when it creates the root, and no node
 * accepts certificates from a root that is not valid yet. Nothing depends on a root's age.
 */
const ROOT_BACKDATE_MS = 365 * 24 * HOUR_MS;

/** One intermediate: the cross-signed root of a rotation. */
const ROOT_PATH_LENGTH = 1;

/** Minimum backdating of certificates. Source: SwarmKit. */
const BACKDATE_MS_MIN = HOUR_MS;
/** Maximum backdating. It covers a manager whose clock has local time instead of UTC. */
const BACKDATE_MS_MAX = 24 * HOUR_MS;
/** Backdating as a share of the validity. It must be small, because renewals depend on the certificate's age. */
const BACKDATE_SHARE = 0.05;

/** How far the start of a certificate is in the past, for nodes whose clock is behind the signing manager's. */
function backdateMs(validityMs: number): number {
  return Math.min(BACKDATE_MS_MAX, Math.max(BACKDATE_MS_MIN, validityMs * BACKDATE_SHARE));
}

/** Maximum length of a serial number in bytes. Source: RFC 5280. */
const SERIAL_BYTES = 20;

/** Creates a root with a new key. */
export async function createRootCa(
  deps: CertificateDeps,
  nowMs: number,
): Promise<{ readonly root: RootCa; readonly keyPem: string }> {
  const key = await generateKey(deps.crypto);
  const beginMs = toMinute(nowMs);
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(deps.random),
      subject: nameOf([['CN', CA_ROLE]]),
      issuer: nameOf([['CN', CA_ROLE]]),
      notBefore: new Date(beginMs - ROOT_BACKDATE_MS),
      notAfter: new Date(beginMs + ROOT_VALIDITY_MS),
      publicKey: key.publicKey,
      signingKey: key.signingKey,
      signingAlgorithm: signingAlgorithm(key.kind),
      extensions: [
        new x509.BasicConstraintsExtension(true, ROOT_PATH_LENGTH, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(key.publicKey, false, deps.crypto),
      ],
    },
    deps.crypto,
  );
  const bundle = new TextEncoder().encode(`${certificate.toString('pem').trimEnd()}\n`);
  const privateKeyPem = keyPem(key);
  const signing = { certificate: bundle, key: new TextEncoder().encode(privateKeyPem) };
  return { root: await RootCa.load(deps, { bundle, signing }, nowMs), keyPem: privateKeyPem };
}

/** Signs node certificates with the root's own key. It refuses if the root has none. */
export function localSigner(root: RootCa, deps: CertificateDeps): { sign(request: SigningRequest): Promise<string> } {
  return { sign: (request) => sign(root, request, deps) };
}

async function sign(
  root: RootCa,
  { csr, subject, validityMs, nowMs }: SigningRequest,
  deps: CertificateDeps,
): Promise<string> {
  const { signer } = root;
  if (signer === undefined) throw refusal('no valid signer found');
  const { spki } = await parseCsr(deps.crypto, csr);
  const beginMs = toMinute(nowMs);
  // A node whose clock is as wrong would take such a certificate, and be locked out once the clocks are right.
  if (beginMs + validityMs < signer.certificate.notBeforeMs) {
    throw new SwarmError(Code.UNAVAILABLE, 'the clock of the leader is before the start of the root CA: correct it');
  }
  const leaf = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(deps.random),
      subject: nameOf([
        ['O', subject.clusterId],
        ['OU', subject.role],
        ['CN', subject.nodeId],
      ]),
      issuer: new x509.Name(Uint8Array.from(signer.certificate.subject)),
      notBefore: new Date(beginMs - backdateMs(validityMs)),
      notAfter: new Date(beginMs + validityMs),
      publicKey: new x509.PublicKey(Uint8Array.from(spki)),
      signingKey: signer.key.signingKey,
      signingAlgorithm: signingAlgorithm(signer.key.kind),
      extensions: await leafExtensions(deps.crypto, spki, subject, signer.certificate),
    },
    deps.crypto,
  );
  return `${leaf.toString('pem').trimEnd()}\n${root.intermediatesPem}`;
}

async function leafExtensions(
  crypto: WebCrypto,
  spki: Uint8Array,
  subject: PeerIdentity,
  issuer: Certificate,
): Promise<x509.Extension[]> {
  const names = [subject.role, subject.nodeId, ...(subject.role === MANAGER_ROLE ? [CA_ROLE] : [])];
  const identifier = toX509(issuer).getExtension(x509.SubjectKeyIdentifierExtension);
  return [
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.keyEncipherment, true),
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth], false),
    new x509.BasicConstraintsExtension(false, undefined, true),
    await x509.SubjectKeyIdentifierExtension.create(new x509.PublicKey(Uint8Array.from(spki)), false, crypto),
    // The two roots of a rotation have the same name. Only the key identifiers differ.
    identifier === null
      ? await x509.AuthorityKeyIdentifierExtension.create(toX509(issuer).publicKey, false, crypto)
      : new x509.AuthorityKeyIdentifierExtension(identifier.keyId, false),
    new x509.SubjectAlternativeNameExtension(names.map((value) => ({ type: 'dns', value }))),
  ];
}

function nameOf(fields: readonly (readonly [type: string, value: string])[]): x509.Name {
  return new x509.Name(
    fields.map(([type, value]) => ({
      [type]: [x509.Name.isPrintableString(value) ? { printableString: value } : { utf8String: value }],
    })),
  );
}

/** A random serial number of constant length: the top bits are fixed. */
export function serialNumber(random: Random): string {
  const bytes = random.bytes(SERIAL_BYTES);
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return Buffer.from(bytes).toString('hex');
}

function toMinute(ms: number): number {
  return Math.round(ms / MINUTE_MS) * MINUTE_MS;
}

import { msFromDuration, type Cluster, type RootCA } from '../api/index.js';
import { Code, invalid, refusal, sameBytes, SwarmError, type Random } from '../base/index.js';
import type { PeerIdentity } from '../rpc/index.js';
import { isMadeFor, isSignedBy, parseCertificates, type Certificate } from './certificate.js';
import { checkTime, issuerOf, noEarlierThan, verifyChain, type Issuer } from './chain.js';
import { sha256Hex, toX509, x509, type WebCrypto } from './crypto.js';
import { parseCsr } from './csr.js';
import { generateKey, keyPem, parsePrivateKey, signingAlgorithm, type PrivateKey } from './keys.js';
import { CA_ROLE, MANAGER_ROLE } from './roles.js';

export interface CertificateDeps {
  readonly crypto: WebCrypto;
  readonly random: Random;
}

/** Signs node certificates, with a local key or an external CA. */
export interface CertificateSigner {
  /**
   * Signs a certificate for the key in the CSR. Returns it in PEM, followed by the intermediates up to the trusted
   * root. Throws InvalidArgument if the request is bad. After any other error, a retry may succeed.
   */
  sign(request: SigningRequest, signal: AbortSignal): Promise<string>;
}

/** The contents of a certificate. */
export interface SigningRequest {
  /** In PEM. Only its key is used. */
  readonly csr: Uint8Array;
  readonly subject: PeerIdentity;
  readonly validityMs: number;
  readonly nowMs: number;
}

/** The PEM parts of a {@link RootCa}. */
export interface RootMaterial {
  /** The trusted roots, with their exact bytes: join tokens contain the digest. */
  readonly bundle: Uint8Array;
  readonly signing?: { readonly certificate: Uint8Array; readonly key: Uint8Array };
  /**
   * Appended to every issued certificate. The first one has the subject and key of the signing certificate. Needed
   * during a root rotation.
   */
  readonly intermediates?: Uint8Array;
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** 20 years of 365 days. Source: SwarmKit. */
const ROOT_VALIDITY_MS = 630_720_000_000;

/**
 * A new root starts one year in the past. The leader's clock may be days ahead when it creates the root, and no node
 * accepts certificates from a root that is not valid yet. Nothing depends on a root's age.
 */
const ROOT_BACKDATE_MS = 365 * 24 * HOUR_MS;

/** One intermediate: the cross-signed root of a rotation. */
const ROOT_PATH_LENGTH = 1;

/** Default validity of node certificates. Source: SwarmKit. */
export const NODE_VALIDITY_DEFAULT_MS = 2160 * HOUR_MS;

/** Minimum validity that a cluster may set. Source: SwarmKit. */
const NODE_VALIDITY_MIN_MS = HOUR_MS;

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

/** Validity of new node certificates. Settings below the minimum are ignored. */
export function nodeValidityMs(cluster: Cluster): number {
  const set = msFromDuration(cluster.spec?.caConfig?.nodeCertExpiry);
  return set === undefined || set < NODE_VALIDITY_MIN_MS ? NODE_VALIDITY_DEFAULT_MS : set;
}

/** Subject and key of the first root in a bundle. Clients use them to see the progress of a rotation. */
export function rootIssuer(bundle: Uint8Array): Issuer {
  return issuerOf(parseCertificates(bundle, 'the root CA bundle')[0]);
}

/** The root that should sign all node certificates: during a rotation, the new one. */
export function wantedRoot(rootCa: RootCA | undefined): Uint8Array {
  return rootCa?.rootRotation?.caCert ?? rootCa?.caCert ?? new Uint8Array();
}

/** The cluster's trusted root, with its key if this process has it. */
export class RootCa implements CertificateSigner {
  readonly bundle: Uint8Array;
  readonly bundlePem: string;
  /** SHA-256 of the bundle, in hex. */
  readonly digest: string;
  readonly #deps: CertificateDeps;
  readonly #roots: readonly Certificate[];
  readonly #signer: { readonly certificate: Certificate; readonly key: PrivateKey } | undefined;
  readonly #intermediatesPem: string;

  private constructor(
    deps: CertificateDeps,
    bundle: Uint8Array,
    parts: {
      readonly digest: string;
      readonly roots: readonly Certificate[];
      readonly signer: { readonly certificate: Certificate; readonly key: PrivateKey } | undefined;
      readonly intermediates: readonly Certificate[];
    },
  ) {
    this.#deps = deps;
    this.bundle = bundle;
    this.bundlePem = new TextDecoder().decode(bundle);
    this.digest = parts.digest;
    this.#roots = parts.roots;
    this.#signer = parts.signer;
    this.#intermediatesPem = parts.intermediates.map(({ pem }) => pem).join('');
  }

  /**
   * Checks and loads the material. Accepts a root that is not valid yet: this clock must be wrong, as other nodes
   * already use the root. Throws InvalidArgument for unusable material, and problem 'expired' for an expired root.
   */
  static async load(deps: CertificateDeps, material: RootMaterial, nowMs: number): Promise<RootCa> {
    const { crypto } = deps;
    const roots = parseCertificates(material.bundle, 'the root CA bundle');
    const intermediates =
      material.intermediates === undefined ? [] : parseCertificates(material.intermediates, 'the intermediate chain');
    const signer = material.signing === undefined ? undefined : await loadSigner(crypto, material.signing);
    const signing = signer === undefined ? [] : [signer.certificate];
    const time = { nowMs: noEarlierThan([...roots, ...intermediates, ...signing], nowMs), allowExpired: false };
    for (const root of roots) checkRoot(root, time.nowMs);
    if (intermediates[0] !== undefined) verifyChain(roots, [intermediates[0], ...intermediates.slice(1)], time);
    if (signer !== undefined) {
      verifyChain(roots, [signer.certificate], time);
      checkFirstIntermediate(signer.certificate, intermediates[0]);
    }
    return new RootCa(deps, material.bundle, {
      digest: await sha256Hex(crypto, material.bundle),
      roots,
      signer,
      intermediates,
    });
  }

  /**
   * Loads the root from a cluster object. During a rotation, the new key signs, through its cross-signed certificate.
   */
  static async fromApi(deps: CertificateDeps, message: RootCA, nowMs: number): Promise<RootCa> {
    const rotation = message.rootRotation;
    const certificate = rotation === undefined ? message.caCert : rotation.crossSignedCaCert;
    const key = rotation === undefined ? message.caKey : rotation.caKey;
    const material: RootMaterial = {
      bundle: message.caCert,
      ...(key.length > 0 ? { signing: { certificate, key } } : {}),
      ...(rotation === undefined ? {} : { intermediates: rotation.crossSignedCaCert }),
    };
    return RootCa.load(deps, material, nowMs);
  }

  /** Creates a root with a new key. */
  static async create(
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

  /** Appended to every issued certificate, in PEM. Empty unless a root rotation is in progress. */
  get intermediatesPem(): string {
    return this.#intermediatesPem;
  }

  /** When the first trusted root expires. */
  get expiresMs(): number {
    return Math.min(...this.#roots.map(({ notAfterMs }) => notAfterMs));
  }

  get canSign(): boolean {
    return this.#signer !== undefined;
  }

  /** Verifies a node certificate and its intermediates in PEM, and returns the issuer. See {@link verifyChain}. */
  async verify(certificatePem: string | Uint8Array, nowMs: number, options = { allowExpired: false }): Promise<Issuer> {
    const chain = parseCertificates(certificatePem, 'the node certificate');
    return verifyChain(this.#roots, chain, { nowMs, ...options });
  }

  /** The signing CA; undefined without the key. */
  get issuer(): Issuer | undefined {
    return this.#signer === undefined ? undefined : issuerOf(this.#signer.certificate);
  }

  async sign({ csr, subject, validityMs, nowMs }: SigningRequest): Promise<string> {
    const signer = this.#signer;
    if (signer === undefined) throw refusal('no valid signer found');
    const { spki } = await parseCsr(this.#deps.crypto, csr);
    const beginMs = toMinute(nowMs);
    // A node whose clock is as wrong would take such a certificate, and be locked out once the clocks are right.
    if (beginMs + validityMs < signer.certificate.notBeforeMs) {
      throw new SwarmError(Code.UNAVAILABLE, 'the clock of the leader is before the start of the root CA: correct it');
    }
    const leaf = await x509.X509CertificateGenerator.create(
      {
        serialNumber: serialNumber(this.#deps.random),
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
        extensions: await leafExtensions(this.#deps.crypto, spki, subject, signer.certificate),
      },
      this.#deps.crypto,
    );
    return `${leaf.toString('pem').trimEnd()}\n${this.#intermediatesPem}`;
  }
}

function checkRoot(root: Certificate, nowMs: number): void {
  const name = JSON.stringify(root.commonName);
  checkTime(root, 1, { nowMs, allowExpired: false });
  if (!root.isCa) throw invalid(`the root CA bundle: ${name} is not a CA`);
  const selfSigned = sameBytes(root.issuer, root.subject) && isSignedBy(root, root);
  if (!selfSigned) throw invalid(`the root CA bundle: ${name} is not signed by itself`);
}

/** Loads a CA certificate with its key. Throws InvalidArgument if they do not match. */
export async function loadSigner(
  crypto: WebCrypto,
  { certificate, key }: { readonly certificate: Uint8Array; readonly key: Uint8Array },
): Promise<{ readonly certificate: Certificate; readonly key: PrivateKey }> {
  const [first] = parseCertificates(certificate, 'the signing CA certificate');
  const parsedKey = await parsePrivateKey(crypto, key, 'the signing CA key');
  if (!isMadeFor(first, parsedKey))
    throw invalid('certificate key mismatch: the CA key does not belong to its certificate');
  return { certificate: first, key: parsedKey };
}

function checkFirstIntermediate(signing: Certificate, first: Certificate | undefined): void {
  if (first === undefined) return;
  if (!sameBytes(first.subject, signing.subject) || !sameBytes(first.spki, signing.spki)) {
    throw invalid(
      'invalid intermediate chain - the first intermediate must have the same subject and public key as the signing cert',
    );
  }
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

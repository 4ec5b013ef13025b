import { msFromDuration, type Cluster, type RootCA } from '../api/index.js';
import { HOUR_MS, invalid, sameBytes, type Random } from '../base/index.js';
import type { PeerIdentity } from '../rpc/index.js';
import { isMadeFor, isSignedBy, parseCertificates, type Certificate } from './certificate.js';
import { checkTime, issuerOf, noEarlierThan, verifyChain, type Issuer } from './chain.js';
import { sha256Hex, type WebCrypto } from './crypto.js';
import { parsePrivateKey, type PrivateKey } from './keys.js';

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

/** Default validity of node certificates. Source: SwarmKit. */
export const NODE_VALIDITY_DEFAULT_MS = 2160 * HOUR_MS;

/** Minimum validity that a cluster may set. Source: SwarmKit. */
const NODE_VALIDITY_MIN_MS = HOUR_MS;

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
export class RootCa {
  readonly bundle: Uint8Array;
  readonly bundlePem: string;
  /** SHA-256 of the bundle, in hex. */
  readonly digest: string;
  /** The signing CA with its key; undefined if this process lacks the key. */
  readonly signer: { readonly certificate: Certificate; readonly key: PrivateKey } | undefined;
  readonly #roots: readonly Certificate[];
  readonly #intermediatesPem: string;

  private constructor(
    bundle: Uint8Array,
    parts: {
      readonly digest: string;
      readonly roots: readonly Certificate[];
      readonly signer: { readonly certificate: Certificate; readonly key: PrivateKey } | undefined;
      readonly intermediates: readonly Certificate[];
    },
  ) {
    this.bundle = bundle;
    this.bundlePem = new TextDecoder().decode(bundle);
    this.digest = parts.digest;
    this.#roots = parts.roots;
    this.signer = parts.signer;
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
    return new RootCa(material.bundle, {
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

  /** Appended to every issued certificate, in PEM. Empty unless a root rotation is in progress. */
  get intermediatesPem(): string {
    return this.#intermediatesPem;
  }

  /** When the first trusted root expires. */
  get expiresMs(): number {
    return Math.min(...this.#roots.map(({ notAfterMs }) => notAfterMs));
  }

  get canSign(): boolean {
    return this.signer !== undefined;
  }

  /** Verifies a node certificate and its intermediates in PEM, and returns the issuer. See {@link verifyChain}. */
  async verify(certificatePem: string | Uint8Array, nowMs: number, options = { allowExpired: false }): Promise<Issuer> {
    const chain = parseCertificates(certificatePem, 'the node certificate');
    return verifyChain(this.#roots, chain, { nowMs, ...options });
  }

  /** The signing CA; undefined without the key. */
  get issuer(): Issuer | undefined {
    return this.signer === undefined ? undefined : issuerOf(this.signer.certificate);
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

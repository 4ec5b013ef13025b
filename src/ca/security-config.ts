import { create, NodeTLSInfoSchema, type NodeTLSInfo } from '../api/index.js';
import { sameBytes, SwarmError } from '../base/index.js';
import type { PeerIdentity, TlsIdentity, TlsIdentitySource } from '../rpc/index.js';
import { peerIdentityOf } from './certificate.js';
import { noEarlierThan, type Issuer } from './chain.js';
import type { KeyFiles, KeyPair } from './key-files.js';
import { keyPem } from './keys.js';
import { RootCa, type CertificateDeps } from './root-ca.js';
import { REJOIN_ADVICE, tlsProblem, tlsProblemOf } from './tls-problem.js';

/** A node's certificate and key, verified against the trusted root. */
export interface Credentials {
  readonly pair: KeyPair;
  readonly peer: PeerIdentity;
  readonly issuer: Issuer;
}

/** A node's certificate, key and trusted root for TLS. Notifies listeners of changes. */
export class SecurityConfig implements TlsIdentitySource {
  readonly #listeners = new Set<() => void>();
  #root: RootCa;
  #credentials: Credentials;
  #identity: TlsIdentity;

  constructor(root: RootCa, credentials: Credentials) {
    this.#root = root;
    this.#credentials = credentials;
    this.#identity = identityOf(root, credentials);
  }

  current(): TlsIdentity {
    return this.#identity;
  }

  get rootCa(): RootCa {
    return this.#root;
  }

  get credentials(): Credentials {
    return this.#credentials;
  }

  get peer(): PeerIdentity {
    return this.#credentials.peer;
  }

  /** The node's root and issuer. Nodes report them, so that a root rotation can track its progress. */
  get tlsInfo(): NodeTLSInfo {
    return create(NodeTLSInfoSchema, {
      trustRoot: this.#root.bundle,
      certIssuerSubject: this.#credentials.issuer.subject,
      certIssuerPublicKey: this.#credentials.issuer.publicKey,
    });
  }

  subscribe(listener: () => void): Disposable {
    // Wrap the listener, so that two subscriptions with the same function are independent.
    const entry = (): void => listener();
    this.#listeners.add(entry);
    return { [Symbol.dispose]: () => void this.#listeners.delete(entry) };
  }

  /**
   * Calls the listener after every change of the trusted root. A manager must then close its listeners' connections,
   * because accepted certificates are not checked again.
   */
  subscribeRoot(listener: () => void): Disposable {
    let bundle = this.#root.bundle;
    return this.subscribe(() => {
      if (sameBytes(bundle, this.#root.bundle)) return;
      bundle = this.#root.bundle;
      listener();
    });
  }

  update(credentials: Credentials): void {
    this.#change(this.#root, credentials);
  }

  /** Trusts a new root. Throws problem 'foreign' if the current certificate is not from that root. */
  async updateRoot(root: RootCa): Promise<void> {
    const { certificatePem, chain } = this.#credentials.pair;
    try {
      const issuer = await root.verify(certificatePem, noEarlierThan(chain, 0), { allowExpired: true });
      this.#change(root, { ...this.#credentials, issuer });
    } catch (error) {
      if (tlsProblemOf(error) !== 'foreign') throw error;
      throw tlsProblem('foreign', 'new root CA does not match existing TLS credentials', error);
    }
  }

  #change(root: RootCa, credentials: Credentials): void {
    this.#root = root;
    this.#credentials = credentials;
    this.#identity = identityOf(root, credentials);
    for (const listener of this.#listeners) listener();
  }
}

/** The content of the certificate files, as far as it exists. */
export type LoadedSecurity =
  | { readonly kind: 'loaded'; readonly security: SecurityConfig }
  /** The root is known, but key and certificate are missing: the node must request them. */
  | { readonly kind: 'no-certificate'; readonly root: RootCa }
  | { readonly kind: 'no-root' };

/**
 * Loads a node's identity from its files. Accepts a clock that is before the certificate's start, because the clock
 * will be corrected.
 * @param options.allowExpired needed for a forced new cluster, which creates a new certificate at once.
 * @throws problems 'locked', 'expired', 'damaged', 'mismatch' and 'foreign'. Their messages include a remedy.
 */
export async function loadSecurity(
  keyFiles: KeyFiles,
  deps: CertificateDeps,
  options: { readonly nowMs: number; readonly allowExpired: boolean },
): Promise<LoadedSecurity> {
  const bundle = await keyFiles.readRoot();
  if (bundle === undefined) return { kind: 'no-root' };
  const root = await loadRoot(bundle, deps, { nowMs: options.nowMs, target: keyFiles.target });
  let pair: KeyPair;
  try {
    pair = await keyFiles.read();
  } catch (error) {
    if (tlsProblemOf(error) === 'missing') return { kind: 'no-certificate', root };
    throw error;
  }
  try {
    const time = { ...options, nowMs: noEarlierThan(pair.chain, options.nowMs) };
    return { kind: 'loaded', security: new SecurityConfig(root, await checkCredentials(root, pair, time)) };
  } catch (error) {
    throw withAdvice(keyFiles.target, error);
  }
}

/** Verifies a key pair against a root. Throws problems 'expired', 'not-yet-valid' and 'foreign'. */
export async function checkCredentials(
  root: RootCa,
  pair: KeyPair,
  { nowMs, allowExpired }: { readonly nowMs: number; readonly allowExpired: boolean },
): Promise<Credentials> {
  const issuer = await root.verify(pair.certificatePem, nowMs, { allowExpired });
  const peer = peerIdentityOf(pair.chain[0]);
  if (peer === undefined) {
    throw tlsProblem('foreign', `certificate (1 - ${pair.chain[0].commonName}) names no node, role and cluster`);
  }
  return { pair, peer, issuer };
}

async function loadRoot(
  bundle: Uint8Array,
  deps: CertificateDeps,
  { nowMs, target }: { readonly nowMs: number; readonly target: string },
): Promise<RootCa> {
  try {
    return await RootCa.load(deps, { bundle }, nowMs);
  } catch (error) {
    if (tlsProblemOf(error) !== undefined) throw withAdvice(target, error);
    const why = error instanceof SwarmError ? error.message : 'it cannot be read';
    throw tlsProblem('damaged', `the root CA certificate is damaged (${why}): restore it; ${REJOIN_ADVICE}`, error);
  }
}

function withAdvice(target: string, error: unknown): unknown {
  const problem = tlsProblemOf(error);
  if (problem === undefined || !(error instanceof SwarmError)) return error;
  const advice =
    problem === 'expired'
      ? 'check the clock of this machine; if this is a manager and no other one works, start it once with --force-new-cluster'
      : 'restore the certificates from a backup';
  return tlsProblem(
    problem,
    `error while loading TLS certificate in ${target}: ${error.message}: ${advice}; ${REJOIN_ADVICE}`,
    error,
  );
}

function identityOf(root: RootCa, { pair, peer }: Credentials): TlsIdentity {
  return { certificatePem: pair.certificatePem, privateKeyPem: keyPem(pair.key), rootPem: root.bundlePem, peer };
}

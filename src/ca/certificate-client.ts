import {
  CA,
  IssuanceStatus_State,
  NodeCA,
  NodeSpec_Availability,
  type NodeCertificateStatusResponse,
} from '../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  refusal,
  sleep,
  SwarmError,
  backOffMs,
  within,
  type Clock,
  type Logger,
} from '../base/index.js';
import { createClient, type Credentials as RpcCredentials, type RpcChannel } from '../rpc/index.js';
import type { CaConnection, CaConnector } from './ca-connector.js';
import { isMadeFor, isSameCa, parseCertificates, type Certificate } from './certificate.js';
import { sha256Hex } from './crypto.js';
import { isFipsCluster } from './fips.js';
import { parseJoinToken } from './join-token.js';
import type { Kek, KeyFiles, KeyPair } from './key-files.js';
import { generateKey } from './keys.js';
import { createCsr } from './node-csr.js';
import { MANAGER_ROLE } from './roles.js';
import { RootCa, type CertificateDeps } from './root-ca.js';
import { checkCredentials, SecurityConfig, type Credentials } from './security-config.js';
import { tlsProblem, tlsProblemOf } from './tls-problem.js';

export interface CertificateClientDeps extends CertificateDeps {
  readonly connector: CaConnector;
  readonly keyFiles: KeyFiles;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface JoinRequest {
  /** If empty, the node trusts the first root that a manager sends, and only a cluster without tokens admits it. */
  readonly token: string;
  readonly availability?: NodeSpec_Availability;
  /** The address that the user has given for the containers' packets. */
  readonly dataHost?: string;
}

/** Attempts per step. The manager may have been demoted, so the next attempt asks another. Source: SwarmKit. */
const TRIES_MAX = 5;

/** Wait between two attempts. Source: SwarmKit. */
const TRY_PAUSE_MS = 2_000;

/** Timeout of one call. Source: SwarmKit. */
const CALL_TIMEOUT_MS = 5_000;

/** Back-off between two status requests for a certificate. Source: SwarmKit. */
const STATUS_BACK_OFF = { baseMs: 1_000, factorMs: 1_000, maxMs: 30_000 };

/**
 * After this many responses about another request, ours counts as lost. This happens if the managers were restored from
 * a backup.
 */
const OTHER_ANSWERS_MAX = 5;

/**
 * Whether a node knows the root of its own certificate. `behind`: a root rotation has ended without it, and the manager
 * that was asked did not show the new root. Another one may.
 */
type RootStanding = 'up-to-date' | 'behind' | 'caught-up';

/** Gets the root and node certificates from the managers, for joins and renewals. */
export class CertificateClient {
  readonly #fips: boolean;
  readonly #deps: CertificateClientDeps;

  /** @param options.fips whether this node runs in FIPS mode. Some clusters require that. */
  constructor(options: { readonly fips: boolean }, deps: CertificateClientDeps) {
    this.#fips = options.fips;
    this.#deps = { ...deps, log: deps.log.child({ module: 'tls' }) };
  }

  /**
   * Joins a cluster: gets the root if it is unknown, then a certificate, and saves both. Throws InvalidArgument for a
   * bad token, and FailedPrecondition if the root does not match the token or the cluster requires FIPS mode. Otherwise
   * it throws the error of the last attempt.
   * @param known the root saved by an earlier attempt. If the token names another root, that one is used: the earlier
   * attempt was for another cluster, or before a root rotation.
   */
  async join(request: JoinRequest, known: RootCa | undefined, signal: AbortSignal): Promise<SecurityConfig> {
    const token = request.token === '' ? undefined : parseJoinToken(request.token);
    if (token?.fips === true) this.#requireFips();
    const isKnown = known !== undefined && (token === undefined || token.rootDigest === known.digest);
    const root = isKnown ? known : await this.downloadRoot(request.token, signal);
    const credentials = await this.#obtain(root, { kind: 'root', rootPem: root.bundlePem }, request, signal);
    return new SecurityConfig(root, credentials);
  }

  /** Downloads the root over an unverified connection, checks it against the digest in the token, and saves it. */
  async downloadRoot(token: string, signal: AbortSignal): Promise<RootCa> {
    const digest = token === '' ? undefined : parseJoinToken(token).rootDigest;
    const root = await this.#retry('root certificate', signal, () => this.#fetchRoot(digest, signal));
    await this.#deps.keyFiles.writeRoot(root.bundle);
    return root;
  }

  /** Renews the certificate. The current one authenticates the request. Saves the new one and starts to use it. */
  async renew(security: SecurityConfig, signal: AbortSignal): Promise<Credentials> {
    const proof: RpcCredentials = { kind: 'mutual', identity: security };
    const request = { token: '' };
    let credentials: Credentials;
    try {
      credentials = await this.#obtain(security.rootCa, proof, request, signal);
    } catch (error) {
      if (tlsProblemOf(error) !== 'foreign') throw error;
      // A root rotation has ended, but this node does not know the new root yet.
      credentials = await this.#obtain(await this.#newRoot(security, proof, signal), proof, request, signal);
    }
    security.update(credentials);
    return credentials;
  }

  /**
   * Asks a manager for the current root if a root rotation ended while this node was offline. After a further rotation,
   * no manager's certificate comes from the old root, so the download is unverified. Therefore it accepts only the CA
   * that signed this node's own certificate, as the old root vouches for that CA.
   */
  async catchUpWithRoot(security: SecurityConfig, signal: AbortSignal): Promise<RootStanding> {
    const [, signer] = security.credentials.pair.chain;
    const find = (bundle: Uint8Array): Certificate | undefined =>
      parseCertificates(bundle, 'the root CA bundle').find((root) => signer !== undefined && isSameCa(root, signer));
    if (signer === undefined || find(security.rootCa.bundle) !== undefined) return 'up-to-date';
    try {
      const root = find(await this.#servedRoot({ kind: 'unverified' }, signal));
      if (root === undefined) return 'behind';
      await this.#adoptRoot(security, new TextEncoder().encode(root.pem));
      return 'caught-up';
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.debug({ error: errorText(error) }, 'the manager does not show the root after a root rotation');
      return 'behind';
    }
  }

  /**
   * Gets the new root from a manager that the old root vouches for. This node's certificate must come from the new root
   * too.
   */
  async #newRoot(security: SecurityConfig, proof: RpcCredentials, signal: AbortSignal): Promise<RootCa> {
    return this.#adoptRoot(security, await this.#servedRoot(proof, signal));
  }

  async #servedRoot(credentials: RpcCredentials, signal: AbortSignal): Promise<Uint8Array> {
    const { certificate } = await this.#once(credentials, true, (channel) =>
      this.#call(signal, (options) => createClient(CA, channel).getRootCACertificate({}, options)),
    );
    return certificate;
  }

  async #adoptRoot(security: SecurityConfig, bundle: Uint8Array): Promise<RootCa> {
    const root = await RootCa.load(this.#deps, { bundle }, this.#deps.clock.nowMs());
    await security.updateRoot(root);
    await this.#deps.keyFiles.writeRoot(root.bundle);
    return root;
  }

  async #fetchRoot(digest: string | undefined, signal: AbortSignal): Promise<RootCa> {
    const certificate = await this.#once({ kind: 'unverified' }, false, async (channel) => {
      const reply = await this.#call(signal, (options) => createClient(CA, channel).getRootCACertificate({}, options));
      return reply.certificate;
    });
    // The digest covers the whole bundle, so it also detects an additional root.
    if (digest !== undefined && (await sha256Hex(this.#deps.crypto, certificate)) !== digest) {
      throw new SwarmError(Code.FAILED_PRECONDITION, `remote CA does not match fingerprint. Expected: ${digest}`, {
        details: REFUSED,
      });
    }
    return RootCa.load(this.#deps, { bundle: certificate }, this.#deps.clock.nowMs());
  }

  /** Creates a key, gets a certificate for it and, on managers, the key-encrypting key. Saves all of them together. */
  async #obtain(root: RootCa, proof: RpcCredentials, request: JoinRequest, signal: AbortSignal): Promise<Credentials> {
    const key = await generateKey(this.#deps.crypto);
    const csr = new TextEncoder().encode(await createCsr(this.#deps.crypto, key));
    const bytes = await this.#retry('node certificate', signal, (remoteOnly) =>
      this.#requestCertificate(proof, csr, request, remoteOnly, signal),
    );
    const certificatePem = new TextDecoder().decode(bytes);
    const chain = parseCertificates(certificatePem, 'the certificate from the CA');
    if (!isMadeFor(chain[0], key)) throw tlsProblem('mismatch', 'the certificate from the CA is for another key');
    const pair: KeyPair = { certificatePem, chain, key };
    const time = { nowMs: this.#deps.clock.nowMs(), allowExpired: false };
    const credentials = await checkCredentials(root, pair, time);
    if (isFipsCluster(credentials.peer.clusterId)) this.#requireFips();
    const kek = await this.#fetchKek(root, credentials, signal);
    await this.#deps.keyFiles.write(certificatePem, key, kek);
    return credentials;
  }

  async #requestCertificate(
    proof: RpcCredentials,
    csr: Uint8Array,
    { token, availability = NodeSpec_Availability.ACTIVE, dataHost = '' }: JoinRequest,
    remoteOnly: boolean,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const manager = new Reconnecting(this.#deps.connector, proof, remoteOnly);
    try {
      const { nodeId } = await this.#call(signal, (options) =>
        createClient(NodeCA, manager.channel).issueNodeCertificate({ csr, token, availability, dataHost }, options),
      );
      // Repeat until there is a certificate, a refusal, or an abort. The CA may be without a leader for long.
      for (let failures = 1, others = 0; ; failures++) {
        const answer = await this.#askStatus(manager, nodeId, signal);
        const certificate = answer === undefined ? undefined : issuedFor(answer, csr);
        if (certificate !== undefined) return certificate;
        if (answer !== undefined && !isAbout(answer, csr) && ++others === OTHER_ANSWERS_MAX) {
          throw new SwarmError(Code.NOT_FOUND, 'the managers do not know of the certificate request any more');
        }
        await sleep(this.#deps.clock, backOffMs(failures, STATUS_BACK_OFF, this.#deps.random), signal);
      }
    } catch (error) {
      manager.failed(error);
      throw error;
    } finally {
      manager.close();
    }
  }

  /** The status; undefined after an error that a retry may solve. */
  async #askStatus(
    manager: Reconnecting,
    nodeId: string,
    signal: AbortSignal,
  ): Promise<NodeCertificateStatusResponse | undefined> {
    try {
      return await this.#call(signal, (options) =>
        createClient(NodeCA, manager.channel).nodeCertificateStatus({ nodeId }, options),
      );
    } catch (error) {
      // After NotFound (the node was removed), only a new request can help.
      if (signal.aborted || isSwarmError(error, Code.NOT_FOUND)) throw error;
      this.#deps.log.debug({ 'node.id': nodeId, error: errorText(error) }, 'the certificate is not ready yet');
      if (!isSwarmError(error, Code.DEADLINE_EXCEEDED)) manager.reconnect(error);
      return undefined;
    }
  }

  /** Gets the key-encrypting key of managers. Workers have none, even if they were managers before. */
  async #fetchKek(root: RootCa, credentials: Credentials, signal: AbortSignal): Promise<Kek> {
    if (credentials.peer.role !== MANAGER_ROLE) return { key: undefined, version: 0n };
    const proof: RpcCredentials = { kind: 'mutual', identity: new SecurityConfig(root, credentials) };
    return this.#retry('unlock key', signal, async (remoteOnly) => {
      try {
        const reply = await this.#once(proof, remoteOnly, (channel) =>
          this.#call(signal, (options) => createClient(CA, channel).getUnlockKey({}, options)),
        );
        const key = reply.unlockKey.length === 0 ? undefined : reply.unlockKey;
        return { key, version: reply.version?.index ?? 0n };
      } catch (error) {
        // Old managers do not support unlock keys.
        if (isSwarmError(error, Code.UNIMPLEMENTED)) return { key: undefined, version: 0n };
        throw error;
      }
    });
  }

  #requireFips(): void {
    if (this.#fips) return;
    throw refusal('node is not FIPS-enabled but cluster requires FIPS');
  }

  async #retry<T>(what: string, signal: AbortSignal, attempt: (remoteOnly: boolean) => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await attempt(tries > 1);
      } catch (error) {
        if (signal.aborted || tries === TRIES_MAX || isRefusal(error)) throw error;
        this.#deps.log.warn({ error: errorText(error) }, `failed to get the ${what}, will retry`);
        await sleep(this.#deps.clock, TRY_PAUSE_MS, signal);
      }
    }
  }

  async #once<T>(
    credentials: RpcCredentials,
    remoteOnly: boolean,
    use: (channel: RpcChannel) => Promise<T>,
  ): Promise<T> {
    const manager = new Reconnecting(this.#deps.connector, credentials, remoteOnly);
    try {
      return await use(manager.channel);
    } catch (error) {
      manager.failed(error);
      throw error;
    } finally {
      manager.close();
    }
  }

  async #call<T>(
    signal: AbortSignal,
    call: (options: { signal: AbortSignal; timeoutMs: number }) => Promise<T>,
  ): Promise<T> {
    return await within(this.#deps.clock, CALL_TIMEOUT_MS, signal, (limited) =>
      call({ signal: limited, timeoutMs: CALL_TIMEOUT_MS }),
    );
  }
}

/** The certificate for this request; undefined if it is not ready. */
function issuedFor(answer: NodeCertificateStatusResponse, csr: Uint8Array): Uint8Array | undefined {
  // The status still shows an earlier request: wait for ours.
  if (!isAbout(answer, csr)) return undefined;
  const { status, certificate } = answer;
  switch (status?.state) {
    case IssuanceStatus_State.ISSUED:
    case IssuanceStatus_State.ROTATE:
      return certificate?.certificate;
    case IssuanceStatus_State.FAILED:
      throw new SwarmError(Code.FAILED_PRECONDITION, `the CA refused to issue a certificate: ${status.err}`, {
        details: REFUSED,
      });
    default:
      return undefined;
  }
}

function isAbout({ certificate }: NodeCertificateStatusResponse, csr: Uint8Array): boolean {
  return certificate !== undefined && Buffer.compare(certificate.csr, csr) === 0;
}

/** A connection to a manager that can switch to another one after an error. */
class Reconnecting {
  readonly #connector: CaConnector;
  readonly #credentials: RpcCredentials;
  #connection: CaConnection;
  #ok = true;

  constructor(connector: CaConnector, credentials: RpcCredentials, remoteOnly: boolean) {
    this.#connector = connector;
    this.#credentials = credentials;
    this.#connection = connector.connect(credentials, remoteOnly);
  }

  get channel(): RpcChannel {
    return this.#connection.channel;
  }

  /** Records the result for the choice of managers. A manager that refuses a request is still a working one. */
  failed(error: unknown): void {
    this.#ok = isSwarmError(error) && error.code !== Code.UNAVAILABLE && error.code !== Code.ABORTED;
  }

  /** Connects to a remote manager, as the one in this process may just have been demoted. */
  reconnect(error: unknown): void {
    const next = this.#connector.connect(this.#credentials, true);
    this.failed(error);
    this.close();
    this.#connection = next;
    this.#ok = true;
  }

  close(): void {
    this.#connection.close(this.#ok);
  }
}

/** Marks errors that a retry cannot solve. */
const REFUSED = { refused: true };

function isRefusal(error: unknown): boolean {
  return isSwarmError(error) && (error.code === Code.INVALID_ARGUMENT || error.details['refused'] === true);
}

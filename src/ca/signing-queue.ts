import {
  create,
  IssuanceStatus_State,
  IssuanceStatusSchema,
  NodeSpec_Membership,
  type Certificate,
  type Cluster,
  type IssuanceStatus,
  type Node,
  type RootCA,
} from '../api/index.js';
import {
  Code,
  isSwarmError,
  sameBytes,
  SwarmError,
  toSwarmError,
  WakeUp,
  type Clock,
  type Logger,
} from '../base/index.js';
import type { Store } from '../store/index.js';
import { nodeValidityMs, wantedRoot, type CertificateSigner } from './root-ca.js';
import { roleName } from './roles.js';

/** Maximum number of concurrent signatures. They run outside of the event loop. */
const CONCURRENCY_MAX = 8;

/** Wait before a retry after an error that may be temporary. Source: SwarmKit. */
const RETRY_MS = 10_000;

export interface SigningDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The signer and its root. Certificates for any other root must not be stored. */
interface Signer {
  readonly sign: CertificateSigner['sign'];
  readonly rootPem: Uint8Array;
}

/** Whether the node is waiting for a certificate. */
function needsSigning(node: Node): boolean {
  switch (node.certificate?.status?.state) {
    case IssuanceStatus_State.RENEW:
      return true;
    case IssuanceStatus_State.PENDING:
      return node.spec?.membership === NodeSpec_Membership.ACCEPTED;
    default:
      return false;
  }
}

/**
 * Signs the requests of waiting nodes. A bad request gets the state FAILED. After any other error, the request stays in
 * the queue until the signer changes or the retry time comes.
 */
export class SigningQueue {
  readonly #clusterId: string;
  readonly #deps: SigningDeps;
  readonly #waiting = new Set<string>();
  readonly #running = new Map<string, Promise<void>>();
  /** Nodes whose signature failed. They wait for {@link #retryAtMs} or a new signer. */
  readonly #postponed = new Set<string>();
  readonly #wakeUp = new WakeUp();
  #retryAtMs: number | undefined;
  #signer: Signer | undefined;

  constructor(options: { readonly clusterId: string }, deps: SigningDeps) {
    this.#clusterId = options.clusterId;
    this.#deps = deps;
  }

  /** Sets the signer for this root, and retries failed requests. */
  setSigner(signer: CertificateSigner, rootCa: RootCA): void {
    this.#signer = { sign: (request, signal) => signer.sign(request, signal), rootPem: wantedRoot(rootCa) };
    this.#resume();
    this.#wakeUp.notify();
  }

  /** Adds a node to the queue if it needs a certificate. Repeated calls are harmless. */
  offer(node: Node): void {
    if (!needsSigning(node)) return;
    this.#postponed.delete(node.id);
    this.#waiting.add(node.id);
    this.#wakeUp.notify();
  }

  async run(signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) {
        if (this.#retryAtMs !== undefined && this.#deps.clock.monotonicMs() >= this.#retryAtMs) this.#resume();
        this.#start(signal);
        await this.#wakeUp.waitUntil(this.#deps.clock, this.#retryAtMs, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await Promise.all(this.#running.values());
    }
  }

  #start(signal: AbortSignal): void {
    const signer = this.#signer;
    if (signer === undefined) return;
    for (const nodeId of this.#waiting) {
      if (this.#running.size >= CONCURRENCY_MAX) return;
      if (this.#running.has(nodeId)) continue;
      this.#waiting.delete(nodeId);
      this.#running.set(nodeId, this.#serve(nodeId, signer, signal));
    }
  }

  async #serve(nodeId: string, signer: Signer, signal: AbortSignal): Promise<void> {
    try {
      await this.#signNode(nodeId, signer, signal);
    } catch (error) {
      // The signer has changed in the meantime: retry at once.
      if (this.#signer !== signer) this.#waiting.add(nodeId);
      else if (!signal.aborted) this.#postpone(nodeId, toSwarmError(error));
    } finally {
      this.#running.delete(nodeId);
      this.#wakeUp.notify();
    }
  }

  #postpone(nodeId: string, error: SwarmError): void {
    this.#deps.log.warn({ 'node.id': nodeId, error: error.message }, 'failed to sign CSR, will retry');
    this.#postponed.add(nodeId);
    this.#retryAtMs ??= this.#deps.clock.monotonicMs() + RETRY_MS;
    if (error.code !== Code.UNAVAILABLE) return;
    // If an external CA is down, all requests would fail. Do not try them one by one.
    for (const waiting of this.#waiting) this.#postponed.add(waiting);
    this.#waiting.clear();
  }

  async #signNode(nodeId: string, signer: Signer, signal: AbortSignal): Promise<void> {
    const { node, cluster } = this.#deps.store.view((tx) => ({
      node: tx.get('node', nodeId),
      cluster: tx.get('cluster', this.#clusterId),
    }));
    const request = node?.certificate;
    if (node === undefined || cluster === undefined || request === undefined || !needsSigning(node)) return;
    const changes = await this.#outcome(nodeId, request, { signer, validityMs: nodeValidityMs(cluster) }, signal);
    await this.#deps.store.update((tx) => {
      const now = tx.get('node', nodeId);
      // A newer request has replaced this one. Its own event adds the node to the queue again.
      if (now?.certificate === undefined || !needsSigning(now) || !sameRequest(now.certificate, request)) return;
      if (!isFor(tx.get('cluster', this.#clusterId), signer)) {
        throw new SwarmError(Code.ABORTED, 'the root CA changed while the certificate was signed');
      }
      tx.update('node', { ...now, certificate: { ...now.certificate, ...changes } });
    });
  }

  async #outcome(
    nodeId: string,
    request: Certificate,
    { signer, validityMs }: { readonly signer: Signer; readonly validityMs: number },
    signal: AbortSignal,
  ): Promise<Pick<Certificate, 'status'> & Partial<Pick<Certificate, 'certificate'>>> {
    try {
      const subject = { nodeId: request.cn, role: roleName(request.role), clusterId: this.#clusterId };
      const nowMs = this.#deps.clock.nowMs();
      const certificate = await signer.sign({ csr: request.csr, subject, validityMs, nowMs }, signal);
      return { certificate: new TextEncoder().encode(certificate), status: issuance(IssuanceStatus_State.ISSUED, '') };
    } catch (error) {
      if (!isSwarmError(error, Code.INVALID_ARGUMENT)) throw error;
      this.#deps.log.warn({ 'node.id': nodeId, error: error.message }, 'refused a certificate request');
      return { status: issuance(IssuanceStatus_State.FAILED, error.message) };
    }
  }

  #resume(): void {
    for (const nodeId of this.#postponed) this.#waiting.add(nodeId);
    this.#postponed.clear();
    this.#retryAtMs = undefined;
  }
}

function issuance(state: IssuanceStatus_State, err: string): IssuanceStatus {
  return create(IssuanceStatusSchema, { state, err });
}

function isFor(cluster: Cluster | undefined, { rootPem }: Signer): boolean {
  return sameBytes(wantedRoot(cluster?.rootCa), rootPem);
}

function sameRequest(a: Certificate, b: Certificate): boolean {
  return a.role === b.role && a.cn === b.cn && Buffer.compare(a.csr, b.csr) === 0;
}

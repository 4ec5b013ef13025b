import { create, IssuanceStatus_State, IssuanceStatusSchema, type Node, type RootCA } from '../api/index.js';
import {
  canceled,
  Code,
  errorText,
  isSwarmError,
  LinkedController,
  sameBytes,
  WakeUp,
  type Clock,
  type Component,
  type Logger,
} from '../base/index.js';
import { by, type Store } from '../store/index.js';
import type { Issuer } from './chain.js';
import { createRootCaMessage } from './cluster-root.js';
import { sha256Hex } from './crypto.js';
import { rootIssuer, type CertificateDeps } from './root-ca.js';

/** Number of nodes that renew at the same time, and the wait before the next batch. Source: SwarmKit. */
const BATCH_NODES_MAX = 30;
const BATCH_PAUSE_MS = 3_000;

export interface RootRotationDeps extends CertificateDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Whether the node reports that its certificate is from this CA. */
export function hasIssuer(node: Node, issuer: Issuer): boolean {
  const info = node.description?.tlsInfo;
  return (
    info !== undefined &&
    sameBytes(info.certIssuerSubject, issuer.subject) &&
    sameBytes(info.certIssuerPublicKey, issuer.publicKey)
  );
}

/** Whether the node can be told to renew. False if a renewal is already due or in progress. */
function canRotate(node: Node): boolean {
  switch (node.certificate?.status?.state) {
    case undefined:
    case IssuanceStatus_State.RENEW:
    case IssuanceStatus_State.PENDING:
    case IssuanceStatus_State.ROTATE:
      return false;
    default:
      return true;
  }
}

/** The rotation in progress, and the CA that must sign all certificates. */
interface Rotation {
  readonly rootCa: RootCA;
  readonly issuer: Issuer;
}

const EMPTY = new Uint8Array();

/** The nodes during a rotation, by id. */
export interface RotationView {
  /** Nodes that have not reported a certificate from the new root yet. */
  readonly unconverged: ReadonlySet<string>;
  /** The subset that can be told to renew now. */
  readonly rotatable: ReadonlySet<string>;
  readonly nowMs: number;
  /** Earliest time for the next batch. */
  readonly nextBatchAtMs: number;
}

/** The next action of a rotation. */
export type RotationStep =
  | { readonly kind: 'finish' }
  | { readonly kind: 'rotate'; readonly nodeIds: readonly string[] }
  | { readonly kind: 'wait'; readonly wakeAtMs: number | undefined };

/** Finishes the rotation if no node is left, else starts the next batch if possible, else waits. */
export function decideRotation({ unconverged, rotatable, nowMs, nextBatchAtMs }: RotationView): RotationStep {
  if (unconverged.size === 0) return { kind: 'finish' };
  if (rotatable.size === 0) return { kind: 'wait', wakeAtMs: undefined };
  if (nowMs < nextBatchAtMs) return { kind: 'wait', wakeAtMs: nextBatchAtMs };
  return { kind: 'rotate', nodeIds: [...rotatable].slice(0, BATCH_NODES_MAX) };
}

/**
 * Completes root rotations. It makes every node renew its certificate, and replaces the old root when all nodes have
 * reported a certificate from the new one. Runs on the leader. All its state is in the store, so the next leader can
 * continue.
 */
export class RootRotationReconciler implements Component {
  readonly #clusterId: string;
  readonly #deps: RootRotationDeps;
  readonly #unconverged = new Set<string>();
  readonly #rotatable = new Set<string>();
  readonly #changed = new WakeUp();
  #rotation: Rotation | undefined;
  #nextBatchAtMs = 0;
  /** After a failed write, do not retry before this time. */
  #retryAtMs = 0;

  constructor(options: { readonly clusterId: string }, deps: RootRotationDeps) {
    this.#clusterId = options.clusterId;
    this.#deps = { ...deps, log: deps.log.child({ module: 'ca' }) };
  }

  async run(signal: AbortSignal): Promise<void> {
    using children = new LinkedController(signal);
    const parts = [this.#observeAll(children.signal), this.#stepAll(children.signal)];
    const ended = parts.map((part) => part.finally(() => children.abort(canceled('the root rotation'))));
    const results = await Promise.allSettled(ended);
    this.#rotation = undefined;
    const failed = results.find((result) => result.status === 'rejected');
    if (failed !== undefined && !signal.aborted) throw failed.reason;
  }

  async #observeAll(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#follow(signal);
      } catch (error) {
        // The subscription fell too far behind. Nothing is lost: start again from the current state.
        if (!isSwarmError(error, Code.RESOURCE_EXHAUSTED)) throw error;
      }
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const [cluster, subscription] = this.#deps.store.viewAndWatch((tx) => tx.get('cluster', this.#clusterId), {
      tables: ['cluster', 'node'],
      commits: false,
    });
    using events = subscription;
    this.#rotation = undefined;
    this.#observeRoot(cluster?.rootCa);
    for (;;) {
      for (const event of await events.next(signal)) {
        if (event.kind === 'commit') continue;
        if (event.table === 'cluster' && event.object.id === this.#clusterId) this.#observeRoot(event.object.rootCa);
        else if (event.table === 'node') this.#observeNode(event.object, event.kind === 'remove');
      }
      this.#changed.notify();
    }
  }

  #observeRoot(rootCa: RootCA | undefined): void {
    if (rootCa?.rootRotation === undefined) {
      this.#rotation = undefined;
      return;
    }
    if (rootCa === this.#rotation?.rootCa) return;
    try {
      this.#rotation = { rootCa, issuer: rootIssuer(rootCa.rootRotation.caCert) };
    } catch (error) {
      this.#rotation = undefined;
      this.#deps.log.error(
        { 'cluster.id': this.#clusterId, error: errorText(error) },
        'cannot read the new root CA of the cluster: root rotation is stalled',
      );
      return;
    }
    this.#unconverged.clear();
    this.#rotatable.clear();
    for (const node of this.#deps.store.view((tx) => tx.find('node', by.all()))) this.#observeNode(node, false);
    this.#changed.notify();
  }

  #observeNode(node: Node, isRemoved: boolean): void {
    if (this.#rotation === undefined) return;
    const isLeft = !isRemoved && !hasIssuer(node, this.#rotation.issuer);
    if (isLeft) this.#unconverged.add(node.id);
    else this.#unconverged.delete(node.id);
    if (isLeft && canRotate(node)) this.#rotatable.add(node.id);
    else this.#rotatable.delete(node.id);
  }

  async #stepAll(signal: AbortSignal): Promise<void> {
    for (;;) {
      const wakeAtMs = await this.#step();
      await this.#changed.waitUntil(this.#deps.clock, wakeAtMs, signal);
    }
  }

  /** Takes the next step, and returns the latest time for the one after it. */
  async #step(): Promise<number | undefined> {
    const rotation = this.#rotation;
    const nowMs = this.#deps.clock.monotonicMs();
    if (rotation === undefined) return undefined;
    if (nowMs < this.#retryAtMs) return this.#retryAtMs;
    const step = decideRotation({
      unconverged: this.#unconverged,
      rotatable: this.#rotatable,
      nowMs,
      nextBatchAtMs: this.#nextBatchAtMs,
    });
    if (step.kind === 'wait') return step.wakeAtMs;
    try {
      if (step.kind === 'finish') {
        // If it is not finished, the store may have a new node or another rotation.
        return (await this.#finish(rotation)) ? undefined : nowMs + BATCH_PAUSE_MS;
      }
      this.#nextBatchAtMs = nowMs + BATCH_PAUSE_MS;
      await this.#rotate(rotation, step.nodeIds);
      // The write causes events, which trigger the next step.
      return undefined;
    } catch (error) {
      this.#deps.log.warn({ error: errorText(error) }, 'a step of the root rotation failed, will retry');
      this.#retryAtMs = nowMs + BATCH_PAUSE_MS;
      return this.#retryAtMs;
    }
  }

  async #rotate({ rootCa, issuer }: Rotation, nodeIds: readonly string[]): Promise<void> {
    await this.#deps.store.update((tx) => {
      if (!sameRotation(tx.get('cluster', this.#clusterId)?.rootCa, rootCa)) return;
      for (const id of nodeIds) {
        const node = tx.get('node', id);
        const { certificate } = node ?? {};
        if (node === undefined || certificate === undefined || !canRotate(node) || hasIssuer(node, issuer)) continue;
        const status = create(IssuanceStatusSchema, { state: IssuanceStatus_State.ROTATE });
        tx.update('node', { ...node, certificate: { ...certificate, status } });
      }
    });
  }

  /** Replaces the old root by the new one, and creates new join tokens. False if some nodes are not ready. */
  async #finish({ rootCa: seen, issuer }: Rotation): Promise<boolean> {
    const { caCert: bundle = EMPTY, caKey = EMPTY } = seen.rootRotation ?? {};
    const digest = await sha256Hex(this.#deps.crypto, bundle);
    const isFinished = await this.#deps.store.update((tx) => {
      const cluster = tx.get('cluster', this.#clusterId);
      if (cluster === undefined || !sameRotation(cluster.rootCa, seen)) return false;
      if (!tx.find('node', by.all()).every((node) => hasIssuer(node, issuer))) return false;
      const fresh = createRootCaMessage({ bundle, digest }, new TextDecoder().decode(caKey), {
        random: this.#deps.random,
        fips: cluster.fips,
      });
      const { lastForcedRotation } = cluster.rootCa ?? seen;
      tx.update('cluster', { ...cluster, rootCa: { ...fresh, lastForcedRotation } });
      return true;
    });
    if (isFinished) this.#deps.log.info({ 'cluster.id': this.#clusterId }, 'completed root rotation');
    return isFinished;
  }
}

function sameRotation(one: RootCA | undefined, other: RootCA): boolean {
  const a = one?.rootRotation;
  const b = other.rootRotation;
  return a !== undefined && b !== undefined && sameBytes(a.caCert, b.caCert) && sameBytes(a.caKey, b.caKey);
}

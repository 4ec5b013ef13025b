import { canceled, errorText, isSwarmError, sleep, backOffMs, type Clock, type Logger } from '../../base/index.js';
import { tlsProblemOf } from '../../ca/index.js';
import { NODE_REMOVED } from '../../manager/index.js';
import type { NodeOptions, NodeView, SwarmNode } from '../../node/index.js';
import { TEXTS } from './texts.js';

/** Wait between two restarts. */
const RESTART_BACK_OFF = { factorMs: 200, maxMs: 30_000 };

/** State of this engine in the swarm, as `docker info` prints it. */
export type LocalNodeState = 'inactive' | 'pending' | 'active' | 'locked' | 'error';

type RunnerState =
  | { readonly kind: 'starting'; readonly node: SwarmNode }
  | { readonly kind: 'ready'; readonly node: SwarmNode }
  | { readonly kind: 'waiting'; readonly error: unknown }
  | { readonly kind: 'failed'; readonly error: unknown }
  | { readonly kind: 'stopped' };

export interface NodeRunnerDeps {
  readonly createNode: (options: NodeOptions) => SwarmNode;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called after every change of the runner's or the node's state. */
  readonly onChange: () => void;
  /** Called with each error that ends the node. */
  readonly onError?: (error: unknown) => void;
}

/**
 * Keeps one node running. If the node ends after it was ready, the runner restarts it with exponential back-off. It
 * retries a failed first start only if the node was in its swarm before: the host's address or clock may not be set
 * yet.
 */
export class NodeRunner {
  readonly #deps: NodeRunnerDeps;
  readonly #isResumed: boolean;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;
  #options: NodeOptions;
  #state: RunnerState = { kind: 'stopped' };
  #lastView: NodeView | undefined;
  #setback: string | undefined;
  /** Resolves when the node is ready for the first time. Rejects if the first start fails. */
  readonly ready: Promise<void>;

  constructor(options: NodeOptions, deps: NodeRunnerDeps, { isResumed = false } = {}) {
    this.#options = options;
    this.#deps = deps;
    this.#isResumed = isResumed;
    const first = Promise.withResolvers<void>();
    this.ready = first.promise;
    this.ready.catch(() => undefined);
    this.#running = this.#run(first);
  }

  /** Options for the next start. */
  get options(): NodeOptions {
    return this.#options;
  }

  /** The state that users see, with the text of the last error. */
  status(): { readonly state: LocalNodeState; readonly error: string } {
    const refusal = this.node()?.view().refusal;
    if (refusal !== undefined) return { state: 'error', error: refusal };
    switch (this.#state.kind) {
      case 'starting':
        return { state: 'pending', error: '' };
      case 'ready':
        return { state: 'active', error: '' };
      case 'waiting':
      case 'failed':
        return failureStatus(this.#state.error);
      case 'stopped':
        return { state: 'inactive', error: '' };
    }
  }

  /** Why the node ended, until a restart has made it ready. Undefined if restarts cannot help. */
  get setback(): string | undefined {
    return this.#setback;
  }

  /** The running node, if there is one. */
  node(): SwarmNode | undefined {
    return this.#state.kind === 'starting' || this.#state.kind === 'ready' ? this.#state.node : undefined;
  }

  /** The node's view. During a restart: the last known view. */
  view(): NodeView | undefined {
    return this.node()?.view() ?? this.#lastView;
  }

  /** Stops the node and all restarts. Resolves when the node has ended. */
  async stop(): Promise<void> {
    this.#stop.abort(canceled('the node'));
    await this.#running;
    this.#become({ kind: 'stopped' });
  }

  async #run(first: PromiseWithResolvers<void>): Promise<void> {
    const { signal } = this.#stop;
    let restarts = 0;
    let wasReady = false;
    while (!signal.aborted) {
      const outcome = await this.#runOnce(() => {
        wasReady = true;
        first.resolve();
      });
      if (signal.aborted) break;
      if (!wasReady) first.reject(outcome);
      // A locked node needs its key, and a node that was removed from its swarm cannot return: a restart helps neither.
      const isLocked = tlsProblemOf(outcome) === 'locked';
      if (isRemoved(outcome) || (!wasReady && (!this.#isResumed || isLocked))) {
        this.#become({ kind: 'failed', error: outcome });
        return;
      }
      this.#become({ kind: 'waiting', error: outcome });
      const delayMs = backOffMs(++restarts, RESTART_BACK_OFF);
      this.#deps.log.warn({ err: outcome, 'restart.delay_ms': delayMs }, 'node ended and will be restarted');
      await sleep(this.#deps.clock, delayMs, signal).catch(() => undefined);
    }
    first.reject(signal.reason);
  }

  #become(state: RunnerState): void {
    this.#state = state;
    if (state.kind !== 'starting') {
      const mayPass = state.kind === 'waiting' && !['locked', 'expired'].includes(tlsProblemOf(state.error) ?? '');
      this.#setback = mayPass ? errorText(state.error) : undefined;
    }
    this.#deps.onChange();
  }

  /** Runs a node until it ends, and returns the reason. */
  async #runOnce(onReady: () => void): Promise<unknown> {
    let node: SwarmNode;
    try {
      node = this.#deps.createNode(this.#options);
    } catch (error) {
      return error;
    }
    this.#become({ kind: 'starting', node });
    using _changes = node.subscribe(this.#deps.onChange);
    let ended = false;
    node.ready.then(
      () => {
        if (ended) return;
        this.#become({ kind: 'ready', node });
        // Do not dial the old manager again after a restart: it may be long gone.
        const { joinAddr: _joinAddr, joinToken: _joinToken, forceNewCluster: _force, ...rest } = this.#options;
        this.#options = rest;
        onReady();
      },
      // The same error ends run(), which is handled below.
      () => undefined,
    );
    try {
      await node.run(this.#stop.signal);
      return new Error('the node ended by itself');
    } catch (error) {
      if (!this.#stop.signal.aborted) this.#deps.onError?.(error);
      return error;
    } finally {
      ended = true;
      this.#lastView = node.view();
      this.#keepUnlockKey(node.unlockKey());
    }
  }

  /** Managers may have been locked, or their key rotated, since this node started. */
  #keepUnlockKey(unlockKey: Uint8Array | undefined): void {
    const { unlockKey: _former, ...rest } = this.#options;
    this.#options = unlockKey === undefined ? rest : { ...rest, unlockKey };
  }
}

function isRemoved(error: unknown): boolean {
  return isSwarmError(error) && error.details['kind'] === NODE_REMOVED;
}

function failureStatus(error: unknown): { readonly state: LocalNodeState; readonly error: string } {
  switch (tlsProblemOf(error)) {
    case 'locked':
      return { state: 'locked', error: TEXTS.locked };
    case 'expired':
      return { state: 'error', error: TEXTS.certificatesExpired };
    default:
      return { state: 'error', error: errorText(error) };
  }
}

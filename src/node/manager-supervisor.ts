import { NodeRole, type Node } from '../api/index.js';
import {
  canceled,
  errorText,
  isSwarmError,
  LinkedController,
  runTogether,
  WakeUp,
  type Clock,
  type Component,
  type Logger,
} from '../base/index.js';
import type { SecurityConfig } from '../ca/index.js';
import { nodeRemoved, NOT_JOINED, REMOVED, type Manager } from '../manager/index.js';
import type { PeerRole } from '../rpc/index.js';

/** How long a removed manager waits for its change of role. Source: SwarmKit. */
const ROLE_CHANGE_TIMEOUT_MS = 16_000;

/** Wait before a manager retries to join its group. */
const JOIN_PAUSE_MS = 2_000;

export interface SupervisorDeps {
  readonly security: SecurityConfig;
  readonly renewer: { renewNow(): void };
  /** Begins a new session with a manager, which sends this node's object again. */
  readonly startNewSession: () => void;
  /** Whether this node was part of the cluster before this start. */
  readonly isKnown: boolean;
  readonly clock: Clock;
  readonly log: Logger;
  readonly createManager: () => Promise<Manager>;
  /** Called with the manager when it starts, and with undefined when it has ended. */
  readonly onManager: (manager: Manager | undefined) => void;
  /** Called with the reason after each failed join, and with undefined when the node has joined or is a worker. */
  readonly onJoinFailure?: (text: string | undefined) => void;
  /** Waits until an operator has fixed what ended the manager. Rejects if the node must end instead. */
  readonly awaitRecovery: (error: unknown, signal: AbortSignal) => Promise<void>;
  /** Erases this node's membership in the Raft group. */
  readonly forgetMembership: () => Promise<void>;
}

/** Runs a manager while the node's certificate has the manager role. */
export class ManagerSupervisor implements Component {
  readonly #deps: SupervisorDeps;
  readonly #ready = Promise.withResolvers<void>();
  readonly #roleChanged = new WakeUp();
  #isReady = false;
  /** Whether, since the last removal, a manager has reported that this node should be a manager. */
  #isWanted = false;
  #isNodeRemoved = false;

  constructor(deps: SupervisorDeps) {
    this.#deps = deps;
    this.#ready.promise.catch(() => undefined);
  }

  /** Resolves when the manager answers, or at once if there is none. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Runs until the signal aborts. Rejects if a manager failed. */
  async run(signal: AbortSignal): Promise<void> {
    using _subscription = this.#deps.security.subscribe(() => this.#roleChanged.notify());
    try {
      for (;;) {
        if (this.#role !== 'swarm-manager') {
          // After a crash during a demotion, the log is still there, with all secrets of the cluster.
          await this.#deps.forgetMembership();
          this.#becomeReady();
        }
        await this.#wait(() => this.#role === 'swarm-manager', undefined, signal);
        const ending = await this.#runManager(signal);
        if (signal.aborted) return;
        if (ending === 'not joined') await this.#wait(() => this.#role === 'swarm-worker', JOIN_PAUSE_MS, signal);
        else await this.#deps.forgetMembership();
        if (ending === 'removed') await this.#awaitDemotion(signal);
      }
    } catch (error) {
      this.#ready.reject(error);
      if (!signal.aborted) throw error;
    } finally {
      this.#ready.reject(canceled('the node'));
    }
  }

  /** Checks this node's object, as sent by a manager. */
  observe(node: Node): void {
    this.#isWanted = node.role === NodeRole.MANAGER && node.spec?.desiredRole === NodeRole.MANAGER;
    this.#roleChanged.notify();
  }

  /**
   * Called when a manager reports that this node was removed from the swarm. If the local manager runs, the Raft group
   * informs it. Otherwise (it was removed from the group before, or never joined), this call ends the supervisor.
   */
  nodeRemoved(): void {
    this.#isNodeRemoved = true;
    this.#roleChanged.notify();
  }

  #becomeReady(): void {
    this.#isReady = true;
    this.#ready.resolve();
    this.#deps.onJoinFailure?.(undefined);
  }

  get #role(): PeerRole {
    return this.#deps.security.peer.role;
  }

  async #runManager(signal: AbortSignal): Promise<'demoted' | 'removed' | 'not joined'> {
    const manager = await this.#deps.createManager();
    signal.throwIfAborted();
    if (this.#role !== 'swarm-manager') return 'demoted';
    using life = new LinkedController(signal);
    using _subscription = this.#deps.security.subscribe(() => {
      if (this.#role !== 'swarm-manager') life.abort(canceled('the manager: this node is a worker now'));
    });
    manager.ready.then(
      () => {
        this.#becomeReady();
        this.#deps.onManager(manager);
      },
      () => undefined,
    );
    this.#deps.onManager(manager);
    try {
      await manager.run(life.signal);
      if (!signal.aborted) this.#deps.log.info({}, 'this node was demoted: its manager has stopped');
      return 'demoted';
    } catch (error) {
      const kind = isSwarmError(error) ? error.details['kind'] : undefined;
      // The error must reach the user if this is a new node. Otherwise the agent continues while the manager retries.
      if (kind === NOT_JOINED && (this.#isReady || this.#deps.isKnown)) {
        this.#deps.log.warn({ error: errorText(error) }, 'cannot join the other managers, will retry');
        // The cause is the leader's answer.
        this.#deps.onJoinFailure?.(errorText((error as Error).cause ?? error));
        return 'not joined';
      }
      if (kind !== REMOVED) return await this.#awaitRecovery(error, life.signal);
      this.#deps.log.info({}, 'this manager was removed from the Raft group');
      this.#isWanted = false;
      return 'removed';
    } finally {
      this.#deps.onManager(undefined);
    }
  }

  /** @param signal also aborts at a demotion. */
  async #awaitRecovery(failure: unknown, signal: AbortSignal): Promise<'not joined'> {
    this.#deps.onManager(undefined);
    try {
      await runTogether(signal, [
        (inner) => this.#deps.awaitRecovery(failure, inner),
        async (inner) => {
          while (!this.#isNodeRemoved) await this.#roleChanged.wait(inner);
        },
      ]);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    return 'not joined';
  }

  /**
   * Waits for the change of role after the removal. If the node should be a manager, or still is one after a new
   * certificate, it was promoted again. Then it joins with a new member id.
   */
  async #awaitDemotion(signal: AbortSignal): Promise<void> {
    // What managers said before the removal can be outdated.
    this.#deps.startNewSession();
    const isSettled = (): boolean => this.#role === 'swarm-worker' || this.#isWanted;
    if (await this.#wait(isSettled, ROLE_CHANGE_TIMEOUT_MS, signal)) return;
    this.#deps.log.warn(
      {},
      'removed from the Raft group, but the certificate still has the role of a manager: asking for a new one',
    );
    this.#deps.renewer.renewNow();
    if (await this.#wait(isSettled, ROLE_CHANGE_TIMEOUT_MS, signal)) return;
    this.#deps.log.warn({}, 'the certificate still has the role of a manager: joining the Raft group again');
  }

  /** Waits for a condition. False if the timeout came first. */
  async #wait(condition: () => boolean, timeoutMs: number | undefined, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#deps;
    const untilMs = timeoutMs === undefined ? undefined : clock.monotonicMs() + timeoutMs;
    while (!condition()) {
      if (this.#isNodeRemoved && this.#role === 'swarm-manager') throw nodeRemoved();
      if (untilMs !== undefined && clock.monotonicMs() >= untilMs) return false;
      await this.#roleChanged.waitUntil(clock, untilMs, signal);
    }
    return true;
  }
}

import { errorText, type Clock, type Logger, NEVER } from '../../base/index.js';
import type { Message, RaftId } from '../../raft/index.js';

/** How long the result of a health check is valid. */
const CHECK_VALID_MS = 1_000;

/** The latest health check of a member. */
interface Check {
  readonly sinceMs: number;
  readonly outcome: Promise<boolean>;
  /** The newest request of each type, while it waits for the outcome. */
  readonly waiting: Map<Message['type'], () => void>;
  /** Undefined until the outcome is known. */
  isHealthy?: boolean;
}

/**
 * Passes on vote requests only from members that can be reached. A member that can send but not receive would depose
 * one leader after another. Source: SwarmKit. Here, only the vote request waits for the check.
 */
export class VoteGate {
  readonly #checkHealth: (id: RaftId, signal: AbortSignal) => Promise<void>;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** One for each member that has requested votes, so there are never more than members. */
  readonly #checks = new Map<RaftId, Check>();

  constructor(deps: {
    readonly checkHealth: (id: RaftId, signal: AbortSignal) => Promise<void>;
    readonly clock: Clock;
    readonly log: Logger;
  }) {
    this.#checkHealth = deps.checkHealth;
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  /** Calls `deliver` if the sender of the request is healthy; at once if that is already known. */
  pass({ from, type }: Pick<Message, 'from' | 'type'>, deliver: () => void): void {
    const check = this.#checkOf(from);
    if (check.isHealthy === undefined) check.waiting.set(type, deliver);
    else if (check.isHealthy) deliver();
  }

  #checkOf(id: RaftId): Check {
    const known = this.#checks.get(id);
    const nowMs = this.#clock.monotonicMs();
    const isValid = known !== undefined && (known.isHealthy === undefined || nowMs - known.sinceMs < CHECK_VALID_MS);
    if (isValid) return known;
    const check: Check = { sinceMs: nowMs, outcome: this.#ask(id), waiting: new Map() };
    this.#checks.set(id, check);
    void check.outcome.then((isHealthy) => {
      check.isHealthy = isHealthy;
      if (isHealthy) for (const deliver of check.waiting.values()) deliver();
      check.waiting.clear();
    });
    return check;
  }

  async #ask(id: RaftId): Promise<boolean> {
    try {
      // Health checks have a timeout of their own.
      await this.#checkHealth(id, NEVER);
      return true;
    } catch (error) {
      this.#log.debug({ 'peer.id': String(id), error: errorText(error) }, 'a candidate failed its health check');
      return false;
    }
  }
}

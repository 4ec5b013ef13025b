import { within } from '../../../base/index.js';
import type { Tries } from './notifier.js';
import { ResourceKeeper, type KeeperDeps } from './ledger-keeper.js';
import { afterDelivery, afterFailure } from './ledger.js';
import { post, type PostDeps } from './post.js';
import type { StoredTarget } from './records.js';
import { HEARTBEAT_MS_MIN } from './target.js';

const QUORUM_TIMEOUT_MS = 5_000;

/** Requests a target's URL periodically, so that its receiver can raise an alarm when the requests stop. */
export class Heartbeat {
  lastSentMs: number | undefined;
  readonly #keeper: ResourceKeeper;
  #dueMs = -Infinity;

  constructor(
    private readonly target: StoredTarget,
    private readonly tries: Tries,
    private readonly deps: PostDeps & KeeperDeps,
  ) {
    this.#keeper = new ResourceKeeper(target, deps);
  }

  async beatIfDue(signal: AbortSignal): Promise<void> {
    const dueMs = this.#dueMs;
    const nowMs = this.deps.clock.monotonicMs();
    const periodMs = this.target.heartbeatMs;
    if (nowMs < dueMs) return;
    this.#dueMs = Infinity;
    let nextMs = nowMs + HEARTBEAT_MS_MIN;
    try {
      const isSent = (await this.#hasQuorum(signal)) && (await this.beat(signal)) === '';
      // Count from the due time, so that small delays do not add up.
      if (isSent) nextMs = (nowMs - dueMs < HEARTBEAT_MS_MIN ? dueMs : nowMs) + periodMs;
    } finally {
      this.#dueMs = nextMs;
    }
  }

  /** Sends one heartbeat. Resolves with the error, or an empty string. The ledger is written only when that changes. */
  async beat(signal: AbortSignal): Promise<string> {
    const error = await post(this.target, [], this.deps, signal);
    const { ledger } = this.#keeper;
    const nowMs = this.deps.clock.nowMs();
    this.tries[error === '' ? 'delivered' : 'failed']++;
    if (error === '') this.lastSentMs = nowMs;
    if (error !== ledger.lastError)
      this.#keeper.ledger = error === '' ? afterDelivery(ledger, [], nowMs) : afterFailure(ledger, error, nowMs);
    await this.#keeper.save(signal);
    return error;
  }

  /** The leader answers a read after a quorum has confirmed it. */
  #hasQuorum(signal: AbortSignal): Promise<boolean> {
    const { clock, control } = this.deps;
    return within(clock, QUORUM_TIMEOUT_MS, signal, (limited) => control().listClusters({}, { signal: limited })).then(
      () => true,
      () => false,
    );
  }
}

// The holder's side of a lease. src/features/coordination/README.md explains the managers' side.
import { stockLeaderRefusal } from '../../api/index.js';
import { backOffMs, Code, errorText, isSwarmError, LinkedController, NEVER, newId, within } from '../../base/index.js';
import type { Timer } from '../../base/index.js';
import { ClientError } from '../types.js';
import type { Leader } from './calls.js';
import { isUnanswered, type Fence, type Manager } from './manager.js';
import { objectCalls } from './object-calls.js';

/** An election takes up to 2 s. So a holder outlasts one, and one that dies with the leader is replaced within 5 s. */
const TTL_MS = 3_000;
const RENEWALS_PER_TTL = 6;
/** The part of the time on which a holder relies, because its clock may run slower than the leader's. */
const TRUSTED_PART = 0.95;

/** The leader answers a waiting call after 2 s. */
const CALL_MS = 5_000;
/** If the release takes longer, the lease is left to expire. */
const RELEASE_MS = 1_000;
const BACK_OFF = { factorMs: 50, maxMs: 500 };

interface Claim {
  readonly name: string;
  readonly holder: string;
  readonly ttlMs: number;
}

interface Grant {
  readonly leaseId: string;
  readonly token: bigint;
  /** When it was asked for. */
  readonly sentMs: number;
}

/** Takes a lease, as often as it is lost, until a function has ended under it. */
export class Campaign {
  readonly #manager: Manager;
  readonly #name: string;
  readonly #ttlMs: number;
  /** The claim that the managers may have granted. */
  #open: Claim | undefined;

  constructor(manager: Manager, name: string, ttlMs = TTL_MS) {
    this.#manager = manager;
    this.#name = name;
    this.#ttlMs = ttlMs;
  }

  /** @param work gets a manager whose signal aborts with the lease, and whose writes are refused after it. */
  async run<T>(work: (holder: Manager, token: number) => Promise<T> | T): Promise<T> {
    const manager = this.#manager;
    try {
      for (;;) {
        const claim = { name: this.#name, holder: newId(manager.link.random), ttlMs: this.#ttlMs };
        const grant = await this.#take(claim);
        using lease = new HeldLease(manager, claim, grant);
        const holder = manager.with({ signal: lease.signal, fence: lease });
        try {
          holder.throwIfEnded();
          const result = await work(holder, Number(grant.token));
          holder.throwIfEnded();
          return result;
        } catch (error) {
          lease.check();
          if (manager.signal.aborted || !lease.signal.aborted) throw error;
        }
        manager.link.note(`the lease ${claim.name} was lost: waiting for it again`);
      }
    } finally {
      const release = (signal: AbortSignal) => manager.with({ signal }).ask(() => this.#release(signal));
      if (this.#open !== undefined) await within(manager.clock, RELEASE_MS, NEVER, release).catch(() => undefined);
    }
  }

  /** Waits for as long as it takes, also for a leader. */
  async #take(claim: Claim): Promise<Grant> {
    const manager = this.#manager;
    for (let failures = 0; ; ) {
      await manager.pause(backOffMs(failures, BACK_OFF));
      try {
        const grant = await this.#tryToTake(claim);
        if (grant !== undefined) return grant;
        failures = 0;
      } catch (error) {
        manager.signal.throwIfAborted();
        if (isSwarmError(error, Code.UNIMPLEMENTED)) throw stockLeaderRefusal('grant a lease', 'upgrade it');
        if (!isUnanswered(error)) throw error;
        if (failures++ === 0) manager.link.note(`the lease ${claim.name} waits for a leader: ${errorText(error)}`);
      }
    }
  }

  /** Undefined when it is worth another try. */
  async #tryToTake(claim: Claim): Promise<Grant | undefined> {
    const { link, clock, signal } = this.#manager;
    const call = { signal, timeoutMs: CALL_MS };
    // A lease that this program has given up would stay in its way until it expires.
    if (this.#open !== claim) await this.#release(signal);
    this.#open = claim;
    const sentMs = clock.monotonicMs();
    const { leaseId, token } = await link.coordination.takeLease(claim, call);
    // After a late answer, the next call renews the lease.
    if (leaseId !== '') return clock.monotonicMs() - sentMs < claim.ttlMs / 2 ? { leaseId, token, sentMs } : undefined;
    this.#open = undefined;
    let isFree = false;
    while (!isFree) ({ isFree } = await link.coordination.watchLease({ name: claim.name }, call));
    return undefined;
  }

  async #release(signal: AbortSignal): Promise<void> {
    if (this.#open === undefined) return;
    await this.#manager.link.coordination.releaseLease(this.#open, { signal, timeoutMs: CALL_MS });
    this.#open = undefined;
  }
}

/** What the user's function gets. */
export function leaderOf(holder: Manager, token: number): Leader {
  return {
    token,
    client: objectCalls(holder),
    get signal() {
      holder.scope.fence?.check();
      return holder.signal;
    },
  };
}

/** Renews a lease until it is lost or disposed. It goes on after the user's signal, while the function winds down. */
class HeldLease implements Fence, Disposable {
  readonly id: string;
  readonly #manager: Manager;
  readonly #claim: Claim;
  readonly #renewing = new LinkedController();
  readonly #life: LinkedController;
  #endMs = 0;
  #expiry: Timer | undefined;
  #renewal: Timer;

  constructor(manager: Manager, claim: Claim, { leaseId, sentMs }: Grant) {
    this.id = leaseId;
    this.#manager = manager;
    this.#claim = claim;
    this.#life = new LinkedController(manager.signal, this.#renewing.signal);
    this.#extend(sentMs);
    this.#renewal = this.#planRenewal();
  }

  get signal(): AbortSignal {
    return this.#life.signal;
  }

  check(): void {
    if (this.#manager.clock.monotonicMs() >= this.#endMs) this.lose();
  }

  lose(): void {
    if (this.#renewing.signal.aborted) return;
    this.#expiry?.cancel();
    this.#renewal.cancel();
    this.#renewing.abort(new ClientError('overtaken', `this program no longer holds the lease ${this.#claim.name}`));
  }

  [Symbol.dispose](): void {
    this.lose();
    this.#life[Symbol.dispose]();
  }

  /** A renewal does not wait for the one before, which may hang at a leader that has died. */
  #planRenewal(): Timer {
    return this.#manager.clock.setTimer(this.#claim.ttlMs / RENEWALS_PER_TTL, () => {
      this.#renewal = this.#planRenewal();
      this.check();
      // The next renewal is the repetition of one that fails.
      if (!this.#renewing.signal.aborted) this.#renew().catch(() => undefined);
    });
  }

  async #renew(): Promise<void> {
    const { link, clock } = this.#manager;
    const sentMs = clock.monotonicMs();
    const call = { signal: this.#renewing.signal, timeoutMs: this.#claim.ttlMs };
    const { isHeld } = await link.coordination.checkLease({ leaseId: this.id }, call);
    if (!isHeld) this.lose();
    else if (!this.#renewing.signal.aborted) this.#extend(sentMs);
  }

  #extend(sentMs: number): void {
    const { clock } = this.#manager;
    this.#endMs = Math.max(this.#endMs, sentMs + this.#claim.ttlMs * TRUSTED_PART);
    this.#expiry?.cancel();
    this.#expiry = clock.setTimer(Math.max(0, this.#endMs - clock.monotonicMs()), () => this.lose());
  }
}

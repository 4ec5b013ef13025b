import type { Clock, WakeUp } from '../base/index.js';
import type { StoreEvent, Subscription } from './store.js';

/** Waits for events of a subscription, a time or a wake-up, whichever comes first. */
export class EventFeed {
  #receiving: Promise<void> | undefined;
  #arrived: readonly StoreEvent[] = [];
  #failure: { readonly error: unknown } | undefined;

  constructor(
    private readonly subscription: Subscription,
    private readonly clock: Clock,
    private readonly wakeUp: WakeUp,
  ) {}

  /** All events received; empty if `wakeAtMs` or the wake-up came first. Rejects when the subscription does. */
  async next(wakeAtMs: number | undefined, signal: AbortSignal): Promise<readonly StoreEvent[]> {
    if (this.#arrived.length === 0) {
      this.#receiving ??= this.#receive(signal);
      await this.wakeUp.waitUntil(this.clock, wakeAtMs, signal);
    }
    if (this.#failure !== undefined) throw this.#failure.error;
    const events = [...this.#arrived, ...this.subscription.take()];
    this.#arrived = [];
    return events;
  }

  /** Resolves when no receive is in progress. Abort the signal first. */
  async ended(): Promise<void> {
    await this.#receiving;
  }

  async #receive(signal: AbortSignal): Promise<void> {
    try {
      this.#arrived = await this.subscription.next(signal);
    } catch (error) {
      this.#failure = { error };
    }
    this.#receiving = undefined;
    this.wakeUp.notify();
  }
}

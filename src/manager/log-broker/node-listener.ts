import { LinkedController, WakeUp, type SwarmError } from '../../base/index.js';
import type { SubscriptionMessage } from '../../api/index.js';
import type { LogSubscription } from './subscription.js';

/**
 * A connected node, with the subscriptions that it knows. Only the difference to the current ones is sent, so a slow
 * node costs no memory.
 */
export class NodeListener implements Disposable {
  readonly #wakeUp = new WakeUp();
  readonly #controller: LinkedController;
  readonly #known = new Set<LogSubscription>();
  /** Subscriptions to compare. A thousand readers that come at once would make it too slow to compare all each time. */
  readonly #changed = new Set<LogSubscription>();

  constructor(
    readonly nodeId: string,
    callSignal: AbortSignal,
  ) {
    this.#controller = new LinkedController(callSignal);
  }

  /** Call this when a subscription has begun, ended or got more nodes. */
  notify(subscription: LogSubscription): void {
    if (subscription.closed && !this.#known.has(subscription)) this.#changed.delete(subscription);
    else this.#changed.add(subscription);
    this.#wakeUp.notify();
  }

  end(reason: SwarmError): void {
    this.#controller.abort(reason);
  }

  /** Messages about new and ended subscriptions, beginning with those that are `active` now. */
  async *messages(active: Iterable<LogSubscription>): AsyncGenerator<SubscriptionMessage, void, undefined> {
    const { signal } = this.#controller;
    for (const subscription of active) this.#changed.add(subscription);
    while (true) {
      for (const subscription of this.#changed) {
        this.#changed.delete(subscription);
        const isOver = subscription.closed;
        if (isOver ? !this.#known.delete(subscription) : !this.#isNew(subscription)) continue;
        if (!isOver) this.#known.add(subscription);
        yield subscription.message(isOver);
        signal.throwIfAborted();
      }
      await this.#wakeUp.wait(signal);
    }
  }

  #isNew(subscription: LogSubscription): boolean {
    return !this.#known.has(subscription) && subscription.awaits(this.nodeId);
  }

  [Symbol.dispose](): void {
    this.#controller[Symbol.dispose]();
  }
}

import { MINUTE_MS } from '../../../base/index.js';
import type { EventHub } from './event-hub.js';

/** An answer expires even without an event, because the engine drops events for a slow reader. */
const AGE_MS_MAX = 5 * MINUTE_MS;

/**
 * An answer of the engine, kept until an event or a gap in the events says that it may have changed. It lags behind the
 * engine as events do, so it suits periodic reports, but no decision to start or remove something.
 */
export class EventCache<T> {
  #kept: { readonly value: T; readonly askedMs: number } | undefined;
  #changes = 0;
  #isListening = false;

  /** @param key the key under which the hub reports the events that outdate the answer. */
  constructor(
    private readonly hub: Pick<EventHub, 'listen' | 'clock'>,
    private readonly key: string,
  ) {}

  async get(ask: () => Promise<T>): Promise<T> {
    if (!this.#isListening) this.hub.listen(this.key, { notify: () => this.clear() });
    this.#isListening = true;
    const askedMs = this.hub.clock.monotonicMs();
    if (this.#kept !== undefined && askedMs - this.#kept.askedMs < AGE_MS_MAX) return this.#kept.value;
    const changesBefore = this.#changes;
    const value = await ask();
    if (this.#changes === changesBefore) this.#kept = { value, askedMs };
    return value;
  }

  clear(): void {
    this.#changes++;
    this.#kept = undefined;
  }
}

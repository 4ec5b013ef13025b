import type { Preview } from '../../../api/index.js';
import type { Clock } from '../../../base/index.js';

/** How often the time that is left is stored. A change of leader loses at most this much of the count. */
const STORE_PERIOD_MS = 5 * 60_000;

/** With this little time left, the wall clock alone decides, so that a change of leader does not delay the expiry. */
const TOLERANCE_MS = 2 * STORE_PERIOD_MS;

/**
 * Counts the lifetimes of previews down on the leader's monotonic clock. So a wall clock that jumps, or that is wrong
 * on the next leader, cannot end one early.
 */
export class Countdown {
  /** By stack. A renewal changes `expiresMs`. */
  readonly #counts = new Map<string, { readonly expiresMs: number; readonly endMonotonicMs: number }>();

  constructor(private readonly clock: Clock) {}

  isOver(preview: Preview): boolean {
    return this.#leftMs(preview) <= TOLERANCE_MS && this.clock.nowMs() >= preview.expiresMs;
  }

  /** The record with the time that is left, if it is due to be stored. */
  toStore(preview: Preview): Preview | undefined {
    const leftMs = this.#leftMs(preview);
    if ((preview.leftMs ?? leftMs) <= TOLERANCE_MS) return undefined;
    return (preview.leftMs ?? Infinity) - leftMs >= STORE_PERIOD_MS ? { ...preview, leftMs } : undefined;
  }

  /** Forgets all other previews. */
  keepOnly(previews: readonly Preview[]): void {
    const stacks = new Set(previews.map(({ stack }) => stack));
    for (const stack of this.#counts.keys()) if (!stacks.has(stack)) this.#counts.delete(stack);
  }

  #leftMs({ stack, expiresMs, leftMs }: Preview): number {
    const { clock } = this;
    let count = this.#counts.get(stack);
    if (count?.expiresMs !== expiresMs) {
      // Without a stored count, this leader has just computed the end, so even a wrong clock gives the right lifetime.
      count = { expiresMs, endMonotonicMs: clock.monotonicMs() + (leftMs ?? expiresMs - clock.nowMs()) };
      this.#counts.set(stack, count);
    }
    return count.endMonotonicMs - clock.monotonicMs();
  }
}

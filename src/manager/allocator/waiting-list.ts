import { SetMap } from '../../base/index.js';
import type { WaitingCause } from './outcome.js';

const NOBODY: ReadonlySet<string> = new Set();

/** Ids of waiting objects, by what they wait for. */
export class WaitingList {
  readonly #causes = new Map<string, WaitingCause>();
  readonly #ids = new SetMap<WaitingCause, string>();

  has(id: string): boolean {
    return this.#causes.has(id);
  }

  causes(): readonly WaitingCause[] {
    return [...this.#ids.keys()];
  }

  /** Queues the object at the end of the list for this cause, and removes it from its previous one. */
  add(id: string, cause: WaitingCause): void {
    this.delete(id);
    this.#causes.set(id, cause);
    this.#ids.add(cause, id);
  }

  /** Returns whether the object was waiting. */
  delete(id: string): boolean {
    const cause = this.#causes.get(id);
    if (cause === undefined) return false;
    this.#causes.delete(id);
    this.#ids.delete(cause, id);
    return true;
  }

  /**
   * Removes up to `max` objects that wait for this cause, and returns them in the order in which they came.
   * @param except objects that continue to wait
   */
  wake(cause: WaitingCause, max = Infinity, except: ReadonlySet<string> = NOBODY): readonly string[] {
    const woken: string[] = [];
    for (const id of this.#ids.get(cause)) {
      if (woken.length >= max) break;
      if (!except.has(id)) woken.push(id);
    }
    for (const id of woken) this.delete(id);
    return woken;
  }
}

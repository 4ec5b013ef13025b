import type { Clock, Supervisor } from '../../../base/index.js';
import { FAILURES_LABEL } from '../../labels/model/labels.js';

/**
 * An engine label that shows this node's failed features to all managers, under any leader. It has no errors, which may
 * quote secrets.
 */
export class FailureLabel {
  #shown = '';
  #outdatedSinceMs: number | undefined;

  constructor(private readonly deps: { readonly supervisor?: Supervisor | undefined; readonly clock: Clock }) {}

  /** @param delayMs how long a change is held back. Changing a label needs a new session, which ends all tunnels. */
  labels(delayMs: number): Readonly<Record<string, string>> {
    const { supervisor, clock } = this.deps;
    const current = [...(supervisor?.failures ?? [])].map(([name, ms]) => `${name}@${Math.floor(ms)}`).join();
    this.#outdatedSinceMs ??= clock.monotonicMs();
    if (current === this.#shown || clock.monotonicMs() - this.#outdatedSinceMs >= delayMs) {
      this.#shown = current;
      this.#outdatedSinceMs = undefined;
    }
    return this.#shown === '' ? {} : { [FAILURES_LABEL]: this.#shown };
  }
}

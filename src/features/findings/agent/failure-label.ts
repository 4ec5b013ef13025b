import type { Clock, Supervisor } from '../../../base/index.js';
import { FAILURES_LABEL } from '../../labels/model/labels.js';

/** Tells all managers of this node's failures, under any leader. The errors may quote secrets, so only the log has them. */
export class FailureLabel {
  #shown = '';
  #outdatedSinceMs: number | undefined;

  constructor(private readonly deps: { readonly supervisor?: Supervisor | undefined; readonly clock: Clock }) {}

  /** @param delayMs how long a change may wait. It needs a new session, which ends all tunnels. */
  labels(delayMs: number): Readonly<Record<string, string>> {
    const { supervisor, clock } = this.deps;
    const current = [...(supervisor?.failures ?? [])].map(([name, ms]) => `${name}@${Math.floor(ms)}`).join();
    this.#outdatedSinceMs ??= clock.monotonicMs();
    if (current === this.#shown || clock.monotonicMs() - this.#outdatedSinceMs >= delayMs) {
      [this.#shown, this.#outdatedSinceMs] = [current, undefined];
    }
    return this.#shown === '' ? {} : { [FAILURES_LABEL]: this.#shown };
  }
}

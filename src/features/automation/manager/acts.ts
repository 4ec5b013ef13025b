import type { Clock, Logger, Random } from '../../../base/index.js';
import type { Store } from '../../../store/index.js';

/** What managers do automatically, as the metric names it. */
export const ACT_KINDS = [
  'cron-run',
  'cron-replace',
  'cron-clean',
  'cron-stop',
  'cron-skip',
  'new-data',
  'old-data',
  'stack-revision',
  'stack-rollback',
] as const;

export type ActKind = (typeof ACT_KINDS)[number];

export interface AutomationDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Counts and logs what this manager does automatically. */
export class Acts {
  readonly #counts = new Map<ActKind, number>(ACT_KINDS.map((kind) => [kind, 0]));

  constructor(private readonly log: Logger) {}

  /** Records an action once it is committed. */
  done(kind: ActKind, fields: Readonly<Record<string, unknown>>, times = 1): void {
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + times);
    this.log.info({ ...fields, act: kind }, 'acted by itself');
  }

  /** How often each action was performed since this process started. */
  counts(): ReadonlyMap<ActKind, number> {
    return this.#counts;
  }
}

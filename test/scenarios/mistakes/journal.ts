import type { Clock } from '../../../src/base/index.js';
import type { Note } from '../harness/seed-run.test-helper.js';

/** All that the four rules check. */
export const CHECKS = [
  'asked: a sound service runs',
  'asked: a corrected service runs',
  'asked: a job has its spec',
  'asked: a sound run succeeds',
  'asked: an outdated run gives way',
  'undo: a service failed',
  'undo: a deployment failed',
  'undo: the target was healthy',
  'undo: a good revision was healthy',
  'undo: a failed update goes back',
  'schedule: started',
  'schedule: skipped for overlap',
  'schedule: skipped for hold',
  'schedule: skipped for late',
  'verdict: OK',
  'verdict: a problem has ended',
  'verdict: on hold',
  'verdict: a service crashes',
  'verdict: a service cannot be scheduled',
  'verdict: a service rolled itself back',
  'verdict: the stack went back',
  'verdict: new data were taken back',
  'verdict: a run failed',
  'verdict: a run failed long ago',
  'verdict: a run cannot be scheduled',
  'verdict: a run hangs',
] as const;

/** Those of the user who deploys migrations. */
export const ORDER_CHECKS = [
  'order: new code follows its migration',
  'order: old code keeps its replicas',
  'order: a finding names the migration',
  'order: a fixed migration is enough',
  'order: another deployment is enough',
] as const;

export type Check = (typeof CHECKS | typeof ORDER_CHECKS)[number];

/** The time, the trace, and what the rules have judged. */
export class Journal<C extends string = Check> {
  readonly #cases: ReadonlyMap<C, Set<string>>;

  constructor(
    private readonly clock: () => Clock,
    private readonly write: Note | undefined,
    checks: readonly C[],
  ) {
    this.#cases = new Map(checks.map((check) => [check, new Set()]));
  }

  /** All times of this scenario count from its start, which is a midnight. */
  get nowMs(): number {
    return this.clock().monotonicMs();
  }

  fromDate(dateMs: number): number {
    return dateMs - (this.clock().nowMs() - this.nowMs);
  }

  note(text: string): void {
    this.write?.(`${seconds(this.nowMs)} ${text}`);
  }

  /**
   * @param subject names the case, which counts once however often it is judged.
   * @throws Error unless the check holds.
   */
  judge(check: C, subject: string, holds: boolean, otherwise: string): void {
    if (!holds) throw new Error(`[${check}] at ${seconds(this.nowMs)}, ${subject}: ${otherwise}`);
    this.#cases.get(check)?.add(subject);
  }

  counts(): ReadonlyMap<C, number> {
    return new Map([...this.#cases].map(([check, cases]) => [check, cases.size]));
  }
}

export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}

/** `own` adds the calls that only our managers answer. */
export type Protocol = 'stock' | 'own';

/** A request to the process with the simulated agents. */
export type FleetRequest =
  | {
      readonly kind: 'join';
      readonly addr: string;
      readonly token: string;
      readonly agents: number;
      readonly protocol: Protocol;
    }
  /** Answered when this many tasks with this mark are running. */
  | { readonly kind: 'untilRunning'; readonly mark: string; readonly tasks: number }
  /** Answered when all tasks have been removed. */
  | { readonly kind: 'untilGone' };

/** The answer: times of the first and last event, on the clock of {@link epochMs}. */
export interface FleetAnswer {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Milliseconds since the epoch, with a fraction. Comparable between processes on one machine. */
export function epochMs(): number {
  return performance.timeOrigin + performance.now();
}

/** The first environment variable of a task. It identifies the tasks of a run. */
export function markVariable(mark: string): string {
  return `BENCH_MARK=${mark}`;
}

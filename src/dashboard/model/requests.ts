/** The last minutes of one route. */
export interface RouteRow {
  readonly url: string;
  readonly requests: number;
  readonly clientErrors: number;
  readonly serverErrors: number;
  readonly p95: string;
  readonly problem: string;
}

/** What the proxy has counted for a stack. */
export interface StackRequests {
  readonly routes: readonly RouteRow[];
  readonly recentMinutes: number;
  /** Whether a proxy has reported its counters. */
  readonly isCounted: boolean;
  readonly note: string;
}

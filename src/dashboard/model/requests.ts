export interface RequestsMinute {
  readonly requests: number;
  readonly errors: number;
  readonly meanMs?: number;
}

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
  /** Sixty, the oldest first; null where nothing was counted. */
  readonly minutes: readonly (RequestsMinute | null)[];
  /** The start of the last one. */
  readonly endMs: number;
  readonly note: string;
}

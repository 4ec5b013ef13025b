export const PERIODS = ['hour', 'day', 'week', 'month'] as const;

export type Period = (typeof PERIODS)[number];

/** An entry of the managers' timeline. */
export interface HistoryRow {
  readonly id: string;
  readonly kind: string;
  readonly tone: 'ok' | 'note' | 'warning' | 'failed';
  readonly startMs: number;
  /** Absent while it lasts. */
  readonly endMs?: number;
  readonly count: number;
  readonly what: string;
  readonly why: string;
  readonly author: string;
  /** The page of what it is about, if that still exists. */
  readonly href?: string | undefined;
  readonly logsHref?: string | undefined;
}

export interface HistoryList {
  /** The newest first. */
  readonly rows: readonly HistoryRow[];
  readonly hasMore: boolean;
  /** Set if a filter has not searched the whole period. */
  readonly searchedSinceMs?: number;
  /** Sentences that say what is missing, and why. */
  readonly notes: readonly string[];
}

export type Amounts = Partial<
  Record<'cpus' | 'memory' | 'tasks' | 'disk' | 'diskTotal' | 'requests' | 'errors' | 'duration', number>
>;

/** Averages, of which requests and errors are per minute. */
export interface ChartStep extends Amounts {
  /** Those of the highest minute. */
  readonly peaks?: Amounts;
}

/** The charts of a node, a service or a stack. */
export interface ChartData {
  readonly startMs: number;
  readonly stepMs: number;
  readonly steps: readonly ChartStep[];
  /** What a node has. */
  readonly capacity: Amounts;
  /** Deployments, findings and outages. */
  readonly marks: readonly HistoryRow[];
  readonly notes: readonly string[];
}

/** The logs of a service, or else of a stack, at a time. */
export function pastLogsHref(
  { service = '', stack = '' }: { readonly service?: string | undefined; readonly stack?: string | undefined },
  { sinceMs, untilMs }: { readonly sinceMs: number; readonly untilMs: number | undefined },
): string {
  const query = new URLSearchParams({ ...(service ? { service } : { stack }), since: new Date(sinceMs).toISOString() });
  if (untilMs !== undefined) query.set('until', new Date(untilMs).toISOString());
  return `#/logs?${query.toString()}`;
}

import type { Connection } from '../../connection.js';
import type { Criteria } from '../model/search.js';

/** The part of a connection to a manager that reading logs needs. */
export interface LogAccess extends Pick<Connection, 'control' | 'logs' | 'call' | 'clock' | 'signal'> {
  readonly storedLogs: Pick<Connection['storedLogs'], 'searchLogs'>;
}

/** The services or tasks whose containers are read. */
export type LogSelection = { readonly serviceIds: string[] } | { readonly taskIds: string[] };

/** Whose logs are read. */
export interface LogTarget {
  readonly selector: LogSelection;
  /** What to search among the stored logs. It includes the selected services. Absent: only containers are read. */
  readonly stored?: {
    readonly stack: string;
    readonly services: string[];
    /** Is called with the services that have stored lines. It throws to refuse the query, as for an unknown name. */
    readonly check?: (found: readonly string[]) => void;
  };
}

export interface LogQuery extends LogTarget, Criteria {
  readonly follow: boolean;
  /** The number of last lines of each replica, or of each task if tasks are selected; undefined for all. */
  readonly tail: bigint | undefined;
}

/** A warning for the reader. `gap`: lines are missing. `unordered`: the logs are too large to be sorted completely. */
export type LogEvent =
  | { readonly kind: 'gap'; readonly text: string }
  | { readonly kind: 'unordered'; readonly tasksMax: number };

export function isEmpty(selector: LogSelection): boolean {
  return ('taskIds' in selector ? selector.taskIds : selector.serviceIds).length === 0;
}

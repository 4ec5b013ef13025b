import type { Connection } from '../../connection.js';
import type { Criteria } from '../model/search.js';

export interface LogAccess extends Pick<Connection, 'control' | 'logs' | 'call' | 'clock' | 'signal'> {
  readonly storedLogs: Pick<Connection['storedLogs'], 'searchLogs'>;
}

export type LogSelection = { readonly serviceIds: string[] } | { readonly taskIds: string[] };

export interface LogTarget {
  readonly selector: LogSelection;
  /** What to search among the stored logs. It includes the selected services. Absent: only containers are read. */
  readonly stored?: {
    readonly stack: string;
    readonly services: string[];
    /** Gets the services that have stored lines, and may refuse the query. */
    readonly check?: (found: readonly string[]) => void;
  };
}

export interface LogQuery extends LogTarget, Criteria {
  readonly follow: boolean;
  /** Lines of each replica, or of each task if tasks are selected; undefined for all. */
  readonly tail: bigint | undefined;
}

/** `gap`: lines of the history are missing. `unordered`: too many tasks have printed too much. */
export type LogEvent =
  | { readonly kind: 'gap'; readonly text: string }
  | { readonly kind: 'unordered'; readonly tasksMax: number };

export function isEmpty(selector: LogSelection): boolean {
  return ('taskIds' in selector ? selector.taskIds : selector.serviceIds).length === 0;
}

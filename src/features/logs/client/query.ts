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
  /**
   * What to search for among the stored logs. The caller must make it cover the services in `selector`, by their stack
   * or their names. If it is absent, only containers are read.
   */
  readonly stored?: {
    readonly stack: string;
    readonly services: string[];
    /** Called with the services that have stored lines. It may throw to refuse the query, as for an unknown name. */
    readonly check?: (found: readonly string[]) => void;
  };
}

export interface LogQuery extends LogTarget, Criteria {
  readonly follow: boolean;
  /** Whose new lines are followed, if that may be more than `selector` can name. */
  readonly followed?: { readonly serviceIds: string[]; readonly taskIds: string[]; readonly nodeIds: string[] };
  /** The number of last lines of each replica, or of each task if tasks are selected; undefined for all. */
  readonly tail: bigint | undefined;
}

/** A warning for the reader. `gap`: lines are missing. `unordered`: the logs are too large to be sorted completely. */
export type LogEvent =
  | { readonly kind: 'gap'; readonly text: string }
  | { readonly kind: 'unordered'; readonly tasksMax: number };

/** Whether the selector names no service or task. */
export function isEmpty(selector: LogSelection): boolean {
  return ('taskIds' in selector ? selector.taskIds : selector.serviceIds).length === 0;
}

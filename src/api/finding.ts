/** `critical`: the swarm or a service does not work, or is about to stop. `note`: nothing is wrong. */
export type Severity = (typeof SEVERITY_ORDER)[number];

export const SEVERITY_ORDER = ['critical', 'warning', 'note'] as const;

/** Something that an operator should know. The dashboard, `cluster doctor`, metrics and alerts share one list. */
export interface Finding {
  /** The same on every manager and for as long as the problem lasts, such as `service:shop_web`. */
  readonly id: string;
  readonly severity: Severity;
  /** What is wrong at the moment, for programs, such as `quorum-lost`. */
  readonly code: string;
  /** Name of the manager, node, service or stack that it is about; empty for the whole swarm. */
  readonly subject: string;
  readonly what: string;
  readonly why: string;
  /** What to do: a command, if one helps. */
  readonly action: string;
  readonly sinceMs: number;
  readonly nodeId?: string;
  readonly serviceId?: string;
  /** The task whose log has details. */
  readonly taskId?: string;
  readonly stack?: string;
  /**
   * Names the event that it reports, such as a failed run. Only such findings can be dismissed, and the next event
   * brings them back.
   */
  readonly event?: string;
  /** Ids of the findings that would be its cause. This and the next stay within the manager. */
  readonly follows?: readonly string[];
  /** Ids of the findings that it stands for. They are not listed, but have not ended. */
  readonly covers?: readonly string[];
}

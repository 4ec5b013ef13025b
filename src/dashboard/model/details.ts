/** Responses to requests about a single object. */

/** One setting of an object. */
export interface Fact {
  readonly name: string;
  readonly values: readonly string[];
}

export interface ServiceDetail {
  readonly facts: readonly Fact[];
}

export interface TaskDetail {
  /** Absent if the manager cannot explain tasks; `unexplained` says why. */
  readonly explanation?: Explanation;
  readonly unexplained?: string;
  readonly facts: readonly Fact[];
}

export interface Explanation {
  readonly summary: string;
  /** Further reasons, most important first. */
  readonly reasons: readonly string[];
  /** For a waiting task: whether it fits on each node, and the reason. */
  readonly nodes: readonly { readonly name: string; readonly fits: boolean; readonly reason: string }[];
}

export interface NetworkUse {
  readonly id: string;
  readonly subnets: readonly { readonly subnet: string; readonly inUse: string; readonly free: string }[];
}

export interface NetworksDetail {
  readonly networks: readonly NetworkUse[];
  /** Why there are no figures. */
  readonly missing?: string;
}

/** A change that a user requests. */
export type Action =
  | { readonly kind: 'scale'; readonly service: string; readonly replicas: number }
  | { readonly kind: 'restart'; readonly service: string }
  | { readonly kind: 'rollback'; readonly service: string }
  | { readonly kind: 'stop' | 'start'; readonly service: string }
  | { readonly kind: 'stop-stack' | 'start-stack' | 'restart-stack'; readonly stack: string }
  /** Starts a run of a cron job. */
  | { readonly kind: 'run'; readonly service: string }
  | { readonly kind: 'rollback-stack'; readonly stack: string; readonly revision: number; readonly prune?: boolean }
  | { readonly kind: 'fail-over'; readonly stack: string }
  | { readonly kind: 'test-backup'; readonly volume: string }
  | { readonly kind: 'drain'; readonly node: string }
  | { readonly kind: 'activate'; readonly node: string }
  /** Spreads the tasks of all services evenly over the nodes. */
  | { readonly kind: 'rebalance' };

/** What an action would do. Nothing has been changed yet. */
export interface Plan {
  readonly title: string;
  /** The equivalent command. */
  readonly command: string;
  readonly steps: readonly string[];
  /** Reasons against the action, or what the plan cannot predict. */
  readonly warnings: readonly string[];
  /** The losses that the user must accept one by one. `warnings` describes them. */
  readonly losses?: readonly string[];
  /** Version of the object that the plan was made for. A later change invalidates the plan. */
  readonly version: string;
}

export interface LogLine {
  readonly task: string;
  /** Such as `shop_web.1`, if a node has stored the line. */
  readonly name?: string;
  readonly node: string;
  readonly atMs: number;
  readonly isError?: boolean;
  readonly text: string;
}

export interface FoundLogs {
  readonly lines: readonly LogLine[];
  readonly hasEarlier: boolean;
  readonly gaps: readonly string[];
}

export interface Refusal {
  readonly error: string;
}

/** What a check of the paths between nodes has covered. */
export interface PathsDetail {
  readonly summary: string;
  readonly unchecked: readonly string[];
}

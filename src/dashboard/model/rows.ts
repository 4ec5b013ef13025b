/** The swarm as the server describes it to browsers: what the views need of each object, and no secrets. */

import type { Finding } from '../../api/finding.js';

/** All times are in milliseconds since the epoch, by the server's clock. */
export interface NodeRow {
  readonly id: string;
  readonly name: string;
  readonly isManager: boolean;
  readonly isLeader?: boolean;
  /** Whether it is a manager that the leader cannot reach. */
  readonly isUnreachable?: boolean;
  readonly state: 'ready' | 'down' | 'disconnected' | 'unknown';
  readonly availability: 'active' | 'pause' | 'drain';
  /** Whether its tasks are being replaced before they stop. */
  readonly isDraining?: boolean;
  readonly isStock?: boolean;
  /** When it entered this state. */
  readonly sinceMs: number;
  readonly address: string;
  readonly engine: string;
  readonly platform: string;
  /** Processors and bytes of memory that tasks may reserve. */
  readonly cpus: number;
  readonly memory: number;
  readonly labels: Readonly<Record<string, string>>;
}

export type ServiceMode = 'replicated' | 'global' | 'replicated-job' | 'global-job';

export type UpdateState = 'updating' | 'paused' | 'completed' | 'rolling-back' | 'rollback-paused' | 'rolled-back';

export interface ServiceRow {
  readonly id: string;
  readonly name: string;
  readonly image: string;
  readonly mode: ServiceMode;
  /** Number of tasks of a replicated service or job. 0 for global ones, which run a task on each suitable node. */
  readonly replicas: number;
  /** 0 if that is not known. */
  readonly changedMs: number;
  /** Whether this version asks for the same as the one before. */
  readonly isRewritten?: boolean;
  /** Version of the spec for new tasks. */
  readonly version: number;
  /** Number of the job's current run. */
  readonly iteration?: number;
  readonly update?: {
    /** Such as `waits for job shop_migrate`. */
    readonly waits?: string;
    readonly state: UpdateState;
    readonly startedMs: number;
    readonly endedMs?: number;
    readonly message: string;
  };
  readonly ports: readonly string[];
  /** Ids of its networks. */
  readonly networks: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly stack?: string;
  readonly isCron?: boolean;
  readonly isStopped?: boolean;
  /** For a run of a cron job; `of` is the job's name. */
  readonly run?: { readonly of: string; readonly startedMs: number };
  /** Whether there is an earlier spec to roll back to. */
  readonly hasPrevious?: boolean;
}

export interface TaskRow {
  readonly id: string;
  readonly service: string;
  /** 0 for tasks of global services. */
  readonly slot: number;
  readonly node: string;
  /** A number of `TaskState`. */
  readonly state: number;
  readonly desired: number;
  /** When it entered its state. */
  readonly atMs: number;
  readonly madeMs: number;
  readonly version: number;
  readonly iteration?: number;
  readonly error?: string;
  /** Why it waits, if that took so long that the leader was asked. */
  readonly why?: string;
  readonly exitCode?: number;
  /** The ports of its node on which it listens. */
  readonly ports?: readonly number[];
  /** Processors and bytes of memory that it reserves. */
  readonly cpus?: number;
  readonly memory?: number;
}

export interface NetworkRow {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
  readonly subnets: readonly string[];
  readonly isIngress?: boolean;
  readonly isInternal?: boolean;
  readonly isAttachable?: boolean;
}

/** What is wrong with the swarm, the worst first. */
export interface Health {
  /** `unknown` until a manager has answered. */
  readonly program: 'unknown' | 'swarmd' | 'stock';
  readonly findings: readonly Finding[];
}

/** The state of the server's connection to the swarm. */
export interface Connection {
  /** `reading` until the first snapshot. `lost` has the reason in `problem`. */
  readonly state: 'reading' | 'live' | 'lost';
  readonly sinceMs: number;
  readonly problem?: string;
}

export interface Rows {
  readonly node: NodeRow;
  readonly service: ServiceRow;
  readonly task: TaskRow;
  readonly network: NetworkRow;
}

export type Kind = keyof Rows;

export const KINDS: readonly Kind[] = ['node', 'service', 'task', 'network'];

/** A change of the swarm's state. The first snapshot is a change from nothing, with `isWhole`. */
export interface Changes {
  /** Number of this message in the stream. */
  readonly seq: number;
  /** When it was sent. */
  readonly atMs: number;
  /** Objects that are not listed no longer exist. */
  readonly isWhole?: boolean;
  /** More tasks, in the first answer to a browser. */
  readonly tasks?: readonly PackedTasks[];
  readonly put?: { readonly [K in Kind]?: readonly Rows[K][] };
  readonly gone?: { readonly [K in Kind]?: readonly string[] };
  readonly health?: Health;
  readonly connection?: Connection;
}

/** The user of a session, and what they may do. */
export interface Viewer {
  readonly name: string;
  readonly role: Role;
  /** For the role deploy. */
  readonly stacks?: readonly string[];
  /** The server's own version. */
  readonly version: string;
  /** Path of the control socket for the commands shown; absent if it is the default one. */
  readonly socket?: string;
}

/** `operate` is only for links, and `deploy` only for users. roles.ts has their rights. */
export const ROLES = ['view', 'operate', 'deploy', 'admin'] as const;

export type Role = (typeof ROLES)[number];

/**
 * Many tasks, for the first answer to a browser: a third of the size of their rows, and parsed in a tenth of the time.
 * Services and nodes stand there once; tasks have their places in these lists.
 */
export interface PackedTasks {
  readonly services: readonly string[];
  readonly nodes: readonly string[];
  /** The times of the tasks count back from here. */
  readonly beforeMs: number;
  readonly rows: readonly PackedTask[];
}

export type PackedTask = readonly [
  id: string,
  service: number,
  slot: number,
  node: number,
  state: number,
  desired: number,
  at: number,
  made: number,
  version: number,
  rest?: object,
];

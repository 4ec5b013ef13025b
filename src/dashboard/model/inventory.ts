/** What pages ask for while they are open. The first page needs none of it. */

export interface StackRow {
  readonly name: string;
  readonly revisions: number;
  /** The revision that equals the stack as it is now. */
  readonly present?: RevisionRow;
  readonly preview?: { readonly expiresMs: number; readonly links: readonly Link[] };
}

export interface RevisionRow {
  readonly number: number;
  readonly state: 'new' | 'good' | 'failed';
}

export interface Link {
  readonly name: string;
  readonly href: string;
}

export interface LinkFault {
  readonly name: string;
  /** Of HTTP. */
  readonly status: number;
}

export interface StackDetail {
  readonly links: readonly Link[];
  /** For a preview. */
  readonly expiresMs?: number;
  /** Newest first. */
  readonly deployments: readonly ListedDeployment[];
  /** Why there are no revisions, or no new ones. */
  readonly note?: string;
}

export interface ListedDeployment extends DeploymentRow {
  /** Such as `web: new build; db: a variable changed`. */
  readonly line: string;
  readonly changes: readonly string[];
  /** Set for the last deployment of a revision that the stack still keeps. */
  readonly kept?: RevisionRow & { readonly isPresent: boolean };
}

export interface DeploymentRow {
  readonly number: number;
  /** `updates` are single changes that came close together, as from `docker stack deploy`. */
  readonly origin: 'deploy' | 'updates' | 'rollback' | 'new data';
  readonly state: 'running' | 'succeeded' | 'failed' | 'overtaken';
  /** Texts are empty, and numbers 0, if they are unknown or do not apply. */
  readonly by: string;
  readonly commit: string;
  readonly startedMs: number;
  readonly endedMs: number;
  /** Why it ended, unless its services tell that. */
  readonly reason: string;
  /** The revision that it made, and the one that undoes it. */
  readonly revision: number;
  readonly wayBack: number;
  /** Whether going back must remove the services that it added. */
  readonly wayBackPrunes: boolean;
  /** In the order in which they start. */
  readonly services: readonly DeployedRow[];
}

/** A service in a deployment. It stays as it was when the deployment ended. */
export interface DeployedRow {
  readonly name: string;
  readonly isJob: boolean;
  readonly change: 'unchanged' | 'new' | 'changed' | 'runs again' | 'removed';
  readonly state: 'working' | 'waiting' | 'stalled' | 'done' | 'failed' | 'held back' | 'overtaken';
  readonly summary: string;
  readonly reason: string;
  /** The task whose log may explain a failure. */
  readonly task?: string;
}

export interface RunRow {
  readonly name: string;
  readonly startedMs: number;
  readonly endedMs?: number;
  readonly isByHand: boolean;
  readonly result: 'complete' | 'failed' | 'stopped' | 'waiting' | 'retrying' | 'running';
  readonly reason: string;
}

export interface SkippedRow {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  readonly text: string;
}

export interface CronJobRow {
  readonly id: string;
  readonly name: string;
  readonly schedule: string;
  readonly zone: string;
  /** `note` is a condition or, without a time, why no run will start. */
  readonly next: { readonly atMs?: number; readonly note?: string };
  /** Both newest first. */
  readonly runs: readonly RunRow[];
  readonly skipped: readonly SkippedRow[];
}

/** One version of a secret or config. */
export interface PayloadRow {
  readonly id: string;
  readonly name: string;
  /** Absent if its data cannot change. */
  readonly version?: number;
  /** For old data: the name of the current ones. */
  readonly versionOf?: string;
  readonly driver?: string;
  readonly createdMs: number;
  /** Names of those that use it. */
  readonly services: readonly string[];
  readonly volumes: readonly string[];
}

export interface DataDetail {
  readonly state: string;
  readonly isUnavailable: boolean;
  /** Of its node, which may have been removed. */
  readonly hostname: string;
  readonly size?: { readonly bytes: number; readonly atMs: number };
  /** Why there is no size, or no newer one. */
  readonly sizeNote: string;
  /** Absent if the leader cannot tell. `job` is empty without one, and `succeededMs` is 0 until a run has succeeded. */
  readonly backup?: { readonly job: string; readonly succeededMs: number; readonly hasFailed: boolean };
  /** Absent if the leader cannot tell. `StandbyStatus` explains the fields, and `atMs` is 0 without a time. */
  readonly standby?: {
    readonly stack: string;
    readonly hostname: string;
    readonly atMs: number;
    readonly note: string;
    readonly isNeeded: boolean;
  };
  /** Absent without a backup that the swarm can restore. `restoredMs` is 0 until one has been restored. */
  readonly test?: {
    readonly restoredMs: number;
    readonly hasFailed: boolean;
    readonly isOff: boolean;
    readonly isRequested: boolean;
    /** Why the last automatic test was postponed, if it was. */
    readonly postponed: string;
  };
}

export interface SnapshotRow {
  readonly id: string;
  readonly atMs: number;
  readonly kind: string;
  readonly state: string;
  readonly bytes: number;
  readonly takenBy: string;
  readonly test: 'passed' | 'failed' | '';
}

export interface VolumeRow {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
  /** Absent for a named volume, which only its nodes know. */
  readonly cluster?: { readonly state: string; readonly availability: string; readonly bytes: number };
  /** Only for a local volume that tasks stay with. */
  readonly data?: DataDetail;
  /** Names of services, ids of nodes. */
  readonly services: readonly string[];
  readonly nodes: readonly string[];
}

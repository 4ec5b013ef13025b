import type { Remedy } from '../base/remedy.js';

/** `critical`: the swarm or a service does not work, or is about to stop. `note`: nothing is wrong. */
export type Severity = (typeof SEVERITY_ORDER)[number];

export const SEVERITY_ORDER = ['critical', 'warning', 'note'] as const;

/** Released codes stay. docs/reference/findings.md describes each. A newer manager may send others. */
// biome-ignore format: related codes share a line
export type FindingCode =
  | 'service-down' | 'service-lacks-tasks' | 'service-failing' | 'service-never-healthy' | 'service-without-node' | 'job-failed' | 'job-waits'
  | 'members-share-node' | 'update-paused' | 'rollback-paused' | 'update-waits' | 'update-rolled-back' | 'order-failed' | 'order-waits'
  | 'takeover-stuck'
  | 'deployment-failed' | 'stack-cannot-go-back' | 'stack-went-back' | 'release-doubted' | 'stack-too-large' | 'traefik-name-taken'
  | 'cron-no-node' | 'cron-failed' | 'cron-skipped' | 'cron-unfinished' | 'on-hold'
  | 'data-taken-back' | 'data-late' | 'data-empty' | 'label-without-effect' | 'wrong-label'
  | 'image-unsupplied' | 'login-not-renewed' | 'user-expires' | 'users-unserved' | 'alert-undelivered' | 'more-findings'
  | 'data-elsewhere' | 'data-unpinned' | 'data-left-behind' | 'data-overlap' | 'data-missing' | 'data-made-anew'
  | 'data-outdated' | 'data-node-rejoined' | 'data-node-removed' | 'data-standby' | 'data-stranded' | 'data-two-stacks'
  | 'data-old-copy-in-use' | 'data-newer-copy' | 'data-left-folder-written'
  | 'data-second-server' | 'data-two-writers' | 'data-unsettled' | 'backup-failed' | 'backup-overdue' | 'backup-missing'
  | 'swarm-backup-failed' | 'swarm-backup-overdue' | 'repository-check-failed' | 'database-without-backup'
  | 'backup-test-failed' | 'repository-prune-failed' | 'uploads-without-backup' | 'backup-pending' | 'backup-test-overdue'
  | 'nodes-not-ready' | 'node-copied' | 'node-disk-full' | 'network-problem' | 'more-network-problems'
  | 'removed-node-active'
  | 'crashed' | 'feature-failed' | 'check-failed' | 'history-damaged' | 'history-unwritten'
  | 'no-leader' | 'quorum-lost' | 'manager-unreachable' | 'no-margin' | 'even-number' | 'too-many-managers'
  | 'manager-moved' | 'manager-needs-recovery' | 'manager-diverged' | 'manager-stuck' | 'manager-cannot-join'
  | 'one-sided' | 'hears-no-leader' | 'different-leaders' | 'behind' | 'disk-full' | 'slow-disk' | 'held-up'
  | 'single-manager' | 'stock-managers' | 'older-managers' | 'different-versions' | 'clock-difference'
  | 'certificate-expires' | 'certificate-expired' | 'certificates-not-signed' | 'locked' | 'lock-differs'
  | 'root-expires' | 'root-expired' | 'root-rotation' | 'root-rotation-waits'
  | 'stored-logs-damaged' | 'container-log-unreadable'
  | 'clear-text' | 'encryption-ignored' | 'encryption-incompatible' | 'client-ip-lost' | 'port-held'
  | 'host-elsewhere' | 'host-locked' | 'certificate-missing'
  | 'proxy-behind' | 'host-refused' | 'host-unrouted'
  | 'site-down' | 'site-errors' | 'replica-failing' | 'proxy-outdated'
  | 'path-closed' | 'path-mtu' | 'path-lossy' | 'way-closed' | 'firewall-bypassed' | 'ipv6-unfiltered';

/** The id of the one finding that says how a service is doing. */
export function serviceFindingId(name: string): string {
  return `service:${name}`;
}

/** The id of the finding that says that a node is down or not ready. */
export function nodeFindingId(nodeId: string): string {
  return `node:${nodeId}`;
}

/** Something that an operator should know. The dashboard, `cluster doctor`, metrics and alerts share one list. */
export interface Finding extends Remedy {
  /** The same on every manager and for as long as the problem lasts, such as `service:shop_web`. */
  readonly id: string;
  readonly severity: Severity;
  /** What is wrong at the moment, for programs, such as `quorum-lost`. */
  readonly code: FindingCode;
  /** Name of the manager, node, service or stack that it is about; empty for the whole swarm. */
  readonly subject: string;
  readonly what: string;
  readonly why: string;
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
  /** The id of the listed finding that is its cause, such as a lost node. The remedy of that one covers it too. */
  readonly causeId?: string;
  /** Ids of the findings that would be its cause. This and the next stay within the manager. */
  readonly follows?: readonly string[];
  /** Ids of the findings that it stands for. They are not listed, but have not ended. */
  readonly covers?: readonly string[];
}

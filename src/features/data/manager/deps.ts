import type { NodeVolume, Task } from '../../../api/index.js';
import type { Clock, FeatureLog, Random } from '../../../base/index.js';
import type { TunnelOpener } from '../../../rpc/index.js';
import type { ReadTransaction, Store, WriteTransaction } from '../../../store/index.js';
import type { BackupOf } from '../model/last-backup.js';

/** A scheduler on a copy of the cluster. */
export interface TrialScheduler {
  obstacleOn(nodeId: string, task: Task): string | undefined;
  change(task: Task): void;
  remove(taskId: string): void;
}

/** The volumes that stacks have taken over from Compose, and that count as their own. */
export interface AdoptedVolumes {
  /** The node of the project, if the stack has taken a volume like this one over. Other nodes may have one too. */
  nodeOf(tx: ReadTransaction, stack: string, volume: NodeVolume): string | undefined;
  /** Refuses to take a volume to another node while a takeover may still start Compose on its files. */
  checkMayLeave(tx: ReadTransaction, volume: string, nodeId: string): void;
  /** Drops what the takeover has stored about a volume, after the volume was deleted. */
  forget(tx: WriteTransaction, random: Random, stack: string, volume: string): void;
}

/** What the leader's parts of this feature need from the manager and from other features. */
export interface DataDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: FeatureLog;
  readonly tunnels: TunnelOpener;
  /** Why the node would refuse the task even if it had its volumes. */
  readonly obstacleOn: (nodeId: string, task: Task) => string | undefined;
  readonly lastBackups: (tx: ReadTransaction) => BackupOf;
  readonly adopted?: AdoptedVolumes;
  /** Makes a scheduler on which a drain's moves can be tried out. */
  readonly trial: (signal: AbortSignal) => Promise<TrialScheduler>;
  /** Frees the disk space that the leader's own work takes. */
  readonly beforeMove?: (signal: AbortSignal) => Promise<void>;
  /** The `X-Registry-Auth` header from the swarm's login for an image, if it has one. */
  readonly loginFor: (image: string, signal: AbortSignal) => Promise<string | undefined>;
}

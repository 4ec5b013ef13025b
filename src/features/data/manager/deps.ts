import type { NodeVolume, Task } from '../../../api/index.js';
import type { Clock, FeatureLog, Random } from '../../../base/index.js';
import type { TunnelOpener } from '../../../rpc/index.js';
import type { ReadTransaction, Store, WriteTransaction } from '../../../store/index.js';
import type { LastBackupLookup } from '../model/last-backup.js';

/** A scheduler that works on a copy of the cluster's state, so that placements can be tried without any effect. */
export interface TrialScheduler {
  obstacleOn(nodeId: string, task: Task): string | undefined;
  change(task: Task): void;
  remove(taskId: string): void;
}

/** The volumes that stacks have taken over from Compose, and that count as their own. */
export interface AdoptedVolumes {
  /**
   * The id of the Compose project's node, if the stack has taken over a volume with this name or these labels. Other
   * nodes may have an unrelated volume of the same name.
   */
  nodeOf(tx: ReadTransaction, stack: string, volume: Pick<NodeVolume, 'name' | 'labels'>): string | undefined;
  /**
   * Refuses to move a volume to another node while a takeover may still be reverted, and so start Compose on its files.
   */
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
  /** Why the scheduler would not put the task on the node even if the task's volumes were there. */
  readonly obstacleOn: (nodeId: string, task: Task, mayShare?: boolean) => string | undefined;
  /** Returns a function that looks up the last backup of a volume. */
  readonly lastBackups: (tx: ReadTransaction) => LastBackupLookup;
  readonly adopted?: AdoptedVolumes;
  /** Makes a scheduler on which a drain's moves can be tried out. */
  readonly trial: (signal: AbortSignal) => Promise<TrialScheduler>;
  /**
   * Called before each move. It aborts a running restore test, whose volumes take disk space that the move may need.
   */
  readonly beforeMove?: (signal: AbortSignal) => Promise<void>;
  /** The `X-Registry-Auth` header from the swarm's login for an image, if it has one. */
  readonly loginFor: (image: string, signal: AbortSignal) => Promise<string | undefined>;
}

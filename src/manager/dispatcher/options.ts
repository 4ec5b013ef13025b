import type { Secret, SecretDrivers, Task } from '../../api/index.js';
import type { Clock, Logger, Random } from '../../base/index.js';
import type { ReadTransaction, Store } from '../../store/index.js';
import type { ManagersSource } from './session-facts.js';

/** The values up to `orphanAfterMs` are those of SwarmKit. */
export const DISPATCHER_DEFAULTS = {
  /** Heartbeat period if the cluster's settings have none. */
  heartbeatPeriodMs: 5_000,
  /** Maximum random difference from the nominal period; at most a tenth of the period. */
  heartbeatEpsilonMs: 500,
  /** A node is down after this many periods without a heartbeat. */
  graceMultiplier: 3,
  /** Registrations closer together than this count as quick succession. */
  rateLimitPeriodMs: 8_000,
  /** Time after which the tasks of a node that is down become orphaned. */
  orphanAfterMs: 24 * 60 * 60 * 1000,
  /** Maximum number of tasks and volumes in one incremental message. */
  messageChangesMax: 1_000,
  /** An incremental message is full after this many bytes of secrets and configs. */
  messageBytesMax: 4 * 2 ** 20,
  /** Timeout for writing the last statuses when the dispatcher stops. */
  stopTimeoutMs: 2_000,
};

export interface DispatcherOptions extends Partial<typeof DISPATCHER_DEFAULTS> {
  /** Id of this manager's node; written to `applied_by` of every status. */
  readonly nodeId: string;
}

/** {@link DispatcherOptions} with every default filled in. */
export type DispatcherSettings = Required<DispatcherOptions>;

export interface DispatcherDependencies {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly managers: ManagersSource;
  /** Trusted roots as PEM, used while the cluster object has none. */
  readonly securityRoot: () => Uint8Array;
  /** Address (`host:port`) at which others reach this manager. Used as the address of its own node. */
  readonly selfAddr?: () => string;
  /** Provides the values of secrets with a driver. If absent, these secrets have no value. */
  readonly secretDrivers?: SecretDrivers;
  /** Called for each stream. `recheck` takes a task that had to wait. If absent, tasks are sent as they are stored. */
  readonly taskEditor?: (recheck: (taskId: string) => void) => TaskEditor;
  /** Whether a task that refers to this internal secret gets it. If absent, no internal secret leaves the managers. */
  readonly isForTasks?: (secret: Secret) => boolean;
  /** Receives the milliseconds from a task's creation until it runs. */
  readonly observeSchedulingDelay?: (delayMs: number) => void;
}

/** Extension point: sends a node a changed copy of a task for a while. */
export interface TaskEditor {
  /** What to send for a task; undefined for nothing now. */
  toSend(tx: ReadTransaction, task: Task, isKnown: boolean): Task | undefined;
  /** Whether the node must now get the stored task in place of the copy. */
  isOver(task: Task): boolean;
  /** Something that one of these tasks would have to wait for. */
  awaited(tx: ReadTransaction, tasks: readonly Task[]): Promise<void> | undefined;
  forget(taskId: string): void;
}

import type { Service, Task } from '../../api/index.js';
import type { Clock, Component, Instant, Logger, Pace, Random, Supervisor } from '../../base/index.js';
import type { DirtyCheck } from '../../specs/task-dirty.js';
import {
  runReconciler,
  type Batch,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type Store,
} from '../../store/index.js';
import type { DelayedStarts } from './delayed-starts.js';

export interface OrchestratorDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly supervisor?: Supervisor | undefined;
  /** The limit of the leader's heap. Absent: only the memory of the machines limits the tasks. */
  readonly heapBytes?: number | undefined;
  /** Absent: no service waits for another. */
  readonly startGate?: (deps: StartGateDeps) => StartGate;
  /** Absent: no task waits for its ports. */
  readonly portWaitRule?: PortWaitRule;
  /** Absent: scaling down does not look at volumes. */
  readonly firstNodeRule?: FirstNodeRule;
  /** Absent: updates follow only their own settings. */
  readonly holdRule?: HoldRule;
}

/** How far an update may go while something else judges its new version. */
export interface UpdateHold {
  /** Whether further slots may begin. */
  readonly takesTurns: boolean;
  /** Whether an old task that ends comes back in its own version. */
  readonly restartsOld: boolean;
  /** Whether the old tasks in this task's slot must stay, although it runs. */
  readonly keepsOldNextTo: (task: Task) => boolean;
}

/** Extension point: holds a service's update. It is asked again whenever a task of the service or a resource changes. */
export type HoldRule = (tx: ReadTransaction, service: Service) => UpdateHold | undefined;

/** The node whose replica should stay when a service is scaled down. */
export interface FirstNode {
  readonly nodeId: string;
  /** Whether a single replica has to run there. Otherwise the node has merely had its copy for the longest time. */
  readonly isHome: boolean;
}

/** Extension point: the node with the first copy of a service's volumes, if its replicas have copies of their own. */
export type FirstNodeRule = (tx: ReadTransaction, service: Service) => FirstNode | undefined;

/**
 * Extension point: sets the ports on which a task must listen before it counts as running. It is called for each new
 * task, and again for those that still wait. Returns the same object if nothing changes.
 */
export type PortWaitRule = (tx: ReadTransaction, task: Task) => Task;

/** Defines a component that consists of one reconciler. */
export function reconciling(begin: (deps: OrchestratorDeps, tx: ReadTransaction) => Reconciler) {
  return (deps: OrchestratorDeps): Component => ({
    run: (signal) => runReconciler((tx) => begin(deps, tx), deps, signal),
  });
}

/** Extension point: holds back the update and the new tasks of a service. Each orchestrator has its own gate. */
export interface StartGate {
  load(tx: ReadTransaction, services: Iterable<Service>, tasks: readonly Task[]): void;
  observe(event: ObjectEvent & { readonly table: 'service' }, monotonicMs: number): void;
  /** Whether this change of a task may end a wait, so that {@link observeTask} must get it. Must be very cheap. */
  concernsTask(event: ObjectEvent & { readonly table: 'task' }): boolean;
  observeTask(event: ObjectEvent & { readonly table: 'task' }): void;
  /** Whether tasks of the service's spec may not start yet. */
  holds(tx: ReadTransaction, service: Service): boolean;
  /** The task to create in the place of `made`: during the wait a copy of an old one, or else one that waits. */
  admitted(tx: ReadTransaction, service: Service, made: Task, replaced?: Task): Task;
  /** Begins, describes and ends waits. Called in each pass before any task is made. */
  act(batch: Batch, now: Instant, pace: Pace): Promise<void>;
  /** Whether {@link act} may have something to do. Then changes of services in other modes matter, too. */
  readonly isBusy: boolean;
  readonly wakeAtMs: number | undefined;
}

export interface StartGateDeps extends OrchestratorDeps {
  readonly check: DirtyCheck;
  readonly delays: DelayedStarts;
  readonly concerns: (service: Service) => boolean;
  readonly reconcile: (serviceId: string) => void;
}

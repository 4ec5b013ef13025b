import type { PlannedSlot, ReportedProblem, Service, ServiceSpec, Task } from '../../../api/index.js';
import type { Clock } from '../../../base/index.js';
import type { ReadTransaction, Store } from '../../../store/index.js';
import type { SchedulerView } from './explain-task.js';
import type { Trial } from './plan-service.js';

/** A change of a service to plan. An empty id means a new service. */
export interface DesiredService {
  readonly serviceId: string;
  readonly spec: ServiceSpec | undefined;
  readonly rollback: boolean;
}

/** What the Explain service needs from the leader's other components. */
export interface ExplainDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly scheduler: SchedulerView & {
    /** A scheduler on a copy of the cluster's current state. */
    trial(
      signal: AbortSignal,
    ): Promise<Trial & { fitOf(task: Task): (nodeId: string) => boolean; change(task: Task): void }>;
  };
  /** Checks a change as the Control service does, with the same errors. Returns the service before and after it. */
  readonly review: (
    tx: ReadTransaction,
    desired: DesiredService,
  ) => { readonly before: Service | undefined; readonly after: Service };
  readonly warningsOf: (spec: Service['spec']) => readonly string[];
  /** The checks that every change of a service passes. */
  readonly check: (
    tx: ReadTransaction,
    request: ReturnType<ExplainDeps['review']> & {
      readonly requested: ServiceSpec | undefined;
      readonly rollback: boolean;
      readonly slots: readonly PlannedSlot[];
    },
  ) => { readonly obstacles: string[]; readonly risks: string[] };
  /** Whether those checks need to know where the new tasks would go. */
  readonly needsForecast: (before: Service | undefined, after: Service) => boolean;
  readonly mover: Mover;
  readonly networkProblemsOf: (nodeId: string) => readonly ReportedProblem[];
}

/** Moves tasks between nodes. */
export interface Mover {
  /** Why the service's tasks cannot be moved now; undefined when they can. */
  obstacle(service: Service): string | undefined;
  /** The moves that would spread the service evenly. Calls `fits` again for each move. */
  plan(
    tx: ReadTransaction,
    service: Service,
    fits: (nodeId: string) => boolean,
  ): Iterable<{ readonly task: Task; readonly toNodeId: string }>;
  /** Starts to spread the service. */
  request(serviceId: string, desired: { readonly budget: number }): void;
}

import type {
  DataLoss,
  DeployedService,
  PlannedStep_Action,
  PlannedStep_Cause,
  PlanServiceResponse,
  Service,
  ServiceSpec,
  StoreSnapshot,
  Task,
} from '../../../api/index.js';
import type { Automation, ChangeContext } from '../../../manager/control-api/index.js';
import type { Objects, ReadTransaction, Store, WriteTransaction } from '../../../store/index.js';
import type { Acts, AutomationDeps } from '../../automation/manager/index.js';
import type { ChangeQuestion } from '../../data/model/index.js';

/** The kinds of objects that a stack declares by name. */
export type NamedTable = 'service' | 'network' | 'secret' | 'config';

/** Checks changes against a user's role. Each method throws if the role does not allow the change. */
export interface Permits {
  /** Checks the creation or update of an object. `old` is undefined for a new object. */
  change<T extends NamedTable>(table: T, old: Objects[T] | undefined, spec: Objects[T]['spec']): void;
  /** Returns the spec to store. If the service is a backup job, the user is noted in it as its author. */
  signed(spec: ServiceSpec, old: Service | undefined): ServiceSpec;
  removal(serviceId: string): void;
  rollback(revision: number): void;
  deployment(isPreview: boolean): void;
}

/**
 * Returns the checks for a user's role, or undefined if the user may do everything. Throws if the user may not deploy
 * the stack at all.
 */
export type PermitsOf = (tx: ReadTransaction, user: string, stack: string) => Permits | undefined;

/** What writing an item needs: the stack, the context of the Control service's functions, and the user's rights. */
export interface Writer {
  readonly stack: string;
  readonly context: ChangeContext;
  readonly permits: Permits | undefined;
}

/** What writing one item has done. */
export interface WriteResult {
  readonly action: PlannedStep_Action;
  readonly cause?: PlannedStep_Cause;
  readonly warning?: string | undefined;
  /** The service's entry for the deployment's record, if the item declares or removes a service. */
  readonly entry?: DeployedService;
}

/** A copy of a swarm, in which changes can be tried one after the other. */
export interface Rehearsal {
  readonly store: Store;
  readonly context: ChangeContext & { readonly automation: StackAutomation };
  /** Makes the copy refuse transactions that are too large for the Raft log, as the real store does. */
  limitTransactions(): void;
  /**
   * Predicts where the tasks of a changed service would run. The tasks of earlier calls keep the resources that they
   * got.
   */
  plan(serviceId: string, spec: ServiceSpec): Promise<PlanServiceResponse>;
  /**
   * For services that must share a node. The first task of such a group chooses the node for all of them, so every
   * service is announced with `foresee` before any is planned. `groupNodeOf` returns the id of the chosen node.
   */
  readonly groups: {
    foresee(service: Service, isGone?: boolean): void;
    groupNodeOf(serviceName: string): string | undefined;
  };
  /**
   * Tries again to place the planned tasks that found no node, because later changes may have freed resources. Returns
   * the tasks that now fit.
   */
  placeWaiting(): Promise<readonly Task[]>;
}

/**
 * Makes a rehearsal from a snapshot of the swarm. `successorOf` returns the spec that a service is about to get, so
 * that one service can take a port that another gives up in the same deployment.
 */
export type Rehearse = (
  swarm: StoreSnapshot,
  successorOf: NonNullable<ChangeContext['successorOf']>,
) => Promise<Rehearsal>;

/** What a rollback of a stack needs in order to write a service as an ordinary update would. */
export interface RollbackDeps extends Pick<AutomationDeps, 'random' | 'clock'> {
  /** Returns the spec with the additions that managers make to every spec before they store it. */
  readonly prepare: (spec: ServiceSpec, old: Service | undefined) => ServiceSpec;
  /** Removes a service, as the Control service does. */
  readonly remove: (tx: WriteTransaction, service: Service) => void;
}

/** What a rollback asks the nodes. */
export interface NodeQuestions {
  /** Whether the files of volumes have changed. The result lacks the volumes of nodes that cannot tell. */
  readonly askForChanges?: (
    questions: readonly ChangeQuestion[],
    signal: AbortSignal,
  ) => Promise<ReadonlyMap<string, boolean>>;
  /** What the rollback of a stack would lose there. */
  readonly lossesOnNodes?: (stack: string, toRevision: string, signal: AbortSignal) => Promise<readonly DataLoss[]>;
  /** Throws if these services could not start again there. */
  readonly checkRestart?: (services: readonly Service[], signal: AbortSignal) => Promise<void>;
}

/** The leader's code for automatic changes of services, with the parts that revisions and automatic rollbacks use. */
export interface StackAutomation extends Automation {
  /** Counts and logs each automatic action, such as a new revision or a rollback. */
  readonly acts: Acts;
  readonly rollbackDeps: AutomationDeps & RollbackDeps;
}

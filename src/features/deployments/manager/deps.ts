import type {
  DeployedService,
  PlannedStep_Action,
  PlanServiceResponse,
  Service,
  ServiceSpec,
  StoreSnapshot,
  Task,
} from '../../../api/index.js';
import type { Automation, ChangeContext } from '../../../manager/control-api/index.js';
import type { Objects, ReadTransaction, Store } from '../../../store/index.js';
import type { Acts, AutomationDeps } from '../../automation/manager/index.js';

export type NamedTable = 'service' | 'network' | 'secret' | 'config';

/** What a user's role allows. Each method returns, or throws the refusal. */
export interface Permits {
  /** @param old undefined for a new object. */
  change<T extends NamedTable>(table: T, old: Objects[T] | undefined, spec: Objects[T]['spec']): void;
  /** The spec as it is stored: a backup job names the user who wrote it. */
  signed(spec: ServiceSpec, old: Service | undefined): ServiceSpec;
  removal(serviceId: string): void;
  rollback(revision: number): void;
  deployment(isPreview: boolean): void;
}

/** Undefined if everything is allowed. Throws if the user may not deploy the stack at all. */
export type PermitsOf = (tx: ReadTransaction, user: string, stack: string) => Permits | undefined;

/** The stack that a deployment writes to, and the rights of its user. */
export interface Writer {
  readonly stack: string;
  readonly context: ChangeContext;
  readonly permits: Permits | undefined;
}

/** What writing one item has done. */
export interface WriteResult {
  readonly action: PlannedStep_Action;
  readonly detail?: string;
  /** The entry for the deployment's record, if the item is about a service. */
  readonly entry?: DeployedService;
}

export function withWarning(outcome: WriteResult, warning: string | undefined): WriteResult {
  if (warning === undefined) return outcome;
  return { ...outcome, detail: `${outcome.detail ? `${outcome.detail}; ` : ''}warning: ${warning}` };
}

/** A copy of a swarm, in which changes can be tried one after the other. */
export interface Rehearsal {
  readonly store: Store;
  readonly context: ChangeContext & { readonly automation: StackAutomation };
  /** From now on, the store refuses a transaction that would be too large for the log. */
  limitTransactions(): void;
  /** Plans a change of a service. Its tasks find the nodes as the changes planned before leave them. */
  plan(serviceId: string, spec: ServiceSpec): Promise<PlanServiceResponse>;
  /** The first task of a group chooses a node for all members, so the plan must know them before it begins. */
  readonly groups: {
    foresee(service: Service, isGone?: boolean): void;
    groupNodeOf(serviceName: string): string | undefined;
  };
  /**
   * Places the planned tasks that found no node, now that later changes may have freed space. Returns those that fit.
   */
  placeWaiting(): Promise<readonly Task[]>;
}

export type Rehearse = (
  swarm: StoreSnapshot,
  successorOf: NonNullable<ChangeContext['successorOf']>,
) => Promise<Rehearsal>;

/** What a rollback of a stack needs from the rules for single services. */
export interface RollbackDeps extends Pick<AutomationDeps, 'random'> {
  /** Adds what managers write into a spec. */
  readonly prepare: (spec: ServiceSpec, old: Service | undefined) => ServiceSpec;
}

/** The leader's automation of services, with what the history of stacks needs of it. */
export interface StackAutomation extends Automation {
  readonly acts: Acts;
  readonly rollbackDeps: AutomationDeps & RollbackDeps;
}

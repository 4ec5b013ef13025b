import type {
  Acceptance,
  DeclaredStack,
  DeploymentOrder,
  StackPlan,
  TakeoverRequest,
  VariableSources,
} from '../../../api/index.js';
import type { ReadDeployment } from './records.js';

/** A planned stack, with the calls that deploy it and follow it. */
export interface PlannedDeployment {
  readonly plan: StackPlan;
  /** Whether the stack is no longer in the state for which it was planned. */
  isOutdated(): Promise<boolean>;
  /**
   * Sends the deployment. Repeating the call with the same `order.id` does no harm.
   * @param takeOver whether to overtake a running deployment of the stack, instead of getting the answer `busy`.
   */
  deploy(order: DeploymentOrder, takeOver: boolean): Promise<Acceptance['outcome']>;
  /** Reads the progress of the deployment once it is accepted. */
  readonly reread: ReadDeployment;
}

/** A stack as the user declares it. */
export interface StackToPlan {
  readonly stack: string;
  readonly declared: DeclaredStack;
  /**
   * Node ids by volume name. The client will assign these volumes to these nodes just before it deploys, so the plan
   * treats them as assigned already.
   */
  readonly claims: Readonly<Record<string, string>>;
  /** The running Compose project that the stack replaces. The leader stops its containers first. */
  readonly adoption?: TakeoverRequest | undefined;
  /** Where the Compose project's variables came from, and where it uses them. The leader stores this with the stack. */
  readonly variableSources?: Pick<VariableSources, 'files' | 'uses' | 'shellNames' | 'leftOutFiles'>;
}

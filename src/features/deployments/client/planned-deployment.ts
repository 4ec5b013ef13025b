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
  /** Sends the deployment. Repeating the call with the same `order.id` does no harm. */
  deploy(order: DeploymentOrder, takeOver: boolean): Promise<Acceptance['outcome']>;
  readonly reread: ReadDeployment;
}

/** A stack as the user declares it. */
export interface StackToPlan {
  readonly stack: string;
  readonly declared: DeclaredStack;
  /** Volumes that will be assigned first, with the id of their node. */
  readonly claims: Readonly<Record<string, string>>;
  readonly adoption?: TakeoverRequest | undefined;
  readonly variableSources?: Pick<VariableSources, 'files' | 'uses'>;
}

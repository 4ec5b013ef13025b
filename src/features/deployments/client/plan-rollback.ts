import {
  explainStockLeader,
  type Acceptance,
  type DataLoss,
  type DeploymentOrder,
  type Deployments,
} from '../../../api/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import type { ControlAccess } from '../../automation/manager/index.js';
import type { StackRevision } from '../../stacks/model/index.js';
import { readStack, rollbackChanges, rollbackTarget, type RollbackChanges, type Stack } from '../manager/index.js';

/** How swarmctl and the dashboard reach a manager. */
export interface RollbackAccess extends ControlAccess {
  readonly deployments: Pick<RpcClient<typeof Deployments>, 'planRollback' | 'rollbackStack'>;
}

export interface RollbackRequest {
  readonly stack: string;
  /** The number of the revision to return to. */
  readonly revision: number;
  /** Whether to remove the services that the revision lacks. */
  readonly prune: boolean;
  /** The user whose role must allow the rollback. */
  readonly user?: string;
}

/** What the rollback of a stack would do, and the call that starts it. */
export interface PlannedRollback {
  readonly stack: Stack;
  readonly target: StackRevision;
  readonly changes: RollbackChanges;
  readonly basis: string;
  /** Warnings about what the rollback may break, such as a service that would mount another volume than now. */
  readonly risks: readonly string[];
  /** What it loses. Their texts are among the risks too. */
  readonly losses: readonly DataLoss[];
  /** Why the rollback would be refused. Empty if it would be accepted. */
  readonly obstacle: string;
  /**
   * Starts the rollback. Repeating the call with the same `DeploymentOrder` does no harm.
   * @param basis the basis of the plan that the user has agreed to.
   */
  send(order: DeploymentOrder, basis: string): Promise<Acceptance['outcome']>;
}

/** Asks the leader to plan a rollback. Nothing changes until `send` is called. */
export async function planRollback(access: RollbackAccess, request: RollbackRequest): Promise<PlannedRollback> {
  const { deployments, call } = access;
  const plan = await deployments.planRollback(request, call).catch(explainStockLeader('roll a stack back'));
  // The stack is read after the leader has planned. If it changes in between, the plan's basis is outdated, so the
  // leader refuses the rollback rather than do something that the user has not seen.
  const stack = await readStack(access, request.stack);
  const target = rollbackTarget(stack, request.revision);
  const { basis, obstacle, losses } = plan;
  const risks = [...new Set(plan.risks)];
  const send: PlannedRollback['send'] = async (order, agreedBasis) =>
    (await deployments.rollbackStack({ ...request, order, basis: agreedBasis }, call)).outcome;
  return { stack, target, changes: rollbackChanges(target, stack.services), basis, risks, losses, obstacle, send };
}

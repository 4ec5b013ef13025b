import {
  create,
  OutdatedPlanSchema,
  risksOf,
  type Acceptance,
  type DataLoss,
  type DeploymentOrder,
  type Deployments,
  type Explain,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { askByLabel, type ControlAccess } from '../../automation/manager/index.js';
import {
  basisOf,
  cannotGoBack,
  checkRollback,
  rollbackChanges,
  readStack,
  readVolumeFacts,
  rollbackTarget,
  type RollbackChanges,
  type Stack,
} from '../manager/index.js';
import { STACK_ROLLBACK_LABEL, type StackRevision } from '../../stacks/model/index.js';
import { unlessUnknown } from '../../leader-abilities.js';

/**
 * The most services with which an older leader can fit a rollback and its record into one transaction. A larger
 * rollback is requested by a label instead, and gets no record.
 */
const OLDER_RECORDED_SERVICES_MAX = 180;

/** How swarmctl and the dashboard reach a manager. */
export interface RollbackAccess extends ControlAccess {
  readonly deployments: Pick<RpcClient<typeof Deployments>, 'planRollback' | 'rollbackStack'>;
  readonly explain: RpcClient<typeof Explain>;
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
  /** The copies of volumes that it leaves behind. Their texts are among the risks too. */
  readonly losses: readonly DataLoss[];
  /** Why the rollback would be refused. Empty if it would be accepted. */
  readonly obstacle: string;
  /**
   * Starts the rollback. Repeating the call with the same `DeploymentOrder` does no harm. The outcome's `case` is
   * undefined if an older leader has rolled back without storing a deployment record.
   * @param basis the basis of the plan that the user has agreed to.
   */
  send(order: DeploymentOrder, basis: string): Promise<Acceptance['outcome']>;
}

/** Asks the leader to plan a rollback. Nothing changes until `send` is called. */
export async function planRollback(access: RollbackAccess, request: RollbackRequest): Promise<PlannedRollback> {
  const { deployments, call } = access;
  const plan = await deployments.planRollback(request, call).catch(unlessUnknown);
  // The stack is read after the leader has planned. If it changes in between, the plan's basis is outdated, so the
  // leader refuses the rollback rather than do something that the user has not seen.
  const stack = await readStack(access, request.stack);
  const target = rollbackTarget(stack, request.revision);
  const read = { stack, target, changes: rollbackChanges(target, stack.services) };
  if (plan === undefined) return planForOlderLeader(access, request, read);
  const { basis, obstacle, losses } = plan;
  const risks = [...new Set(risksOf(plan))];
  const send: PlannedRollback['send'] = async (order, agreedBasis) =>
    (await deployments.rollbackStack({ ...request, order, basis: agreedBasis }, call)).outcome;
  return { ...read, basis, risks, losses, obstacle, send };
}

/** Plans a rollback on the client, for an older leader that has no `PlanRollback` call. */
async function planForOlderLeader(
  access: RollbackAccess,
  request: RollbackRequest,
  read: Pick<PlannedRollback, 'stack' | 'target' | 'changes'>,
): Promise<PlannedRollback> {
  const { stack, target, changes } = read;
  const verdict = checkRollback(changes, await readVolumeFacts(access, changes));
  const obstacle = verdict.obstacle === undefined ? '' : cannotGoBack(stack.name, target, verdict.obstacle).message;
  const send: PlannedRollback['send'] = async (order, agreedBasis) => {
    const now = await readStack(access, stack.name);
    const repeated = now.deployments.find((deployment) => deployment.order?.id === order.id);
    if (repeated !== undefined) return { case: 'accepted', value: repeated };
    if (basisOf(stack.name, now) !== agreedBasis) return { case: 'outdated', value: create(OutdatedPlanSchema) };
    if (obstacle !== '') throw refusal(obstacle);
    const fits = Object.values(changes).flat().length <= OLDER_RECORDED_SERVICES_MAX;
    const answer =
      fits && (await access.deployments.rollbackStack({ ...request, order }, access.call).catch(unlessUnknown));
    return answer ? answer.outcome : rollBackByLabel(access, request, changes);
  };
  return { ...read, basis: basisOf(stack.name, stack), risks: verdict.switches, losses: [], obstacle, send };
}

/**
 * Requests the rollback by setting the rollback label on any service of the stack. This is for an older leader that has
 * no `RollbackStack` call, or for which the rollback is too large for that call.
 */
async function rollBackByLabel(
  access: RollbackAccess,
  { stack, revision, prune }: RollbackRequest,
  { kept }: RollbackChanges,
): Promise<Acceptance['outcome']> {
  const anyService = async () => {
    const [first] = (await readStack(access, stack)).services;
    if (first === undefined) throw refusal(`stack ${stack} has no service any more`);
    return first;
  };
  await askByLabel(access, anyService, { label: STACK_ROLLBACK_LABEL, value: String(revision) });
  for (const { id } of prune ? kept : []) await access.control.removeService({ serviceId: id }, access.call);
  return { case: undefined };
}

import {
  create,
  OutdatedPlanSchema,
  type Acceptance,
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

/** With more services, an older leader has no capacity for the record of a rollback in its transaction. */
const OLDER_RECORDED_SERVICES_MAX = 180;

/** How swarmctl and the dashboard reach a manager. */
export interface RollbackAccess extends ControlAccess {
  readonly deployments: Pick<RpcClient<typeof Deployments>, 'planRollback' | 'rollbackStack'>;
  readonly explain: RpcClient<typeof Explain>;
}

export interface RollbackRequest {
  readonly stack: string;
  readonly revision: number;
  readonly prune: boolean;
  /** The user whose role must allow it. */
  readonly user?: string;
}

/** What the rollback of a stack would do, and the call that starts it. */
export interface PlannedRollback {
  readonly stack: Stack;
  readonly target: StackRevision;
  readonly changes: RollbackChanges;
  readonly basis: string;
  /** What the rollback may break, such as a volume that takes the place of another. */
  readonly risks: readonly string[];
  /** Empty if the rollback would be accepted. */
  readonly obstacle: string;
  /**
   * Repeating it with the same order does no harm. The outcome has no case if an older leader has rolled back without a
   * record.
   * @param basis that of the plan which the user has seen.
   */
  send(order: DeploymentOrder, basis: string): Promise<Acceptance['outcome']>;
}

/** Has the leader plan a rollback. Nothing changes until `send` is called. */
export async function planRollback(access: RollbackAccess, request: RollbackRequest): Promise<PlannedRollback> {
  const { deployments, call } = access;
  const plan = await deployments.planRollback(request, call).catch(unlessUnknown);
  // If the stack changes before it is read, the basis is the older of the two, and the leader refuses it.
  const stack = await readStack(access, request.stack);
  const target = rollbackTarget(stack, request.revision);
  const read = { stack, target, changes: rollbackChanges(target, stack.services) };
  if (plan === undefined) return planForOlderLeader(access, request, read);
  const { basis, obstacle } = plan;
  const risks = [...new Set([...plan.risks, ...plan.volumeSwitches])];
  const send: PlannedRollback['send'] = async (order, agreedBasis) =>
    (await deployments.rollbackStack({ ...request, order, basis: agreedBasis }, call)).outcome;
  return { ...read, basis, risks, obstacle, send };
}

/** Plans a rollback in this process, because an older leader cannot. */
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
  return { ...read, basis: basisOf(stack.name, stack), risks: verdict.switches, obstacle, send };
}

/** Asks for the rollback by a label on one service, for a leader that cannot take it as a deployment. */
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

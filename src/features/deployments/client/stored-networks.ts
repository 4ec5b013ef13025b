import {
  create,
  PlannedStep_Action,
  PlannedStep_Kind,
  PlannedStepSchema,
  stackOf,
  withDetail,
  type PlannedStep,
  type StackItem,
} from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { hasSameLabels, networkObstacle } from '../manager/index.js';

const { NONE, REFUSE } = PlannedStep_Action;

/**
 * Compares the declared networks with those that the stack has already, and returns a plan step for each, by network
 * name. It is for a stock leader, which cannot change a network at all. So changed labels give a warning that
 * they are not applied, and any other difference refuses the step.
 */
export function planStoredNetworks(
  tx: ReadTransaction,
  stack: string,
  items: readonly StackItem[],
): ReadonlyMap<string, PlannedStep> {
  const steps = items.flatMap(({ object }) => {
    if (object.case !== 'network') return [];
    const name = object.value.annotations?.name ?? '';
    const [old] = tx.find('network', by.name(name));
    if (old === undefined || stackOf(old.spec) !== stack) return [];
    const obstacle = networkObstacle(tx, old, object.value);
    const keepsLabels = obstacle === undefined && !hasSameLabels(old, object.value);
    const warnings = keepsLabels ? ['it keeps its old labels'] : [];
    const action = obstacle === undefined ? NONE : REFUSE;
    const kind = PlannedStep_Kind.NETWORK;
    return withDetail(create(PlannedStepSchema, { kind, name, action, reason: obstacle ?? '', warnings }));
  });
  return new Map(steps.map((step) => [step.name, step]));
}

import {
  create,
  PlannedStep_Action,
  PlannedStep_Kind,
  PlannedStepSchema,
  stackOf,
  type PlannedStep,
  type StackItem,
} from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { hasSameLabels, networkObstacle } from '../manager/index.js';

const { NONE, REFUSE } = PlannedStep_Action;

/**
 * Plans the stack's existing networks for a stock or older leader, which cannot even change their labels. Returns the
 * steps by the network's name.
 */
export function unchangeableNetworks(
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
    const detail = obstacle ?? (hasSameLabels(old, object.value) ? '' : 'warning: it keeps its old labels');
    const action = obstacle === undefined ? NONE : REFUSE;
    return create(PlannedStepSchema, { kind: PlannedStep_Kind.NETWORK, name, action, detail });
  });
  return new Map(steps.map((step) => [step.name, step]));
}

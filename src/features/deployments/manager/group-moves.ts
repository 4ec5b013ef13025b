import { create, nodeName, ServiceSchema, type PlannedStep, type StackItem } from '../../../api/index.js';
import { isLive } from '../../../specs/replicas.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataOfTask } from '../../data/model/index.js';
import type { Rehearsal } from './deps.js';
import { itemName } from './items.js';

/**
 * Announces all changed and removed services to the rehearsal, before the first is planned. The rehearsal needs them to
 * choose one node for each group of services that must share a node.
 */
export function foreseeGroups({ store, groups }: Rehearsal, items: readonly StackItem[]): void {
  for (const item of items) {
    const { object } = item;
    if (object.case !== 'service' && object.case !== 'removal') continue;
    const [old = create(ServiceSchema)] = store.view((tx) => tx.find('service', by.name(itemName(item))));
    groups.foresee(object.case === 'service' ? { ...old, spec: object.value } : old, object.case === 'removal');
  }
}

/**
 * Adds "it moves to NODE with its group" to the steps of services whose own change replaces no task, but whose tasks
 * will move because they must share a node with other services.
 */
export function withGroupMoves(
  steps: readonly PlannedStep[],
  { groups }: Rehearsal,
  tx: ReadTransaction,
): readonly PlannedStep[] {
  return steps.map((step) => {
    const groupNode = step.plan?.kept ? tx.get('node', groups.groupNodeOf(step.name) ?? '') : undefined;
    if (groupNode === undefined) return step;
    const runsElsewhere = tx
      .find('service', by.name(step.name))
      .flatMap(({ id }) => tx.find('task', by.service(id)))
      .some((task) => isLive(task) && ![groupNode.id, ''].includes(task.nodeId) && dataOfTask(tx, task).length === 0);
    const reasons = [step.reason, `it moves to ${nodeName(groupNode)} with its group`];
    return runsElsewhere ? { ...step, reason: reasons.filter(Boolean).join('; ') } : step;
  });
}

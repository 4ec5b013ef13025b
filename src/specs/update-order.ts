import {
  hasEnded,
  UpdateConfig_UpdateOrder,
  UpdateStatus_UpdateState,
  type PlannedSlot,
  type Service,
  type Task,
} from '../api/index.js';
import { dataOfTask, servedFiles, sharesData } from '../features/data/model/index.js';
import { holdsPortOfNode, keepsAddress } from '../features/ports/model/index.js';
import type { ReadTransaction } from '../store/index.js';
import { declaredGroupOf } from './members.js';

/**
 * Whether the new task of a slot starts before the old one stops. That needs the order `start-first`, and two tasks
 * that can run side by side. The orchestrators and the plans all ask here.
 * @param slot the tasks that the new one replaces.
 */
export function startsFirst(tx: ReadTransaction, service: Service, slot: readonly Task[]): boolean {
  const needsWhatOldHas = (): boolean => holdsPortOfNode(service.spec) || keepsAddress(service.spec?.task);
  return asksToStartFirst(service) && !needsWhatOldHas() && !servesDatabase(tx, service, slot);
}

/** Whether a plan names the old task after the new one. In either order, it runs while the new one waits for a node. */
export function stopsLast({ stops, start }: Pick<PlannedSlot, 'stops' | 'start'>): boolean {
  return start !== undefined && (start.first || (start.error !== '' && stops.some(({ nodeId }) => nodeId !== '')));
}

/**
 * Whether the service is known to run a database server. If only the node can tell, the new task waits there, and the
 * leader then stops the old one.
 */
function servesDatabase(tx: ReadTransaction, { id, spec }: Service, slot: readonly Task[]): boolean {
  const isSoleWriter = (task: Task): boolean =>
    !hasEnded(task) && dataOfTask(tx, task).some(({ writerServiceIds }) => writerServiceIds.join() === id);
  return servedFiles(spec) !== undefined || (!sharesData(spec?.annotations) && slot.some(isSoleWriter));
}

/** Whether the order of the service's current update, which may be a rollback, is `start-first`. */
export function asksToStartFirst({ spec, updateStatus }: Service): boolean {
  // Two tasks of one member of a replicated group would both claim its identity.
  if (declaredGroupOf({ spec }) !== undefined) return false;
  const isRollback = updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED;
  return (isRollback ? spec?.rollback : spec?.update)?.order === UpdateConfig_UpdateOrder.START_FIRST;
}

/** Whether it has replicas to keep apart. The successor of a single one prefers another node, as in SwarmKit. */
export function isSpread({ spec }: Pick<Service, 'spec'>): boolean {
  return spec?.mode.case === 'replicated' && spec.mode.value.replicas > 1n;
}

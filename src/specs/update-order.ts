import { UpdateConfig_UpdateOrder, UpdateStatus_UpdateState, type Service, type Task } from '../api/index.js';
import { holdsPortOfNode } from '../features/ports/model/index.js';
import type { ReadTransaction } from '../store/index.js';

/**
 * Whether the new task of a slot starts before the old one stops. That needs the order `start-first`, and two tasks
 * that can run side by side. The orchestrators and the plans all ask here.
 * @param _slot the tasks that the new one replaces.
 */
export function startsFirst(_tx: ReadTransaction, service: Service, _slot: readonly Task[]): boolean {
  return asksToStartFirst(service) && !holdsPortOfNode(service.spec);
}

/** Whether the order of the service's present update, which may be a rollback, is `start-first`. */
export function asksToStartFirst({ spec, updateStatus }: Service): boolean {
  const isRollback = updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED;
  return (isRollback ? spec?.rollback : spec?.update)?.order === UpdateConfig_UpdateOrder.START_FIRST;
}

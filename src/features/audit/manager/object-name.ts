import type { ReadTransaction } from '../../../store/index.js';

const WITH_SPEC = ['service', 'network', 'secret', 'config', 'volume', 'cluster'] as const;

/**
 * The name of the object with this id, which stays meaningful after the object is gone. Any other text is returned as
 * it is.
 */
export function objectName(tx: ReadTransaction, id: string): string {
  const task = tx.get('task', id);
  if (task !== undefined) return `${task.serviceAnnotations?.name}.${task.slot || task.nodeId}.${id}`;
  const names = [
    tx.get('node', id)?.description?.hostname,
    ...WITH_SPEC.map((table) => tx.get(table, id)?.spec?.annotations?.name),
    // Last, because the record of a cron job has the id of its service.
    tx.get('resource', id)?.annotations?.name,
  ];
  return names.find(Boolean) ?? id;
}

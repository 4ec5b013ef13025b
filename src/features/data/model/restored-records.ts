// A volume may have got another node after a backup of the swarm was made. If its old node was down then, no stamp there
// says so. So after a restore of the swarm, no task starts on a volume until all nodes have listed their copies.
import type { DataRecord, Node, StoreSnapshot } from '../../../api/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { withCopies, withHomeCopy } from './copy-changes.js';
import { homeCopy } from './copy-list.js';
import { DATA_KIND, dataRecordIn, dataResource, nodeTrouble } from './data-record.js';

/** The objects of a backup, with the current copy of each data record marked as unconfirmed. */
export function withUnconfirmedRecords(store: StoreSnapshot): StoreSnapshot {
  const resources = store.resources.map((resource) => {
    if (resource.kind !== DATA_KIND) return resource;
    // `withCopies` would drop what a migration has yet to read.
    const record = withHomeCopy(dataRecordIn(resource));
    const copies = record.copies.map((copy) => (copy === homeCopy(record) ? { ...copy, isUnconfirmed: true } : copy));
    return { ...resource, payload: dataResource({ ...record, copies }).payload };
  });
  return { ...store, resources };
}

export function isUnconfirmed({ copies }: DataRecord): boolean {
  return copies.some((copy) => copy.isUnconfirmed);
}

/** Notes that the list has what all nodes have said. */
export function withConfirmation(record: DataRecord): DataRecord {
  return withCopies(
    record,
    record.copies.map((copy) => ({ ...copy, isUnconfirmed: false })),
  );
}

/** The nodes that cannot list their volumes now. A stock node never can, and nothing waits for it. */
export function silentNodes(tx: ReadTransaction): readonly Node[] {
  const isSilent = (node: Node): boolean => ['down', 'not connected'].includes(nodeTrouble(node) ?? '');
  return tx.find('node', by.all()).filter((node) => runsSwarmd(node) && isSilent(node));
}

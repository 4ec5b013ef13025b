// A volume may have got another node after a backup of the swarm was made. If its old node was down then, no stamp there
// says so. So after a restore of the swarm, no task starts on a volume until all nodes have listed their copies.
import type { DataRecord, Node, StoreSnapshot } from '../../../api/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { checkOf, DATA_KIND, dataRecordIn, dataResource, nodeTrouble } from './data-record.js';
import type { VolumeInstance } from './seen-volumes.js';

/** The objects of a backup, with all data records marked as unconfirmed. */
export function withUnconfirmedRecords(store: StoreSnapshot): StoreSnapshot {
  const resources = store.resources.map((resource) => {
    if (resource.kind !== DATA_KIND) return resource;
    return { ...resource, payload: dataResource({ ...dataRecordIn(resource), isUnconfirmed: true }).payload };
  });
  return { ...store, resources };
}

/** The nodes that cannot list their volumes now. A stock node never can, and nothing waits for it. */
export function silentNodes(tx: ReadTransaction): readonly Node[] {
  const isSilent = (node: Node): boolean => ['down', 'not connected'].includes(nodeTrouble(node) ?? '');
  return tx.find('node', by.all()).filter((node) => runsSwarmd(node) && isSilent(node));
}

/**
 * Finds a copy on another node that tasks have used, and that nothing has replaced. Only a volume's node writes a
 * stamp without a mark, and the record knows which earlier nodes have yet to mark theirs.
 */
export function rivalAmong(record: DataRecord, instances: readonly VolumeInstance[]): VolumeInstance | undefined {
  return instances.find(({ name, nodeId, stampId = '', movedTo, departure }) => {
    const isKnown = [record.nodeId, ...record.untoldNodeIds].includes(nodeId) || stampId === checkOf(record)?.stampId;
    return name === record.volume && stampId !== '' && movedTo === '' && departure === undefined && !isKnown;
  });
}

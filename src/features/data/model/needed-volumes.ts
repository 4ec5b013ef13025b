import { nameOf } from '../../../api/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { earlierNodesOf } from './copy-list.js';
import { dataRecord } from './data-records.js';
import { usersOfVolume } from './volume-users.js';

/**
 * The name of a service that needs the files which this node has in the volume, even while that service has no task.
 * Empty if no service does.
 */
export function serviceNeeding(tx: ReadTransaction, volume: string, nodeId: string): string {
  const record = dataRecord(tx, volume);
  const isUnrelatedCopy =
    record !== undefined &&
    ![record.nodeId, record.movingTo, record.copyingTo, ...earlierNodesOf(record)].includes(nodeId);
  if (isUnrelatedCopy) return '';

  const users = [...usersOfVolume(tx, volume).of(volume), ...tx.find('service', by.mountSource(volume))];
  const service = users.find(isDeclared);
  return service === undefined ? '' : nameOf(service);
}

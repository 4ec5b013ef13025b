import { CopyCause, type DataRecord } from '../../../api/index.js';
import { by, type Batch } from '../../../store/index.js';
import { departure, moveTarget, putDataRecord, withCurrentDeparted, withFormerAt } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { hasLocalVolumes, repin } from './users.js';

/** Number of earlier nodes that a record remembers. */
const EARLIER_MAX = 8;

/** No doubt remains about a node that a user has chosen. */
const CHOSEN = { isTentative: false, isUnconfirmed: false, rivalHostname: '' };

/**
 * Writes the records in one transaction, and then updates the services' constraints for the nodes of their volumes.
 * Those updates join the same transaction as far as its size limit allows.
 */
export function writeRecords(batch: Batch, records: readonly DataRecord[], { random }: Pick<DataDeps, 'random'>): void {
  const services = batch.update((tx) => {
    for (const record of records) putDataRecord(tx, random, record);
    return tx.find('service', by.all()).filter(hasLocalVolumes);
  });
  for (const { id } of services) repin(batch, id);
}

/**
 * Returns the record for the phase of a move in which this node receives a copy while the tasks still run. The node is
 * added to `unsettledNodeIds`, so that any later leader has it remove the partial copy.
 */
export function recordWhileCopying(record: DataRecord, nodeId: string): DataRecord {
  const unsettledNodeIds = [...new Set([...record.unsettledNodeIds, nodeId])];
  // `untoldNodeIds` are the earlier nodes that have yet to be told that their volume is outdated. If the target is an
  // earlier node, it is listed again, because the move replaces its volume together with the volume's stamp, the file
  // that says so.
  const untoldNodeIds = record.earlierNodeIds.filter((id) => id === nodeId || record.untoldNodeIds.includes(id));
  return { ...record, copyingTo: nodeId, unsettledNodeIds, untoldNodeIds };
}

/**
 * Returns the record for the time after a failed move. The volume stays on its node, and both nodes are added to
 * `unsettledNodeIds`, because they may have something to clean up.
 */
export function recordAfterFailedMove(record: DataRecord): DataRecord {
  const { nodeId, earlierNodeIds } = record;
  const unsettledNodeIds = [...new Set([...record.unsettledNodeIds, moveTarget(record), nodeId])];
  // All earlier nodes are told again that their volumes are outdated, because the move's target may be one of them. To
  // undo the move, the target creates its volume again from the saved files. That volume has no stamp, and so nothing
  // marks it as outdated any more.
  return { ...record, movingTo: '', copyingTo: '', unsettledNodeIds, untoldNodeIds: earlierNodeIds };
}

/**
 * Returns the record for the moment when a move's copy is complete. It names the target as the volume's node, and has
 * `arriving` set until the target confirms that it keeps the copy.
 * @param aside the volume that gets the files which the target had under the name, if they are kept.
 */
export function recordAfterSwitch(record: DataRecord, moveId: string, aside: string, nowMs: number): DataRecord {
  const { volume, movingTo } = record;
  const cleared = withFormerAt(record, { nodeId: movingTo, name: volume }, { nodeId: movingTo, name: aside });
  const left = withCurrentDeparted({ ...cleared, lineId: record.lineId || moveId }, departure(CopyCause.MOVE, nowMs));
  const moved = recordAfterAssigning(left, movingTo);
  return { ...moved, moveId, arriving: true, unsettledNodeIds: [...moved.unsettledNodeIds, movingTo] };
}

/**
 * Returns the record with another node. The previous node is added to `earlierNodeIds`, and to the nodes that have yet
 * to be told that their copy is outdated.
 * @param others further nodes whose volume of this name is outdated from now on.
 */
export function recordAfterAssigning(record: DataRecord, nodeId: string, others: readonly string[] = []): DataRecord {
  const earlier = new Set([record.nodeId, ...others, ...record.earlierNodeIds]);
  const earlierNodeIds = [...earlier].filter((id) => id !== nodeId && id !== '').slice(0, EARLIER_MAX);
  const unchecked = { check: undefined, isNew: false, untoldNodeIds: earlierNodeIds, ...CHOSEN };
  return recordAfterSettling({ ...record, ...unchecked, nodeId, movingTo: '', copyingTo: '', earlierNodeIds }, nodeId);
}

/** Returns the record for the time after this node has kept or undone the copy of a move. */
export function recordAfterSettling(record: DataRecord, nodeId: string): DataRecord {
  const unsettledNodeIds = record.unsettledNodeIds.filter((id) => id !== nodeId);
  return { ...record, unsettledNodeIds, settleError: '', arriving: record.arriving && nodeId !== record.nodeId };
}

/** The nodes that may have a partial copy from a failed move. The volume's node and a current target are left out. */
export function nodesWithLeftovers({ unsettledNodeIds, nodeId, copyingTo }: DataRecord): readonly string[] {
  return unsettledNodeIds.filter((id) => id !== nodeId && id !== copyingTo);
}

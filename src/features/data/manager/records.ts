import type { DataRecord } from '../../../api/index.js';
import { by, type Batch } from '../../../store/index.js';
import { moveTarget, putDataRecord } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { hasLocalVolumes, repin } from './users.js';

/** Number of earlier nodes that a record remembers. */
const EARLIER_MAX = 8;

/** Writes records in one transaction, and the pins with them as far as it has space. */
export function writeRecords(batch: Batch, records: readonly DataRecord[], { random }: Pick<DataDeps, 'random'>): void {
  const services = batch.update((tx) => {
    for (const record of records) putDataRecord(tx, random, record);
    return tx.find('service', by.all()).filter(hasLocalVolumes);
  });
  for (const { id } of services) repin(batch, id);
}

/**
 * The record while a node gets a copy and the tasks still run. That node is unsettled from now on, so that any later
 * leader has it clean up.
 */
export function copying(record: DataRecord, nodeId: string): DataRecord {
  const unsettledNodeIds = [...new Set([...record.unsettledNodeIds, nodeId])];
  const untoldNodeIds = record.earlierNodeIds.filter((id) => id === nodeId || record.untoldNodeIds.includes(id));
  return { ...record, copyingTo: nodeId, unsettledNodeIds, untoldNodeIds };
}

/**
 * The record after a move that has failed. The volume stays on its node, and both nodes may have something to clean up.
 */
export function abandoned(record: DataRecord): DataRecord {
  const { nodeId, earlierNodeIds } = record;
  const unsettledNodeIds = [...new Set([...record.unsettledNodeIds, moveTarget(record), nodeId])];
  // An outdated copy that the target brings back has lost its stamp.
  return { ...record, movingTo: '', copyingTo: '', unsettledNodeIds, untoldNodeIds: earlierNodeIds };
}

/** The record after a complete copy. The target has the volume from now on, and has yet to confirm that. */
export function switched(record: DataRecord, moveId: string): DataRecord {
  const { movingTo } = record;
  const moved = assigned(record, movingTo);
  return { ...moved, moveId, arriving: true, unsettledNodeIds: [...moved.unsettledNodeIds, movingTo] };
}

/**
 * The record with another node. The previous one becomes an earlier node, which has yet to learn that its copy is
 * outdated.
 * @param others more nodes whose volume of this name no longer counts.
 */
export function assigned(record: DataRecord, nodeId: string, others: readonly string[] = []): DataRecord {
  const earlier = new Set([record.nodeId, ...others, ...record.earlierNodeIds]);
  const earlierNodeIds = [...earlier].filter((id) => id !== nodeId && id !== '').slice(0, EARLIER_MAX);
  const unchecked = { check: undefined, isNew: false, untoldNodeIds: earlierNodeIds };
  return settled({ ...record, ...unchecked, nodeId, movingTo: '', copyingTo: '', earlierNodeIds }, nodeId);
}

/** The record after this node has kept or undone its copy. */
export function settled(record: DataRecord, nodeId: string): DataRecord {
  const unsettledNodeIds = record.unsettledNodeIds.filter((id) => id !== nodeId);
  return { ...record, unsettledNodeIds, settleError: '', arriving: record.arriving && nodeId !== record.nodeId };
}

/** The other nodes that may have a half copy. */
export function nodesWithLeftovers({ unsettledNodeIds, nodeId, copyingTo }: DataRecord): readonly string[] {
  return unsettledNodeIds.filter((id) => id !== nodeId && id !== copyingTo);
}

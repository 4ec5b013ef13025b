import type { DataRecord } from '../../../api/index.js';
import { by, type Batch } from '../../../store/index.js';
import {
  copyAt,
  moveTarget,
  putDataRecord,
  standbyOf,
  withCopy,
  withMovedTo,
  withoutStandby,
  withoutVolume,
  withSetAside,
} from '../model/index.js';
import type { DataDeps } from './deps.js';
import { hasLocalVolumes, repin } from './users.js';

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
  return { ...record, copyingTo: nodeId, unsettledNodeIds };
}

/**
 * Returns the record for the time after a failed move. The volume stays on its node, and both nodes are added to
 * `unsettledNodeIds`, because they may have something to clean up.
 */
export function recordAfterFailedMove(record: DataRecord): DataRecord {
  const nodeId = moveTarget(record);
  const unsettledNodeIds = [...new Set([...record.unsettledNodeIds, nodeId, record.nodeId])];
  // To undo the move, the target creates its volume again from the saved files. That volume has no stamp, and so
  // nothing marks it as outdated any more.
  const untold = withCopy(record, copyAt(record, { nodeId, name: record.volume }), { toldId: '' });
  return { ...untold, movingTo: '', copyingTo: '', unsettledNodeIds };
}

/** The files that the target of a move has under the volume's name, and keeps. */
export interface KeptFiles {
  readonly copyId: string;
  /** The volume that gets them. */
  readonly aside: string;
}

/**
 * Returns the record for the moment when a move's copy is complete. It names the target as the volume's node, and has
 * `arriving` set until the target confirms that it keeps the copy.
 */
export function recordAfterSwitch(
  record: DataRecord,
  moveId: string,
  kept: KeptFiles | undefined,
  nowMs: number,
): DataRecord {
  const { volume: name, movingTo: nodeId } = record;
  const replaced = copyAt(record, { nodeId, name });
  const rest = replaced?.id === kept?.copyId ? record : withoutVolume(record, replaced);
  const cleared = kept === undefined ? rest : withSetAside(rest, nodeId, kept.aside);
  const emptied = standbyOf(cleared)?.nodeId === nodeId ? withoutStandby(cleared) : cleared;
  const moved = recordAfterAssigning(withMovedTo(emptied, nodeId, nowMs), nodeId);
  return { ...moved, moveId, arriving: true, unsettledNodeIds: [...moved.unsettledNodeIds, nodeId] };
}

/** Returns the record with the node of its new current copy, which has yet to be checked. */
export function recordAfterAssigning(record: DataRecord, nodeId: string): DataRecord {
  const unchecked = { check: undefined, isNew: false, isTentative: false };
  return recordAfterSettling({ ...record, ...unchecked, nodeId, movingTo: '', copyingTo: '' }, nodeId);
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

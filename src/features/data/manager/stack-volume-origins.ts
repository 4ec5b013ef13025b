import { NAMESPACE_LABEL, type DataRecord } from '../../../api/index.js';
import { PREVIEW_LABEL } from '../../../specs/labels.js';
import {
  baseName,
  checkOf,
  DATA_MOVE_LABEL,
  earlierNodesOf,
  isAt,
  nodesLeftByScaling,
  OLD_COPY_LABEL,
  OLD_COPY_STACK_LABEL,
  RESTORE_ASIDE_CONTENT,
  undoCopy,
  wasRemoved,
  isStandbyName,
  STANDBY_OF_LABEL,
  type DeletionFacts,
  type VolumeInstance,
} from '../model/index.js';

type Origin = DeletionFacts['origin'];

/** What the swarm has stored about a volume. */
export interface VolumeRecords {
  readonly stack: string;
  readonly record: DataRecord | undefined;
  /** The node on which the stack has taken the volume over from Compose, if it has. */
  readonly projectNodeId: string | undefined;
}

/**
 * Whether the stack has created this instance of a volume on a node, was given it, or neither as far as the records
 * show. The instance may also be a leftover, which is a volume that a restore or a move has created beside the real
 * one.
 */
export function originOf(copy: VolumeInstance, records: VolumeRecords): Origin {
  const { stack, record, projectNodeId } = records;
  const isAdopted = copy.nodeId === projectNodeId;
  if (copy.name !== baseName(copy)) return isOwnLeftover(copy, records) ? 'made' : 'unknown';
  // The label shows that a task of the stack has created the volume: an engine gives a volume the labels of the mount
  // that creates it.
  const isMadeByTask = copy.labels[NAMESPACE_LABEL] === stack;
  if (isMadeByTask && PREVIEW_LABEL in copy.labels) return 'made';
  if (record === undefined) {
    if (isAdopted) return 'given';
    return isMadeByTask ? 'made' : 'unknown';
  }
  // On a node that the record does not know, even the stack's label proves nothing. It may be from an earlier stack of
  // the same name, whose volumes were handed back to Compose.
  const knownNodeIds = [record.nodeId, ...earlierNodesOf(record), ...nodesLeftByScaling(record)];
  if (!knownNodeIds.includes(copy.nodeId)) return 'unknown';
  if (isMadeByTask) return 'made';
  if (isReplaced(copy, record)) return 'unknown';
  if (isAdopted && !isMadeByMove(copy)) return 'given';
  if (record.keptFor?.stack === stack) return 'made';
  // A volume counts as the stack's only if it was taken over, or is named after the stack. Any other may be external.
  const isHandedOver = projectNodeId !== undefined || (record.stack === stack && copy.name.startsWith(`${stack}_`));
  if (!isHandedOver) return 'unknown';
  return isMadeByMove(copy) ? 'made' : 'given';
}

/**
 * Whether a move has created the volume. A volume that a failed move has put back does not count. The move's id in its
 * label ends in `.undone`.
 */
function isMadeByMove({ labels }: VolumeInstance): boolean {
  return labels[DATA_MOVE_LABEL]?.endsWith('.undone') === false;
}

/** Whether somebody has removed the recorded volume, and made another of its name. */
function isReplaced({ nodeId, stampId }: VolumeInstance, record: DataRecord): boolean {
  if (nodeId !== record.nodeId) return false;
  const recorded = checkOf(record)?.stampId ?? '';
  return wasRemoved(record) || (recorded !== '' && stampId !== undefined && stampId !== recorded);
}

/**
 * Whether a restore for this stack has set the volume aside, or it is the stack's standby copy. Other old copies do not count as the stack's, because they
 * were kept precisely since something else had written to them.
 */
function isOwnLeftover({ name, nodeId, labels }: VolumeInstance, { stack, record }: VolumeRecords): boolean {
  if (isStandbyName(name)) return labels[STANDBY_OF_LABEL] === stack;
  const replaced = undoCopy(record);
  if (replaced !== undefined && isAt(replaced, { name, nodeId })) return true;
  return labels[OLD_COPY_LABEL] === RESTORE_ASIDE_CONTENT && labels[OLD_COPY_STACK_LABEL] === stack;
}

import {
  CopyStanding,
  create,
  DataCopySchema,
  DataLoss_Fate,
  nodeName,
  taskState,
  TaskState,
  type DataLoss,
} from '../../../../api/index.js';
import {
  copiesOf,
  copyAt,
  dataRecord,
  isUncreated,
  localVolumesOf,
  lossOf,
  nodeTrouble,
  type LossAdvice,
} from '../../../data/model/index.js';
import type { Change } from './change.js';

/**
 * The warning that a change leaves the copy of a volume on one node behind. The checks cannot ask that node, so the loss
 * is certain only if a task runs on the copy.
 * @param outcome completes the sentence "pg on node1 has the current files, and".
 */
export function leftCopy(
  { tx, facts }: Change,
  { volume, nodeId }: Readonly<Record<'volume' | 'nodeId', string>>,
  outcome: string,
  advice: LossAdvice | undefined,
): DataLoss | undefined {
  const node = tx.get('node', nodeId);
  const listed = copiesOf(tx, volume).find((copy) => copy.name === volume && copy.nodeId === nodeId);
  // The list finds a volume without a record by the services that mount it, and `tx` may have them as after the change.
  const copy =
    listed ??
    create(DataCopySchema, {
      name: volume,
      hostname: node === undefined ? nodeId : nodeName(node),
      standing: CopyStanding.CURRENT,
      content: 'the current files',
    });
  const isInUse = facts.tasks.some(
    (task) => task.nodeId === nodeId && taskState(task) === TaskState.RUNNING && localVolumesOf(task).includes(volume),
  );
  const record = dataRecord(tx, volume);
  if (!isInUse && record && isUncreated(record, copyAt(record, { nodeId, name: volume }))) return undefined;
  const isSeen = isInUse && nodeTrouble(node) !== 'down';
  return lossOf({ ...copy, isSeen }, DataLoss_Fate.LEFT_BEHIND, outcome, advice);
}

import {
  CopyCause,
  DataCopy_Kind,
  type Copy,
  type DataCopy,
  type DataRecord,
  type Finding,
} from '../../../api/index.js';
import { argv, HOUR_MS, remedy, type Remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { copiesOf, departedMs, leftCopies, nodeTrouble } from '../model/index.js';
import { isMemberNeeded, otherMemberOn } from './member-moves.js';
import { returnCommand } from './old-copy-rules.js';

/** How long the doctor mentions a copy that a restore has left. `data ls` lists it until it is pruned. */
const NOTED_MS = 7 * 24 * HOUR_MS;

/**
 * Finds the copies that a restore has left on another node, which is ready. Such a node was mostly down during the
 * restore, and has come back with the newest writes. The finding lasts as long as `data prune` spares the copy.
 */
export function newerCopyFindings(tx: ReadTransaction, record: DataRecord, nowMs: number): readonly Finding[] {
  const isRestored = ({ isFound, departure }: Copy): boolean => !isFound && departure?.cause === CopyCause.RESTORE;
  if (!leftCopies(record).some(isRestored)) return [];
  return copiesOf(tx, record.volume).flatMap((copy) => {
    const { volume, kind, nodeId, hostname, content, entry } = copy;
    const sinceMs = departedMs(copy) ?? -Infinity;
    const isLeftByRestore = kind === DataCopy_Kind.VOLUME && isRestored(entry);
    if (!isLeftByRestore || nowMs >= sinceMs + NOTED_MS || nodeTrouble(tx.get('node', nodeId)) !== undefined) return [];
    return {
      id: `data-copy:${volume}:${nodeId}`,
      severity: 'note',
      code: 'data-newer-copy',
      subject: volume,
      what: `volume ${volume} on ${hostname} has ${content}`,
      why: 'the tasks use the restored volume, which lacks those writes',
      ...remedy(returnRemedy(tx, copy), deletionRemedy(record, copy)),
      sinceMs,
      nodeId,
      event: `${sinceMs}`,
    };
  });
}

function returnRemedy(tx: ReadTransaction, copy: DataCopy): Remedy | undefined {
  const command = returnCommand(tx, copy);
  if (command === undefined) return undefined;
  const other = otherMemberOn(tx, copy.volume, copy.nodeId);
  if (other !== undefined)
    return remedy(`to return to that copy, first move ${other} to another node, because each member needs its own`);
  return copy.isUndoTarget && isMemberNeeded(tx, copy.volume, copy.nodeId)
    ? remedy('to return to that copy, first repair the other members, because the group needs this one')
    : remedy('to return to that copy:', command);
}

/** `data prune` refuses a volume that is bound to a folder of the host. The nodes are not asked, but the record knows. */
function deletionRemedy(record: DataRecord, { volume, nodeId, hostname }: DataCopy): Remedy {
  const bound = leftCopies(record).findLast((copy) => copy.nodeId === nodeId && copy.directory !== '');
  if (bound !== undefined)
    return remedy(`if you do not need it, leave it: the swarm never deletes the host's folder ${bound.directory}`);
  return remedy('if you do not need it:', argv`swarmctl data prune ${volume} --node ${hostname}`);
}

import { CopyCause, CopyStanding, DataLoss_Fate, type DataCopy, type DataLoss } from '../../../api/index.js';
import { commandLine } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { isRefilledByGroup } from '../model/fellow-volumes.js';
import {
  dataRecord,
  isOvertaken,
  lossesOfCopies,
  moveCommand,
  servicesOf,
  spreadNodesOf,
  type KnownCopy,
} from '../model/index.js';
import { standbyLosses } from './standbys/findings.js';

/**
 * The copies that would leave the swarm with a node. The request must name them, except for caches, the copies of global
 * services, and those of members that their group refills.
 */
export function lossesWithNode(tx: ReadTransaction, nodeId: string, copies: readonly KnownCopy[]): DataLoss[] {
  const leaving = copies.filter((copy) => copy.nodeId === nodeId && !isHarmless(copy));
  const movable = leaving.filter((copy) => copy.standing === CopyStanding.CURRENT && isRecorded(tx, copy));
  const current = new Set(movable.map(({ volume }) => volume));
  const command = commandLine(moveCommand(movable.map(({ name }) => name)));
  const losses = lossesOfCopies(leaving, (copy) => {
    const first = copy.isSeen ? 'first' : 'bring the node back, and';
    const advice = movable.includes(copy)
      ? { text: `to keep it, ${first} run`, command }
      : { text: `to keep it, ${first} copy the files that you need`, command: '' };
    const isGuarded = (isRecorded(tx, copy) || isOfReplica(tx, copy)) && !isRefilledByGroup(tx, copy.volume, current);
    const fate = DataLoss_Fate.LEFT_BEHIND;
    return { fate, outcome: 'leaves the swarm with that node', ...(isGuarded && { advice, request: 'node rm' }) };
  });
  return [...losses, ...standbyLosses(tx, nodeId)];
}

function isRecorded(tx: ReadTransaction, { volume }: DataCopy): boolean {
  return dataRecord(tx, volume) !== undefined;
}

/** Whether a replica of a spread service stays with this copy, and would start empty on another node. */
function isOfReplica(tx: ReadTransaction, { volume, nodeId }: DataCopy): boolean {
  if (!spreadNodesOf(tx, volume).includes(nodeId)) return false;
  return servicesOf(tx, [volume]).some(({ spec }) => spec?.mode.case === 'replicated');
}

/** The source of a move on a node that is down. Nothing suggests that it has changed. */
function isHarmless({ isSeen, isOutdated, departure, entry }: KnownCopy): boolean {
  if (isOvertaken(entry)) return false;
  return !isSeen && isOutdated && (departure?.cause === CopyCause.MOVE || departure?.cause === CopyCause.UNKNOWN);
}

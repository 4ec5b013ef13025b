// How the volumes that nodes have listed enter the stored list of copies. A stamp can know more than the list does,
// because the swarm may have been restored from an earlier backup.
import { CopyCause, CopyRole, msFromTimestamp, VolumeTrouble, type Copy, type DataRecord } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { foundCopy, withCopies, withCopy, withoutVolume, withRejoined } from './copy-changes.js';
import {
  copyAt,
  departedMs,
  departure,
  homeCopy,
  isAt,
  isGivenUp,
  isOvertaken,
  leftCopies,
  undoCopy,
} from './copy-list.js';
import { checkOf, moveTarget } from './data-record.js';
import { isNodeLost } from './data-records.js';
import { COPY_LABEL, OLD_COPY_LABEL } from './labels.js';
import { isAsideName, RESTORE_ASIDE_CONTENT } from './restore-volumes.js';
import { isSetAside, type CopySights, type VolumeInstance } from './seen-volumes.js';

/** Limits on what a node reports, because the record stores it. No file system has longer names. */
export const STAMP_ID_LENGTH_MAX = 64;
const NAME_LENGTH_MAX = 255;

/** Returns the record with an entry for each listed copy. It is the same record if the nodes tell nothing new. */
export function withReports(tx: ReadTransaction, record: DataRecord, sights: CopySights): DataRecord {
  const listed = listedCopies(record, sights.instances);
  const isMissing = (copy: Copy): boolean =>
    copy.isFound && sights.answeredNodeIds.has(copy.nodeId) && !listed.some((instance) => isAt(instance, copy));
  // Its machine has joined again. No task has used it under the earlier id, so the entry knows nothing else.
  const isFoundAgain = (copy: Copy): boolean =>
    copy.isFound &&
    listed.some((instance) => instance.nodeId !== copy.nodeId && isTwin(copy, instance)) &&
    isNodeLost(tx, copy.nodeId);
  const rest = record.copies.filter((copy) => isMissing(copy) || isFoundAgain(copy)).reduce(withoutVolume, record);
  const known = listed.reduce(
    (next, instance) => withInstance(tx, next, instance, sights),
    withUndoAside(tx, rest, listed),
  );
  return withRivals(known, listed);
}

/** Leaves out the temporary volumes of moves and restores. */
export function listedCopies(record: DataRecord, instances: readonly VolumeInstance[]): readonly VolumeInstance[] {
  return instances.filter((instance) => {
    const { name, nodeId, labels } = instance;
    if (copyAt(record, instance)?.role === CopyRole.CURRENT) return true;
    if (isSetAside(instance)) return name.length <= NAME_LENGTH_MAX;
    return name === record.volume && nodeId !== moveTarget(record) && !(COPY_LABEL in labels);
  });
}

/** The copy of a lost node that this is, because the machine has joined again. The name of an aside has its time. */
export function lostTwinOf(tx: ReadTransaction, record: DataRecord, found: VolumeInstance | Copy): Copy | undefined {
  return leftCopies(record).find(
    (copy) => !copy.isFound && copy.nodeId !== found.nodeId && isTwin(copy, found) && isNodeLost(tx, copy.nodeId),
  );
}

function isTwin({ name, stampId }: Copy, other: VolumeInstance | Copy): boolean {
  return name === other.name && (isAsideName(name) || (stampId !== '' && stampId === other.stampId));
}

function withInstance(
  tx: ReadTransaction,
  record: DataRecord,
  instance: VolumeInstance,
  sights: CopySights,
): DataRecord {
  const here = copyAt(record, instance);
  if (here?.role === CopyRole.CURRENT) return record;
  const own = [here, lostTwinOf(tx, record, instance)].find(
    (copy) => copy?.isFound === false && isSame(copy, instance, sights),
  );
  if (own === undefined) return withFound(record, instance);
  return withCopy(own === here ? record : withRejoined(record, own, instance), own, newsOfStamp(own, instance));
}

/** Whether the node still has the files that were left. If it was told, and the mark is gone, they are other files. */
function isSame(copy: Copy, instance: VolumeInstance, { untoldIds }: CopySights): boolean {
  const { stampId, movedTo } = instance;
  if (stampId === undefined || isSetAside(instance)) return true;
  // A failed move puts the files back without their stamp, and the list may have missed the id of the next one.
  const hasOwnMark = (movedTo !== '' || instance.departure !== undefined) && departedMs(instance) === departedMs(copy);
  if (stampId !== '' && copy.stampId !== '' && stampId !== copy.stampId) return hasOwnMark;
  return movedTo !== '' || copy.toldId === '' || untoldIds?.has(copy.id) === true || !isGivenUp(copy);
}

/** If the stamp tells of another departure than the list, the stamp is right: it names the node that got the files. */
function newsOfStamp(copy: Copy, instance: VolumeInstance): Partial<Copy> {
  if (instance.movedTo === '' || departedMs(instance) === undefined || !isGivenUp(copy)) return {};
  const { departure: why, overtakenBy } = stampFacts(instance);
  if (copy.departure?.cause === CopyCause.UNKNOWN) return { departure: why };
  // Without a stamp id, tasks may have used the copy in spite of its mark.
  const isAhead = copy.stampId !== '' && ![undefined, departedMs(instance)].includes(departedMs(copy));
  return isAhead ? { departure: why, overtakenBy } : {};
}

function stampFacts({ movedTo, departure: why }: VolumeInstance) {
  const { cause = CopyCause.UNKNOWN, at, backupAt, isDiscontinued = false, mayBeUnchanged = false } = why ?? {};
  const [atMs, backupMs] = [at, backupAt].map((time) => time && msFromTimestamp(time));
  const stored = { ...departure(cause, atMs, backupMs), isDiscontinued, mayBeUnchanged };
  return { departure: stored, overtakenBy: movedTo.slice(0, NAME_LENGTH_MAX) };
}

function withFound(record: DataRecord, instance: VolumeInstance): DataRecord {
  const here = copyAt(record, instance);
  const rest = withoutVolume(record, here);
  const found = foundCopy(rest, instance, instance.stampId?.slice(0, STAMP_ID_LENGTH_MAX));
  if (found.id === here?.id) return withCopy(record, here, stampFacts(instance));
  return withCopies(rest, [{ ...found, ...stampFacts(instance) }, ...rest.copies]);
}

/**
 * A restore onto a node that has joined again sets the volume's files aside there. If the list does not know when, it
 * does not know that either, and still names the node's old id.
 */
function withUndoAside(tx: ReadTransaction, record: DataRecord, listed: readonly VolumeInstance[]): DataRecord {
  const copy = undoCopy(record);
  if (copy?.role !== CopyRole.LEFT || copy.name !== record.volume) return record;
  if (departedMs(copy) !== undefined || !isNodeLost(tx, copy.nodeId)) return record;
  const restored = listed.find(({ name, stampId }) => name === record.volume && stampId === record.undo?.restoreId);
  const aside = listed
    .filter(({ nodeId, labels }) => nodeId === restored?.nodeId && labels[OLD_COPY_LABEL] === RESTORE_ASIDE_CONTENT)
    .sort((a, b) => compareTexts(a.name, b.name))
    .at(-1);
  if (aside === undefined || tx.get('node', aside.nodeId)?.description?.hostname !== copy.hostname) return record;
  return withCopy(withRejoined(record, copy, aside), copy, { stampId: '' });
}

/**
 * Only a volume's node gives it a stamp without a mark. So tasks have used a found copy that has one. If the list is
 * known or suspected to lack a part of the history, that copy may be the newest.
 */
function withRivals(record: DataRecord, listed: readonly VolumeInstance[]): DataRecord {
  const doubted = doubtedCopy(record, listed);
  if (doubted === undefined) return record;
  const known = record.copies.filter(({ role, isFound }) => role !== CopyRole.GONE && !isFound);
  const isUnmarked = ({ stampId, overtakenBy, departure: why }: Copy): boolean =>
    stampId !== '' && overtakenBy === '' && why?.cause === CopyCause.UNKNOWN;
  return record.copies
    .filter((copy) => copy.isFound && copy.name === record.volume && isUnmarked(copy))
    .filter((copy) => !known.some((other) => other.id === copy.rivalOfId || isTwin(other, copy)))
    .reduce((next, copy) => withCopy(next, copy, { rivalOfId: doubted.id }), record);
}

/** The last copy that may have been replaced without the list's knowledge. */
function doubtedCopy(record: DataRecord, listed: readonly VolumeInstance[]): Copy | undefined {
  const home = homeCopy(record);
  const instance = home && listed.find((one) => isAt(one, home));
  const isMarked = instance ? instance.movedTo !== '' : checkOf(record)?.trouble === VolumeTrouble.OUTDATED;
  if (isMarked || home?.isUnconfirmed === true) return home;
  return leftCopies(record).findLast((copy) => copy.isUnconfirmed || isOvertaken(copy));
}

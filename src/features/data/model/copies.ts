import {
  CopyCause,
  CopyRole,
  CopyStanding,
  create,
  DataCopy_Kind,
  DataCopySchema,
  NAMESPACE_LABEL,
  VolumeTrouble,
  type Copy,
  type DataCopy,
  type DataRecord,
  type Departure,
} from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import type { ReadTransaction } from '../../../store/index.js';
import { withCurrentAt, withHomeRejoined } from './copy-changes.js';
import {
  departure,
  hasHistory,
  heirsOf,
  homeCopy,
  isAt,
  isGivenUp,
  isUncreated,
  mayHaveBeenRestored,
} from './copy-list.js';
import { contentOfCause } from './copy-losses.js';
import { listedCopies, withReports } from './copy-reports.js';
import { checkOf, homeName, wasRemoved } from './data-record.js';
import { dataRecord, firstRecord, nodesUsing, servicesOf } from './data-records.js';
import { OLD_COPY_LABEL, OLD_COPY_STACK_LABEL } from './labels.js';
import { hasBeenUsed } from './last-use.js';
import { asideTimeMs, isAsideName, RESTORE_ASIDE_CONTENT } from './restore-volumes.js';
import { isSetAside, NO_SIGHTS, type CopySights, type VolumeInstance } from './seen-volumes.js';

/** After these, tasks use files that do not descend from the earlier ones. */
const BREAKS: readonly (CopyCause | undefined)[] = [CopyCause.RESTORE, CopyCause.UNDO, CopyCause.ASSIGN];

export type KnownCopy = DataCopy & {
  /** Its entry in the list. */
  readonly entry: Copy;
  /** What its node has listed. Undefined if that node has not answered, and for a folder of the host. */
  readonly instance: VolumeInstance | undefined;
  /** The entry of the copy whose place it may have taken without the knowledge of a restored swarm. */
  readonly predecessor: Copy | undefined;
};

/** A volume or a folder that has the files of an entry. For a folder, `instance` is the volume that remembers it. */
interface Files extends Pick<KnownCopy, 'kind' | 'name' | 'isOutdated' | 'entry' | 'instance'> {
  /** Undefined for a current copy. */
  readonly departure: Departure | undefined;
}

/** One volume and its copies. */
interface Family {
  readonly tx: ReadTransaction;
  /** Undefined unless the volume has one home. */
  readonly record: DataRecord | undefined;
  /** The stored list, with what the nodes have said. */
  readonly list: DataRecord;
  readonly all: readonly Files[];
}

/**
 * Says what each copy of a volume holds. The current copies come first. All commands that place, list, restore or delete
 * data read this. A standby copy is left out: `judgeStandby` decides about that.
 * @param sights what the nodes have said. Without them, only the stored list tells.
 */
export function copiesOf(tx: ReadTransaction, volume: string, sights = NO_SIGHTS): readonly KnownCopy[] {
  const record = dataRecord(tx, volume);
  const stored = record === undefined ? firstRecord(tx, volume) : followingStamp(record, sights);
  // A task that ignores the record, as that of a global service does, uses the volume of its own node.
  const inUse = [...nodesUsing(tx, volume)].reduce(
    (next, nodeId) => withCurrentAt(next, { nodeId, name: volume }),
    stored,
  );
  const list = withReports(tx, inUse, sights);
  const listed = listedCopies(list, sights.instances);
  const all = list.copies
    .filter(({ role }) => role === CopyRole.CURRENT || role === CopyRole.LEFT)
    .flatMap((entry) => {
      const instance = listed.find((one) => isAt(one, entry));
      const exists = instance !== undefined || mayExist(tx, entry, list, sights);
      const own = exists ? [volumeOf(entry, instance, { tx, record, list })] : [];
      return [...own, ...foldersOf(entry, instance, list, sights)];
    });
  const rank = ({ standing }: DataCopy): number => Number(standing !== CopyStanding.CURRENT);
  return all
    .map((files) => describe(files, { tx, record, list, all }))
    .sort((a, b) => rank(a) - rank(b) || compareTexts(a.name, b.name) || compareTexts(a.hostname, b.hostname));
}

/** Whether this is a current copy, its node has it, and it is the one that the list means. */
export function isIntactCurrent({ entry, instance, kind }: Files | KnownCopy, record: DataRecord | undefined): boolean {
  if (entry.role !== CopyRole.CURRENT || kind !== DataCopy_Kind.VOLUME || instance?.movedTo !== '') return false;
  const { trouble = VolumeTrouble.NONE, stampId = entry.stampId } = (record && checkOf(record)) ?? {};
  return trouble === VolumeTrouble.NONE && (stampId === '' || (instance.stampId ?? stampId) === stampId);
}

/** Whether the copy has the volume's name, and files that no other copy has replaced. */
export function holdsLatestFiles({ name, volume, isOutdated, standing }: DataCopy): boolean {
  return name === volume && !isOutdated && standing !== CopyStanding.CONTAINED;
}

/** A node that has joined again has a new id. Its copy is the current one, although tasks wait for `data assign`. */
function followingStamp(record: DataRecord, { instances }: CopySights): DataRecord {
  const recorded = homeCopy(record)?.stampId || undefined;
  const nodeIds = instances
    .filter(({ name, stampId = '', movedTo }) => name === record.volume && stampId === recorded && movedTo === '')
    .map(({ nodeId }) => nodeId);
  return nodeIds[0] === undefined || nodeIds.includes(record.nodeId) ? record : withHomeRejoined(record, nodeIds[0]);
}

/** For a copy that its node has not listed. One that is left on a removed node is out of the swarm's reach. */
function mayExist(tx: ReadTransaction, entry: Copy, list: DataRecord, { answeredNodeIds }: CopySights): boolean {
  const { role, nodeId, name, stampId } = entry;
  if (isUncreated(list, entry)) return false;
  // Nodes do not list an anonymous volume until it has a stamp.
  if (role === CopyRole.CURRENT) return !answeredNodeIds.has(nodeId) || (isAnonymousName(name) && stampId === '');
  return name !== '' && !answeredNodeIds.has(nodeId) && tx.get('node', nodeId) !== undefined;
}

function volumeOf(entry: Copy, instance: VolumeInstance | undefined, family: Omit<Family, 'all'>): Files {
  const { tx, record, list } = family;
  const { name, departure: listed = departure(CopyCause.UNKNOWN, undefined) } = entry;
  const mayBeShared = BREAKS.includes(listed.cause) && mayHaveBeenRestored(list, entry);
  const stored = mayBeShared ? { ...listed, mayBeUnchanged: true } : listed;
  const isMarked = Boolean(instance?.movedTo);
  const files = { kind: DataCopy_Kind.VOLUME, name, entry, instance };
  // Only a record keeps tasks from starting on an outdated copy. Without one, they have written to it.
  if (entry.role === CopyRole.CURRENT)
    return { ...files, departure: undefined, isOutdated: record !== undefined && isMarked };
  if (instance === undefined ? isAsideName(name) : isSetAside(instance)) {
    const aside = { ...files, kind: DataCopy_Kind.ASIDE };
    if (servicesOf(tx, [name]).length > 0) return { ...aside, departure: undefined, isOutdated: false };
    const cause = instance?.labels[OLD_COPY_LABEL] === RESTORE_ASIDE_CONTENT ? CopyCause.RESTORE : CopyCause.SET_ASIDE;
    return { ...aside, departure: stored.at ? stored : departure(cause, asideTimeMs(name)), isOutdated: true };
  }
  // Only the source of a move gets a fingerprint, so that proves a move that the list does not know.
  const otherWrites = instance?.details?.otherWrites ?? 'unknown';
  const hasFingerprint = isMarked && otherWrites !== 'unknown';
  const hasMoved = stored.cause === CopyCause.MOVE || (stored.cause === CopyCause.UNKNOWN && hasFingerprint);
  const causeOfMoved = otherWrites === 'some' ? CopyCause.OTHER_WRITER : CopyCause.MOVE;
  return {
    ...files,
    departure: { ...stored, cause: hasMoved ? causeOfMoved : stored.cause, at: stored.at ?? instance?.outdatedAt },
    isOutdated: isMarked || entry.overtakenBy !== '' || isGivenUp(entry),
  };
}

/** The host's folders that have files of the volume, and to which it is no longer bound. */
function foldersOf(entry: Copy, instance: VolumeInstance | undefined, list: DataRecord, sights: CopySights): Files[] {
  const { nodeId, directory } = entry;
  const folder = { kind: DataCopy_Kind.DIRECTORY, entry };
  // The data have moved away, and come back into a plain volume.
  if (instance !== undefined && instance.directory !== '' && !instance.hasDriver) {
    const why = departure(CopyCause.MOVE, undefined);
    return [{ ...folder, name: instance.directory, instance, departure: why, isOutdated: true }];
  }
  const isOutdated = entry.role !== CopyRole.CURRENT && isSucceeded(entry, list);
  const isUnbound = sights.answeredNodeIds.has(nodeId)
    ? !sights.instances.some((one) => one.nodeId === nodeId && one.directory === directory)
    : !isOutdated && wasRemoved(list);
  if (directory === '' || !isUnbound) return [];
  const why = departure(CopyCause.UNKNOWN, undefined);
  return [{ ...folder, name: directory, instance: undefined, departure: why, isOutdated }];
}

/** Whether tasks have got another volume since. An assignment of a removed one only allows them to create it. */
function isSucceeded(folder: Copy, { nodeId, copies }: DataRecord): boolean {
  const later = copies.slice(copies.indexOf(folder) + 1).filter(({ isFound }) => !isFound);
  return folder.nodeId !== nodeId || later.some(({ stampId, hasRun }) => stampId !== '' || hasRun);
}

function describe(files: Files, family: Family): KnownCopy {
  const { record, list } = family;
  const { kind, name, departure: why, isOutdated, entry } = files;
  const isFolder = kind === DataCopy_Kind.DIRECTORY;
  const instance = isFolder ? undefined : files.instance;
  const { labels = {}, hasDriver = false, directory = '' } = files.instance ?? {};
  const boundTo = hasDriver ? directory : '';
  const predecessor = list.copies.find(({ id, role }) => !isFolder && id === entry.rivalOfId && role !== CopyRole.GONE);
  const described = create(DataCopySchema, {
    id: entry.id,
    parentId: entry.parentId,
    volume: list.volume,
    kind,
    name,
    nodeId: entry.nodeId,
    hostname: hostnameOf(entry, family),
    directory: isFolder ? name : boundTo,
    departure: why,
    isSeen: files.instance !== undefined,
    isOutdated,
    isEmpty: instance?.details?.isEmpty === true && !hasDriver,
    mayEqualOther: why === undefined && (isOutdated || mayEqualOther(family)),
    isUndoTarget: !isFolder && entry.id === record?.undo?.copyId,
    stack: labels[OLD_COPY_STACK_LABEL] || record?.stack || labels[NAMESPACE_LABEL] || '',
    sizeBytes: instance?.details?.sizeBytes,
    ...judge(files, predecessor, family),
  });
  return { ...described, entry, instance, predecessor };
}

/** Whether the current copy may have only what it got from another one. */
function mayEqualOther({ record, all }: Family): boolean {
  return record !== undefined && (all.length > 1 || hasHistory(record)) && !hasBeenUsed(record);
}

function judge(files: Files, predecessor: Copy | undefined, family: Family): Pick<DataCopy, 'standing' | 'content'> {
  const { kind, departure: why, instance, entry, isOutdated } = files;
  const { volume } = family.list;
  const unknown = (content: string) => ({ standing: CopyStanding.UNKNOWN, content });
  // Its stamp knows of a move that the list does not.
  if (why === undefined && isOutdated) return { standing: CopyStanding.CURRENT, content: 'outdated files' };
  if (why === undefined) return { standing: CopyStanding.CURRENT, content: 'the current files' };
  if (kind === DataCopy_Kind.DIRECTORY && why.cause === CopyCause.MOVE)
    return unknown(`the files from before they moved into volume ${volume}`);
  if (kind === DataCopy_Kind.DIRECTORY)
    return unknown(`the ${isOutdated ? 'earlier' : 'current'} files of ${volume}, whose volume was removed there`);
  if (instance?.details?.isEmpty === true) return { standing: CopyStanding.CONTAINED, content: 'no files' };
  if (predecessor !== undefined)
    return unknown(`the newer files that have taken the place of those on ${hostnameOf(predecessor, family)}`);
  const { cause } = why;
  // A label says what was set aside, but not whether another copy has the same.
  const isUnexplained = entry.isFound || entry.departure?.cause === CopyCause.UNKNOWN || cause === CopyCause.MOVE;
  if (kind === DataCopy_Kind.ASIDE && isUnexplained)
    return unknown(instance?.labels[OLD_COPY_LABEL] || `earlier files of ${volume}`);
  if (cause === CopyCause.MOVE) return judgeMoved(files, family);
  if (cause === CopyCause.UNKNOWN && isOutdated)
    return unknown(`earlier files, perhaps with writes that the volume on ${homeOf(files, family)} lacks`);
  const isProved = instance !== undefined && cause !== CopyCause.UNKNOWN && !why.mayBeUnchanged;
  return { standing: isProved ? CopyStanding.OWN_WRITES : CopyStanding.UNKNOWN, content: contentOfCause(why) };
}

/** The source of a move is contained for as long as it is unchanged, and complete links lead to a listed copy. */
function judgeMoved({ entry, instance }: Files, family: Family): Pick<DataCopy, 'standing' | 'content'> {
  if (instance?.details?.otherWrites !== 'none')
    return { standing: CopyStanding.UNKNOWN, content: 'the files that a move has left, perhaps changed since' };
  const heir = heirOf(entry, family);
  if (heir === undefined)
    return { standing: CopyStanding.UNKNOWN, content: 'the files that a move has left, and perhaps their last copy' };
  const node = hostnameOf(heir, family);
  const place = heir.role === CopyRole.CURRENT ? node : `${heir.name} on ${node}`;
  return { standing: CopyStanding.CONTAINED, content: `outdated, moved to ${place}` };
}

/** The listed copy in which the moved files have ended up. One that a further move has left may be pruned itself. */
function heirOf(entry: Copy, { record, list, all }: Family): Copy | undefined {
  const isKept = (files: Files): boolean =>
    isIntactCurrent(files, record) || (files.instance !== undefined && BREAKS.includes(files.departure?.cause));
  // The links are about the files that the list has left, and tasks have written to these since.
  if (entry.overtakenBy !== '') return undefined;
  return heirsOf(list, entry).find((heir) => all.some((files) => files.entry === heir && isKept(files)));
}

/** The name of the node whose copy has taken the place of this one. */
function homeOf({ entry, instance }: Files, { tx, record }: Family): string {
  return record === undefined
    ? (instance?.movedTo ?? entry.overtakenBy)
    : homeName(record, tx.get('node', record.nodeId));
}

function hostnameOf({ nodeId, hostname }: Copy, { tx }: Family): string {
  return tx.get('node', nodeId)?.description?.hostname || hostname || nodeId;
}

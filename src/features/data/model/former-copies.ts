// How a record remembers the copies that have been current, and why each has stopped being so.
import {
  CopyCause,
  create,
  DepartureSchema,
  FormerCopySchema,
  msFromTimestamp,
  timestampFromMs,
  type DataRecord,
  type Departure,
  type FormerCopy,
} from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import { checkOf } from './data-record.js';
import { OLD_COPY_LABEL } from './labels.js';
import { asideTimeMs, isAsideName, RESTORE_ASIDE_CONTENT } from './restore-volumes.js';
import type { VolumeInstance } from './seen-volumes.js';

/** Number of former copies that a record remembers besides the one for an undo. Older ones are known by their stamps and labels. */
const FORMER_MAX = 16;

/** Where the files of a copy are. */
export type CopyPlace = Pick<FormerCopy, 'nodeId' | 'name'>;

export function departure(cause: CopyCause, atMs: number | undefined, backupMs?: number): Departure {
  return create(DepartureSchema, {
    cause,
    ...(atMs !== undefined && { at: timestampFromMs(atMs) }),
    ...(backupMs !== undefined && { backupAt: timestampFromMs(backupMs) }),
  });
}

export function isAt(copy: CopyPlace, { nodeId, name }: CopyPlace): boolean {
  return copy.nodeId === nodeId && copy.name === name;
}

/** Where the files are that the volume's last restore has replaced. */
export function undoPlaceOf({ replaced }: DataRecord): CopyPlace | undefined {
  return replaced && { nodeId: replaced.nodeId, name: replaced.volume };
}

/** Whether the swarm has deleted the files that an undo of the volume's last restore would bring back. */
export function areReplacedFilesDeleted(record: DataRecord | undefined): boolean {
  const place = record && undoPlaceOf(record);
  return place !== undefined && record?.formerCopies.some((one) => isAt(one, place) && one.isDeleted) === true;
}

/**
 * Adds the place that an undo returns to, if the former copies lack it. Returns the same record otherwise. Unless the
 * place's name tells when its files were replaced, the copy is {@link isUndated}.
 */
export function withUndoCopy(record: DataRecord): DataRecord {
  const { formerCopies, replaced } = record;
  const place = undoPlaceOf(record);
  if (replaced === undefined || place === undefined || formerCopies.some((one) => isAt(one, place))) return record;
  const { hostname, stampId } = replaced;
  const restored = departure(CopyCause.RESTORE, asideTimeMs(place.name));
  const former = create(FormerCopySchema, { ...place, hostname, stampId, departure: restored });
  return { ...record, formerCopies: [...formerCopies, former] };
}

/** Whether the copy is known only as the place that an undo returns to. Its node may never have marked it. */
export function isUndated({ departure: why }: FormerCopy): boolean {
  return why?.cause === CopyCause.RESTORE && why.at === undefined;
}

/** What the stamp of the copy on this node should say. Undefined if the record does not know why it has departed. */
export function departureOn(record: DataRecord, nodeId: string): Departure | undefined {
  const former = record.formerCopies.find((one) => isAt(one, { nodeId, name: record.volume }));
  if (former?.departure?.cause !== CopyCause.MOVE) return former?.departure;
  return { ...former.departure, isDiscontinued: former.lineId !== record.lineId };
}

/**
 * Whether the copy's stamp tells of a departure that the record does not know, as after the swarm was restored from an
 * earlier backup. The stamp is right then: it names the node that really got the files.
 */
export function isStampAhead(record: DataRecord, instance: VolumeInstance): boolean {
  const former = record.formerCopies.find((one) => isAt(one, instance));
  // Without a stamp id, tasks may have used the copy in spite of its mark.
  if (former?.departure?.at === undefined || former.stampId === '') return false;
  if (instance.movedTo === '' || instance.departure?.at === undefined) return false;
  return msFromTimestamp(instance.departure.at) !== msFromTimestamp(former.departure.at);
}

/**
 * Remembers the current copy as a former one. Call it before the record gets its new node.
 * @param place where the files are from now on, if they do not stay under the volume's name on the recorded node.
 */
export function withCurrentDeparted(
  record: DataRecord,
  why: Departure,
  place?: CopyPlace & { readonly hostname: string },
): DataRecord {
  const { nodeId, hostname, volume: name, lineId } = record;
  const where = place ?? { nodeId, hostname, name, stampId: checkOf(record)?.stampId ?? '' };
  return withFormer(record, create(FormerCopySchema, { ...where, departure: why, lineId }));
}

/**
 * Notes that other files than the current ones are used from now on. If they are those of a former copy, it is
 * forgotten, and the copies that moves have left of it are contained in the current one again.
 */
export function withOtherFiles(record: DataRecord, place: CopyPlace | undefined): DataRecord {
  const former = place && record.formerCopies.find((one) => isAt(one, place));
  const continuesLine = former !== undefined && !former.isDeleted && former.departure?.cause !== CopyCause.MOVE;
  const undoPlace = undoPlaceOf(record);
  return {
    ...record,
    formerCopies: record.formerCopies.filter((one) => one !== former),
    lineId: continuesLine ? former.lineId : '',
    replaced: place && undoPlace && isAt(place, undoPlace) ? undefined : record.replaced,
  };
}

/** Notes that the files of a former copy are at another place, as when they are set aside. */
export function withFormerAt(record: DataRecord, from: CopyPlace, to: CopyPlace): DataRecord {
  const formers = record.formerCopies;
  const former = formers.find((one) => isAt(one, from));
  if (former === undefined) return record;
  // A stamp stays with its volume, and does not follow the files.
  const stampId = from.name === to.name ? former.stampId : '';
  const { replaced } = record;
  const isUndoTarget = replaced !== undefined && isAt(from, { nodeId: replaced.nodeId, name: replaced.volume });
  return {
    ...record,
    formerCopies: formers.map((one) => (one === former ? { ...former, ...to, stampId } : one)),
    replaced: isUndoTarget ? { ...replaced, nodeId: to.nodeId, volume: to.name, stampId } : replaced,
  };
}

/** Notes that the swarm has deleted a copy. Returns the same record if it does not remember that copy. */
export function withFormerDeleted(record: DataRecord, place: CopyPlace): DataRecord {
  const formers = record.formerCopies;
  if (!formers.some((one) => isAt(one, place))) return record;
  return { ...record, formerCopies: formers.map((one) => (isAt(one, place) ? { ...one, isDeleted: true } : one)) };
}

/**
 * Notes why a copy on another node than the recorded one is no longer used. That node is told in the background.
 */
export function withCopyLeft(record: DataRecord, nodeId: string, hostname: string, why: Departure): DataRecord {
  const former = create(FormerCopySchema, { nodeId, hostname, name: record.volume, departure: why });
  return { ...withFormer(record, former), untoldNodeIds: [...new Set([...record.untoldNodeIds, nodeId])] };
}

/** Notes that scaling down has removed the replica that used the copy on this node. */
export function recordAfterScaling(record: DataRecord, nodeId: string, hostname: string, nowMs: number): DataRecord {
  return withCopyLeft(record, nodeId, hostname, departure(CopyCause.SCALING, nowMs));
}

/**
 * Finds a former copy again on a node that has joined under a new id, and notes that this node has yet to be told.
 * Returns the same record if the node does not have the copy.
 * @param instances what that node has of the volume.
 */
export function recordAfterRejoining(
  record: DataRecord,
  former: FormerCopy,
  instances: readonly VolumeInstance[],
): DataRecord {
  const isSame = ({ name, stampId }: VolumeInstance): boolean =>
    name === former.name && (isAsideName(name) || (former.stampId !== '' && stampId === former.stampId));
  const found = instances.find(isSame) ?? asideOfUndated(record, former, instances);
  if (found === undefined) return record;
  const { nodeId, name } = found;
  if (name === record.volume && nodeId === record.nodeId) return record;
  const next = withFormerAt(record, former, { nodeId, name });
  if (name !== record.volume) return next;
  const earlierNodeIds = record.earlierNodeIds.map((id) => (id === former.nodeId ? nodeId : id));
  return { ...next, earlierNodeIds, untoldNodeIds: [...new Set([...record.untoldNodeIds, nodeId])] };
}

/**
 * A restore onto a node that has joined again sets the volume's files aside there. An undated copy still names the
 * node's old id then.
 */
function asideOfUndated(record: DataRecord, former: FormerCopy, instances: readonly VolumeInstance[]) {
  if (!isUndated(former) || former.name !== record.volume) return undefined;
  const restored = instances.find(({ name }) => name === record.volume);
  if (restored?.stampId !== record.replaced?.restoreId) return undefined;
  return instances
    .filter(({ labels }) => labels[OLD_COPY_LABEL] === RESTORE_ASIDE_CONTENT)
    .sort((a, b) => compareTexts(a.name, b.name))
    .at(-1);
}

function withFormer(record: DataRecord, former: FormerCopy): DataRecord {
  const others = record.formerCopies.filter((one) => !isAt(one, former));
  const undoPlace = undoPlaceOf(record);
  const isKept = (one: FormerCopy, at: number): boolean =>
    at < FORMER_MAX || (undoPlace !== undefined && isAt(one, undoPlace));
  return { ...record, formerCopies: [former, ...others].filter(isKept) };
}

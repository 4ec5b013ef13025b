// Questions to the stored list of a volume's copies. `copy-changes.ts` makes every change of it.
import {
  CopyCause,
  CopyRole,
  create,
  DepartureSchema,
  msFromTimestamp,
  timestampFromMs,
  type Copy,
  type DataRecord,
  type Departure,
} from '../../../api/index.js';

/** Where the files of a copy are. Of the copies that are not gone, only one is at each place. */
export type CopyPlace = Pick<Copy, 'nodeId' | 'name'>;

export function isAt(copy: CopyPlace, { nodeId, name }: CopyPlace): boolean {
  return copy.nodeId === nodeId && copy.name === name;
}

export function departure(cause: CopyCause, atMs: number | undefined, backupMs?: number): Departure {
  return create(DepartureSchema, {
    cause,
    ...(atMs !== undefined && { at: timestampFromMs(atMs) }),
    ...(backupMs !== undefined && { backupAt: timestampFromMs(backupMs) }),
  });
}

/** When the copy has departed; undefined if that is unknown. */
export function departedMs({ departure: why }: { readonly departure?: Departure | undefined }): number | undefined {
  return why?.at && msFromTimestamp(why.at);
}

export function copyAt({ copies }: DataRecord, place: CopyPlace): Copy | undefined {
  return copies.find((copy) => copy.role !== CopyRole.GONE && isAt(copy, place));
}

/** One copy, unless the volume is spread. */
export function currentCopies({ copies }: DataRecord): readonly Copy[] {
  return copies.filter(({ role }) => role === CopyRole.CURRENT);
}

/** The current copy on the record's node. */
export function homeCopy(record: DataRecord): Copy | undefined {
  return currentCopies(record).find(({ nodeId }) => nodeId === record.nodeId);
}

/** Whether the copy is only a place, at which a task may create an empty volume. */
export function isUncreated({ isNew }: DataRecord, copy: Copy | undefined): boolean {
  return isNew && copy?.role === CopyRole.CURRENT && copy.isUncreated;
}

export function leftCopies({ copies }: DataRecord): readonly Copy[] {
  return copies.filter(({ role }) => role === CopyRole.LEFT);
}

/** The copy that the volume's last restore has replaced. It may be gone. */
export function undoCopy(record: DataRecord | undefined): Copy | undefined {
  return record?.copies.find(({ id }) => id === record.undo?.copyId);
}

/** Whether the swarm has deleted the files that an undo of the volume's last restore would bring back. */
export function areReplacedFilesDeleted(record: DataRecord | undefined): boolean {
  return undoCopy(record)?.role === CopyRole.GONE;
}

/** Whether a backup of that time may have been taken of the copy that has departed, after its last write. */
export function mayBeBackupOf(left: Departure | undefined, backupMs: number): boolean {
  return msFromTimestamp(left?.backupAt) < backupMs && backupMs <= msFromTimestamp(left?.at);
}

/** Whether a later restore has used a backup that may be of this copy. */
export function mayHaveBeenRestored({ copies }: DataRecord, { departure: left }: Copy): boolean {
  return copies.some(
    ({ departure: other }) =>
      mayBeBackupOf(left, msFromTimestamp(other?.backupAt)) && msFromTimestamp(left?.at) < msFromTimestamp(other?.at),
  );
}

/** Whether tasks have had other files under this name than the current ones. */
export function hasHistory({ copies }: DataRecord): boolean {
  return copies.some(({ role, isFound }) => role > CopyRole.CURRENT && !isFound);
}

/** Whether a command has given the copy up for another. Scaling up may use the copy of a removed replica again. */
export function isGivenUp({ role, isFound, departure: why }: Copy): boolean {
  return role > CopyRole.CURRENT && !isFound && why?.cause !== CopyCause.SCALING;
}

/** Whether the copy's stamp has told of a departure that no command in the list has ordered. */
export function isOvertaken({ isFound, overtakenBy }: Copy): boolean {
  return !isFound && overtakenBy !== '';
}

/** The nodes that had the volume before, the last one first. Their copies are outdated, or gone. */
export function earlierNodesOf(record: DataRecord): readonly string[] {
  const nodeIds = new Set(record.copies.toReversed().flatMap((copy) => (isGivenUp(copy) ? copy.nodeId : [])));
  const inUse = replicaNodesOf(record);
  return [...nodeIds].filter((id) => !inUse.includes(id));
}

/** The nodes on which removed replicas have left their copies of the volume. */
export function nodesLeftByScaling(record: DataRecord): readonly string[] {
  return leftCopies(record)
    .filter((copy) => copy.name === record.volume && !copy.isFound && !isGivenUp(copy))
    .map(({ nodeId }) => nodeId);
}

/** The nodes whose copies replicas use, or may use again. The record's node is first, and then the oldest copy's. */
export function replicaNodesOf(record: DataRecord): readonly string[] {
  const nodeIds = new Set([...currentCopies(record).map(({ nodeId }) => nodeId), ...nodesLeftByScaling(record)]);
  const byAge = new Set([record.nodeId, ...record.copies.map(({ nodeId }) => nodeId)]);
  return [...byAge].filter((id) => nodeIds.has(id));
}

/** The copies that may have taken this one's place without the knowledge of a restored swarm. */
export function rivalsOf({ copies }: DataRecord, copy: Copy | undefined): readonly Copy[] {
  return copies.filter(({ rivalOfId }) => rivalOfId === copy?.id);
}

/** The copies that began with all writes of this one, the oldest first. Parents stand before their children. */
export function heirsOf({ copies }: DataRecord, copy: Copy): readonly Copy[] {
  const line = new Map([[copy.id, copy]]);
  for (const one of copies) if (one.isComplete && line.has(one.parentId)) line.set(one.id, one);
  return [...line.values()].slice(1);
}

/** What the stamp of the copy on this node should say. Undefined if the list does not know why it has departed. */
export function departureOn(record: DataRecord, nodeId: string): Departure | undefined {
  const copy = copyAt(record, { nodeId, name: record.volume });
  if (copy?.departure === undefined || copy.departure.cause === CopyCause.UNKNOWN) return undefined;
  if (copy.departure.cause !== CopyCause.MOVE) return copy.departure;
  return { ...copy.departure, isDiscontinued: !heirsOf(record, copy).some(({ role }) => role === CopyRole.CURRENT) };
}

// Every change of the stored list of a volume's copies. Commands put these steps together.
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';

import {
  CopyCause,
  CopyRole,
  CopySchema,
  create,
  type Copy,
  type DataRecord,
  type Departure,
} from '../../../api/index.js';
import { copyAt, currentCopies, departedMs, departure, homeCopy, isAt, rivalsOf, type CopyPlace } from './copy-list.js';

const ID_DIGITS = 12;

/**
 * How many entries of each kind a record stores, so that it stays small. Of a copy that is dropped although it exists,
 * its node still tells.
 */
const ENTRIES_MAX = { gone: 32, found: 32, left: 128 };

/** Linux's PATH_MAX. A node reports the path, and the record stores it. */
const PATH_LENGTH_MAX = 4_096;

/** The numbers that `DataRecord` reserves. Those fields describe the list as it was when a migration made it. */
const RETIRED_FIELDS = [9, 12, 23, 72, 73, 110, 111, 120];

type CopyFields = Partial<Omit<Copy, '$typeName' | '$unknown'>>;

export function copyId(...facts: readonly unknown[]): string {
  return hash('sha256', JSON.stringify(facts)).slice(0, ID_DIGITS);
}

/** Returns the same record if the list is the same. */
export function withCopies(record: DataRecord, copies: readonly Copy[]): DataRecord {
  if (isDeepStrictEqual(copies, record.copies)) return record;
  const { $unknown = [], ...known } = record;
  const kept = $unknown.filter(({ no }) => !RETIRED_FIELDS.includes(no));
  return { ...known, copies: [...copies], ...(kept.length > 0 && { $unknown: kept }) };
}

export function withCopy(record: DataRecord, copy: Copy | undefined, fields: CopyFields): DataRecord {
  return withCopies(
    record,
    record.copies.map((one) => (one.id === copy?.id ? { ...one, ...fields } : one)),
  );
}

/** Adds a current copy. Its id depends on the times in the list, so a restored swarm issues none twice. */
function withNewCopy(record: DataRecord, nodeId: string, fields: CopyFields = {}): DataRecord {
  const { volume: name, copies } = record;
  const id = copyId(name, nodeId, ...copies.map((copy) => [copy.id, departedMs(copy)]));
  const copy = create(CopySchema, { id, role: CopyRole.CURRENT, nodeId, name, ...fields });
  return withCopies(record, [...copies, copy]);
}

/** An entry for files that no command has put at this place. Its id is the same whenever they are found. */
export function foundCopy({ volume, copies }: DataRecord, { nodeId, name }: CopyPlace, stampId = ''): Copy {
  const before = copies.filter((copy) => isAt(copy, { nodeId, name }) && !copy.isFound);
  const id = copyId(volume, nodeId, name, stampId, ...before.map((copy) => copy.id));
  const why = departure(CopyCause.UNKNOWN, undefined);
  return create(CopySchema, { id, role: CopyRole.LEFT, departure: why, nodeId, name, stampId, isFound: true });
}

/** Notes that the copy's volume no longer exists. Files in a directory of the host outlive it. */
export function withoutVolume(record: DataRecord, copy: Copy | undefined): DataRecord {
  if (copy === undefined) return record;
  if (copy.isFound) return withoutEntry(record, copy);
  if (copy.directory === '') return withCopy(record, copy, { role: CopyRole.GONE });
  const why = copy.departure ?? departure(CopyCause.UNKNOWN, undefined);
  return withCopy(record, copy, { role: CopyRole.LEFT, departure: why, name: '', stampId: '' });
}

function withoutEntry(record: DataRecord, copy: Copy): DataRecord {
  return withCopies(
    record,
    record.copies.filter(({ id }) => id !== copy.id),
  );
}

/**
 * Notes that no task uses the volume on this node any more, whether or not the list knew of it.
 * @param why undefined if no command has left it. It then counts as found, and is not marked as outdated.
 */
export function withLeftOn(record: DataRecord, nodeId: string, why?: Departure): DataRecord {
  const place = { nodeId, name: record.volume };
  const known = copyAt(record, place);
  const copy = known ?? foundCopy(record, place);
  return withCopy(known ? record : withCopies(record, [copy, ...record.copies]), copy, {
    role: CopyRole.LEFT,
    departure: why ?? departure(CopyCause.UNKNOWN, undefined),
    isFound: why === undefined,
    toldId: '',
    rivalOfId: '',
  });
}

/** Gives up the copies that tasks have used on these nodes, unless the list tells already what has become of them. */
export function withOutdatedOn(record: DataRecord, nodeIds: readonly string[]): DataRecord {
  const isKnown = (id: string): boolean =>
    record.copies.some(({ nodeId, isFound, role }) => nodeId === id && !isFound && role >= CopyRole.CURRENT);
  return [...new Set(nodeIds)]
    .filter((id) => !isKnown(id))
    .reduce((next, id) => withLeftOn(next, id, departure(CopyCause.UNKNOWN, undefined)), record);
}

/**
 * Notes that tasks use the files at this place from now on, under the volume's name. If the list has left a copy there,
 * a child takes its place. It is not complete after a move, because anything may have written to that copy since.
 */
export function withCurrentAt(record: DataRecord, place: CopyPlace): DataRecord {
  const parent = copyAt(record, place);
  if (parent?.role === CopyRole.CURRENT) return record;
  if (parent === undefined || parent.isFound) return withNewCopy(withoutVolume(record, parent), place.nodeId);
  const { id: parentId, stampId, directory } = parent;
  const isComplete = parent.departure?.cause !== CopyCause.MOVE && parent.overtakenBy === '';
  const undo = record.undo?.copyId === parentId ? undefined : record.undo;
  const rest = withCopy({ ...record, undo }, parent, { role: CopyRole.GONE });
  return withNewCopy(rest, place.nodeId, { parentId, isComplete, stampId, directory });
}

/** Notes that a verified copy of the current files is on this node, whose place is free, and that tasks use it. */
export function withMovedTo(record: DataRecord, nodeId: string, nowMs: number): DataRecord {
  const parentId = homeCopy(record)?.id ?? '';
  const left = withLeftOn(record, record.nodeId, departure(CopyCause.MOVE, nowMs));
  return withNewCopy(left, nodeId, { parentId, isComplete: true });
}

/** Notes that the volume on the record's node is not the recorded one. What has its name now descends from nothing. */
export function withOtherFiles(record: DataRecord): DataRecord {
  return withNewCopy(withoutVolume(record, homeCopy(record)), record.nodeId);
}

/** Notes that a node has put the files of the volume, which is left, into another volume. A stamp does not follow. */
export function withSetAside(record: DataRecord, nodeId: string, aside: string): DataRecord {
  const place = { nodeId, name: aside };
  const cleared = withoutVolume(record, copyAt(record, place));
  const copy = copyAt(cleared, { nodeId, name: record.volume });
  if (copy !== undefined && !copy.isFound) return withCopy(cleared, copy, { name: aside, stampId: '', directory: '' });
  const rest = withoutVolume(cleared, copy);
  return withCopies(rest, [{ ...foundCopy(rest, place), rivalOfId: copy?.rivalOfId ?? '' }, ...rest.copies]);
}

/** Notes that the copy's machine has joined again, and has another node id. */
export function withRejoined(record: DataRecord, copy: Copy | undefined, place: CopyPlace): DataRecord {
  const { nodeId, name } = place;
  return withCopy(withoutVolume(record, copyAt(record, place)), copy, { nodeId, name });
}

/** The same for the record's node. */
export function withHomeRejoined(record: DataRecord, nodeId: string): DataRecord {
  return { ...withRejoined(record, homeCopy(record), { nodeId, name: record.volume }), nodeId };
}

/**
 * Notes what the record's node has under the volume's name, after a check has accepted it.
 * @param stampId empty if it has no stamp.
 * @param path the directory to which the volume is bound; empty if the engine keeps its files.
 */
export function withAccepted(record: DataRecord, stampId: string, path: string): DataRecord {
  const home = homeCopy(record);
  if (home === undefined) return record;
  const directory = path.startsWith('/') && path.length < PATH_LENGTH_MAX ? path : '';
  const hasOtherStamp = home.stampId !== '' && stampId !== '' && stampId !== home.stampId;
  const next =
    hasOtherStamp || (home.directory !== '' && directory !== home.directory) ? withOtherFiles(record) : record;
  const folder = next.copies.find(
    (copy) => copy.role === CopyRole.LEFT && isAt(copy, { nodeId: home.nodeId, name: '' }) && copy.directory === path,
  );
  const bound = withCopy(next, folder, { role: CopyRole.GONE });
  return withCopy(bound, homeCopy(bound), { directory, ...(stampId !== '' && { stampId }) });
}

/** Ends all doubt about the current copy, because a user has chosen it. */
export function withHomeChosen(record: DataRecord): DataRecord {
  const home = homeCopy(record);
  const confirmed = withCopy(record, home, { isUnconfirmed: false });
  return rivalsOf(record, home).reduce((next, rival) => withCopy(next, rival, { rivalOfId: '' }), confirmed);
}

/** Notes that a task may write to the current copy on this node. */
export function withRunOn(record: DataRecord, nodeId: string): DataRecord {
  const copy = currentCopies(record).find((one) => one.nodeId === nodeId);
  return withCopy(record, copy, { hasRun: true });
}

/** Makes the copy on the record's node the only current one. So a new record gets its first copy. */
export function withHomeCopy(record: DataRecord): DataRecord {
  const { nodeId, volume: name, $unknown } = record;
  if (nodeId === '') return record;
  const alone = currentCopies(record)
    .filter((copy) => copy.nodeId !== nodeId)
    .reduce((next, copy) => withLeftOn(next, copy.nodeId), record);
  // The record may have yet to be migrated, as in a backup of the swarm.
  return { ...withCurrentAt(alone, { nodeId, name }), ...($unknown && { $unknown }) };
}

/** Drops the oldest entries beyond the limits. Their children take their parent, completely only if both links were. */
export function withinLimits(record: DataRecord): DataRecord {
  const kindOf = ({ role, isFound }: Copy) => (isFound ? 'found' : role === CopyRole.GONE ? 'gone' : 'left');
  const droppable = record.copies.filter(
    ({ id, role, rivalOfId }) => role > CopyRole.CURRENT && id !== record.undo?.copyId && rivalOfId === '',
  );
  const surplus = [...Map.groupBy(droppable, kindOf)].flatMap(([kind, own]) => own.slice(0, -ENTRIES_MAX[kind]));
  return surplus.reduce((next, { id }) => {
    const { parentId = '', isComplete = false } = next.copies.find((copy) => copy.id === id) ?? {};
    const relinked = (copy: Copy): Copy =>
      copy.parentId === id ? { ...copy, parentId, isComplete: copy.isComplete && isComplete } : copy;
    return withCopies(next, next.copies.filter((copy) => copy.id !== id).map(relinked));
  }, record);
}

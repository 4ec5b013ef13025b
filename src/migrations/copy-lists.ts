import { isDeepStrictEqual } from 'node:util';

import {
  CopyCause,
  CopyRole,
  CopySchema,
  create,
  DataRecordSchema,
  EarlierCopiesSchema,
  EarlierSpreadSchema,
  FormerCopySchema,
  fromBinary,
  SpreadRecordSchema,
  toBinary,
  UndoSchema,
  type Copy,
  type DataRecord,
  type EarlierCopies,
  type FormerCopy,
  type SpreadRecord,
} from '../api/index.js';
import {
  asideTimeMs,
  checkOf,
  copyId,
  dataRecords,
  departedMs,
  departure,
  forStorage,
  hasRunSince,
  homeCopy,
  isAt,
  isGivenUp,
  putDataRecord,
  recordInSpread,
  replicaNodesOf,
  spreadResources,
  withAccepted,
  withCopy,
  withHomeCopy,
  withLeftOn,
  withReplicasOn,
  withRunOn,
} from '../features/data/model/index.js';
import type { ReadTransaction } from '../store/index.js';
import type { Migration, Step } from './migration.js';

/**
 * Releases up to 0.15.0 kept a volume's history in the fields of `EarlierCopies` and `EarlierSpread`. This makes the
 * list of copies from them. It guesses no link, and what only a node knows is added when that node reports.
 *
 * The earlier fields stay, for a leader of 0.15.0, until the list next changes. That leader keeps the list without
 * reading it, so a record may also have a list that its earlier fields have overtaken.
 */
export const copyLists: Migration = (view) => [
  ...dataRecords(view).flatMap((record): Step[] => {
    const next = converted(view, record, withHomeCopy);
    return next === undefined ? [] : [(tx, random) => putDataRecord(tx, random, next)];
  }),
  ...spreadResources.all(view).flatMap((spread): Step[] => {
    const single = converted(view, recordInSpread(spread), (listed) => withReplicas(listed, spread));
    return single === undefined ? [] : [(tx, random) => spreadResources.put(tx, random, { ...spread, single })];
  }),
];

/**
 * Returns undefined if the record has its list already.
 * @param withCurrent adds the current copies that the list lacks.
 */
function converted(
  tx: ReadTransaction,
  record: DataRecord,
  withCurrent: (record: DataRecord) => DataRecord,
): DataRecord | undefined {
  const earlier = fromBinary(EarlierCopiesSchema, toBinary(DataRecordSchema, record));
  const listed = withHomeFacts(tx, withCurrent(withHistory(record, earlier)), earlier, record);
  if (isDeepStrictEqual(listed.copies, record.copies)) return undefined;
  return forStorage({ ...listed, ...(record.$unknown && { $unknown: record.$unknown }) }, (id) => tx.get('node', id));
}

/** The earlier fields decide about each place that they name. Other entries of the list stay, without being current. */
function withHistory(record: DataRecord, earlier: EarlierCopies): DataRecord {
  const formers = formersOf(record, earlier);
  const { replaced, lineId } = earlier;
  // The ids depend on all that is converted. So they show whether a leader of 0.15.0 has changed any of it since.
  const places = formers.map((former) => [former.nodeId, former.name, former.isDeleted, departedMs(former)]);
  const idOf = (at: number): string => copyId(record.volume, record.nodeId, record.moveId, lineId, places, at);
  const homeId = idOf(formers.length);
  if (formers.length === 0 || record.copies.some(({ id }) => id === homeId)) return record;
  const linkOf = (line: string, before: number) => {
    const at = formers.findLastIndex((one, index) => index < before && isMovedIn(one, line));
    return at < 0 ? {} : { parentId: idOf(at), isComplete: true };
  };
  const isTold = ({ nodeId, departure: why }: FormerCopy): boolean =>
    checkOf(record) !== undefined &&
    ![...earlier.untoldNodeIds, ...record.unsettledNodeIds].includes(nodeId) &&
    (why?.at !== undefined || why?.cause === CopyCause.UNKNOWN);
  const left = formers.map((former, at) => ({
    ...entryOf(former, idOf(at)),
    ...linkOf(former.lineId, at),
    toldId: isTold(former) ? homeId : '',
  }));
  const home = create(CopySchema, {
    id: homeId,
    role: CopyRole.CURRENT,
    nodeId: record.nodeId,
    hostname: record.hostname,
    name: record.volume,
    ...linkOf(lineId, formers.length),
    isUnconfirmed: record.copies.some((copy) => copy.isUnconfirmed),
  });
  const named = [...left, home];
  const others = record.copies
    .filter((copy) => copy.role !== CopyRole.GONE && !named.some((one) => isAt(one, copy)))
    .map((copy) => ({ ...copy, parentId: '', isComplete: false }));
  const target = replaced && left.find((copy) => isAt(copy, { nodeId: replaced.nodeId, name: replaced.volume }));
  const undo =
    target && create(UndoSchema, { copyId: target.id, restoreId: replaced.restoreId, server: replaced.server });
  const alone = others
    .filter(({ role }) => role === CopyRole.CURRENT)
    .reduce((next, { nodeId }) => withLeftOn(next, nodeId), { ...record, copies: others });
  return { ...record, copies: [...alone.copies, ...named], undo };
}

function isMovedIn({ lineId, departure: why }: FormerCopy, line: string): boolean {
  return line !== '' && lineId === line && why?.cause === CopyCause.MOVE;
}

/** All left copies that the earlier fields tell of, the oldest first. Before 0.15.0 they told only the nodes. */
function formersOf(record: DataRecord, earlier: EarlierCopies): readonly FormerCopy[] {
  const { formerCopies, replaced, earlierNodeIds } = earlier;
  const bare = (fields: Partial<Omit<FormerCopy, '$typeName'>>): FormerCopy =>
    create(FormerCopySchema, { name: record.volume, departure: departure(CopyCause.UNKNOWN, undefined), ...fields });
  const { nodeId = '', hostname = '', volume: name = '', stampId = '' } = replaced ?? {};
  const restored = bare({
    nodeId,
    hostname,
    name,
    stampId,
    departure: departure(CopyCause.RESTORE, asideTimeMs(name)),
  });
  const all = [...formerCopies, ...(replaced ? [restored] : []), ...earlierNodeIds.map((id) => bare({ nodeId: id }))];
  const own = all.filter(
    (one, at) => all.findIndex((other) => isAt(one, other)) === at && !isAt(one, { ...record, name: record.volume }),
  );
  // Both fields have the newest first. A node without a former copy is from before there were any.
  const age = (one: FormerCopy): number =>
    formerCopies.includes(one)
      ? formerCopies.indexOf(one)
      : formerCopies.length + earlierNodeIds.indexOf(one.nodeId) + 1;
  return own.toSorted((a, b) => age(b) - age(a));
}

function entryOf(former: FormerCopy, id: string): Copy {
  const { nodeId, hostname, name, stampId, departure: why = departure(CopyCause.UNKNOWN, undefined) } = former;
  const role = former.isDeleted ? CopyRole.GONE : CopyRole.LEFT;
  return create(CopySchema, { id, role, departure: why, nodeId, hostname, name, stampId });
}

/** Adds the nodes of a spread service's replicas. They have used a copy there, even if it was marked as outdated. */
function withReplicas(record: DataRecord, spread: SpreadRecord): DataRecord {
  const { nodeIds } = fromBinary(EarlierSpreadSchema, toBinary(SpreadRecordSchema, spread));
  const home = record.copies.length === 0 ? withHomeCopy(record) : record;
  const added = nodeIds.filter((id) => !replicaNodesOf(home).includes(id));
  return added.reduce(withRunOn, withReplicasOn(home, added));
}

/**
 * Gives the current copy its stamp and its directory, and tells whether tasks have used it.
 * @param stored the record as it was read.
 */
function withHomeFacts(
  tx: ReadTransaction,
  record: DataRecord,
  earlier: EarlierCopies,
  stored: DataRecord,
): DataRecord {
  const home = homeCopy(record);
  if (home === undefined) return record;
  const { nodeId = '', path = '', isOutdated = false } = earlier.boundDirectory ?? {};
  const isBound = nodeId === record.nodeId && !isOutdated;
  const directory = earlier.boundDirectory === undefined ? home.directory : isBound ? path : '';
  const accepted = withAccepted(record, checkOf(record)?.stampId ?? '', directory);
  const next = isBound || path === '' ? accepted : withFolder(accepted, nodeId, path);
  const isUnconfirmed = home.isUnconfirmed || earlier.isUnconfirmed || earlier.rivalHostname !== '';
  // The gate notes the first run in the lists that it has made. A restore of the swarm makes one too.
  const isNew = home.isUnconfirmed || !stored.copies.some(({ id }) => id === homeCopy(next)?.id);
  const arrivedMs = Math.max(0, ...next.copies.filter(isGivenUp).map((copy) => departedMs(copy) ?? 0));
  const hasRun = homeCopy(next)?.hasRun === true || (isNew && hasRunSince(tx, record, arrivedMs));
  return withCopy(next, homeCopy(next), { isUnconfirmed, hasRun });
}

/** Adds a directory to which the volume was bound, unless the list has it. */
function withFolder(record: DataRecord, nodeId: string, directory: string): DataRecord {
  if (record.copies.some((copy) => copy.nodeId === nodeId && copy.directory === directory)) return record;
  const why = departure(CopyCause.UNKNOWN, undefined);
  const id = copyId(record.volume, nodeId, directory);
  const folder = create(CopySchema, { id, role: CopyRole.LEFT, departure: why, nodeId, directory });
  return { ...record, copies: [folder, ...record.copies] };
}

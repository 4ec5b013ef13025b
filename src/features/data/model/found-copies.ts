// The first half of `copiesOf`: which copies a volume has, and why each is not the current one.
import {
  CopyCause,
  DataCopy_Kind,
  msFromTimestamp,
  TaskState,
  type DataRecord,
  type Departure,
  type FormerCopy,
  type Task,
} from '../../../api/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import type { ReadTransaction } from '../../../store/index.js';
import { checkOf, homeName, moveTarget, wasRemoved } from './data-record.js';
import { byLastUse, nodesUsing, servicesOf, tasksOfVolume } from './data-records.js';
import { departure, isAt, isStampAhead, isUndated, undoPlaceOf } from './former-copies.js';
import { COPY_LABEL, OLD_COPY_LABEL } from './labels.js';
import { asideTimeMs, isAsideName, RESTORE_ASIDE_CONTENT } from './restore-volumes.js';
import { isSetAside, type CopySights, type VolumeInstance } from './seen-volumes.js';
import { homeOfSpread, spreadRecord } from './spread-records.js';

export interface FoundCopy {
  readonly kind: DataCopy_Kind;
  readonly name: string;
  readonly nodeId: string;
  /** Undefined for a current copy. */
  readonly departure: Departure | undefined;
  readonly isOutdated: boolean;
  /** What its node has listed. For a folder of the host, that is the volume which remembers the folder. */
  readonly instance?: VolumeInstance;
  /** What the volume's record remembers of it. */
  readonly former?: FormerCopy | undefined;
  /** The node whose copy this one has replaced, if only the stamps know that: see {@link successorAmong}. */
  readonly predecessorId?: string;
}

interface Succession {
  readonly instance: VolumeInstance;
  readonly predecessorId: string;
}

/** Finds the copies that nodes have listed, and those that the store expects on the nodes that have not answered. */
export function findCopies(
  tx: ReadTransaction,
  volume: string,
  record: DataRecord | undefined,
  { instances, answeredNodeIds }: CopySights,
): readonly FoundCopy[] {
  const currentNodeIds = currentNodesOf(tx, volume, record, instances);
  const successor = record && successorAmong(tx, record, instances);
  const seen = instances.flatMap((instance): readonly FoundCopy[] => {
    const { name, nodeId, movedTo, labels } = instance;
    const folder = folderBeside(instance);
    // Only a record keeps tasks from starting on an outdated copy. Without one, they have written to it.
    const isOutdated = record !== undefined && movedTo !== '';
    if (name === volume && currentNodeIds.has(nodeId))
      return [{ ...currentCopy(volume, nodeId), isOutdated, instance }, ...folder];
    if (isSetAside(instance)) return [asideCopy(tx, instance, record)];
    const isBeingFilled = record !== undefined && moveTarget(record) === nodeId;
    if (name !== volume || isBeingFilled || COPY_LABEL in labels) return [];
    return [instance === successor?.instance ? successorCopy(successor) : unusedCopy(instance, record), ...folder];
  });
  // Nodes do not list an anonymous volume until it has a stamp.
  const mayBeUnlisted = isAnonymousName(volume) && !(record && checkOf(record)?.stampId);
  const mayHaveCurrent = (nodeId: string): boolean => !answeredNodeIds.has(nodeId) || mayBeUnlisted;
  // A single replica returns to the first copy of a spread service, even if the others have left its lost node.
  const firstId = record === undefined ? homeOfSpread(spreadRecord(tx, volume), (id) => tx.get('node', id)) : undefined;
  const expectedNodeIds = firstId === undefined ? [...currentNodeIds] : [...currentNodeIds, firstId];
  const expected = [
    ...expectedNodeIds.filter(mayHaveCurrent).map((nodeId) => currentCopy(volume, nodeId)),
    ...(record === undefined ? [] : rememberedCopies(record)).filter(
      ({ nodeId }) => !answeredNodeIds.has(nodeId) && tx.get('node', nodeId) !== undefined,
    ),
    ...copiesOfEarlierTasks(tx, volume, record).filter(
      ({ nodeId }) => !answeredNodeIds.has(nodeId) && !currentNodeIds.has(nodeId),
    ),
  ];
  const unseen = expected.filter(
    (copy, at) =>
      !seen.some((one) => isAt(one, copy) || (copy.former !== undefined && one.former === copy.former)) &&
      !expected.slice(0, at).some((one) => isAt(one, copy)),
  );
  return [...seen, ...unseen, ...unboundDirectory(record, { instances, answeredNodeIds })];
}

/** The nodes on which tasks use the volume, or will when they start. */
function currentNodesOf(
  tx: ReadTransaction,
  volume: string,
  record: DataRecord | undefined,
  instances: readonly VolumeInstance[],
): ReadonlySet<string> {
  if (record === undefined) return new Set([...nodesUsing(tx, volume), ...lastNodesOfReplicas(tx, volume)]);
  // A node that has joined again has a new id, and is recognized by the stamp.
  const recordedStampId = checkOf(record)?.stampId;
  const stamped = instances.filter(
    ({ name, stampId, movedTo }) => name === volume && Boolean(stampId) && stampId === recordedStampId && !movedTo,
  );
  const isOnHome = stamped.length === 0 || stamped.some(({ nodeId }) => nodeId === record.nodeId);
  const home = isOnHome ? record.nodeId : (stamped[0]?.nodeId ?? '');
  return new Set([home, ...nodesUsing(tx, volume)].filter((id) => id !== ''));
}

/**
 * The copy that has taken the place of another without the record's knowledge, as when the swarm is restored from an
 * earlier backup. The other is the recorded copy, or else the one to which an undo would return.
 */
function successorAmong(
  tx: ReadTransaction,
  record: DataRecord,
  instances: readonly VolumeInstance[],
): Succession | undefined {
  const copies = instances.filter(({ name }) => name === record.volume);
  const recorded = copies.find(({ nodeId }) => nodeId === record.nodeId);
  const others = copies.filter((copy) => copy !== recorded);
  const movedTo = recorded?.movedTo ?? checkOf(record)?.movedTo;
  if (movedTo) {
    const last = followMarks(tx, movedTo, others).at(-1);
    return last?.movedTo === '' ? { instance: last, predecessorId: record.nodeId } : undefined;
  }
  const undoPlace = undoPlaceOf(record);
  const replaced = undoPlace && others.find((copy) => isAt(copy, undoPlace));
  if (replaced === undefined || !isStampAhead(record, replaced)) return undefined;
  const last = followMarks(
    tx,
    replaced.movedTo,
    others.filter((copy) => copy !== replaced),
  ).at(-1);
  if (last === undefined) return undefined;
  // The restore has marked the copies on all earlier nodes, also one that a later move has put there.
  const isMarkedByRestore =
    last.movedTo === homeName(record, tx.get('node', record.nodeId)) &&
    !record.formerCopies.some(({ stampId }) => stampId === last.stampId);
  return last.movedTo === '' || isMarkedByRestore ? { instance: last, predecessorId: replaced.nodeId } : undefined;
}

/** The stamp of each outdated copy names the next node. Returns the copies along that way, as far as it is certain. */
function followMarks(
  tx: ReadTransaction,
  hostname: string,
  copies: readonly VolumeInstance[],
): readonly VolumeInstance[] {
  const [next, ...namesakes] = copies.filter(
    ({ nodeId }) => tx.get('node', nodeId)?.description?.hostname === hostname,
  );
  if (hostname === '' || next === undefined || namesakes.length > 0) return [];
  return [
    next,
    ...followMarks(
      tx,
      next.movedTo,
      copies.filter((copy) => copy !== next),
    ),
  ];
}

/** What the record remembers of that node is about earlier files, so none of it applies. */
function successorCopy({ instance, predecessorId }: Succession): FoundCopy {
  const why = departure(CopyCause.UNKNOWN, undefined);
  return { ...currentCopy(instance.name, instance.nodeId), instance, departure: why, predecessorId };
}

/** The node of the last task of each replica, so that a stopped service keeps its copies. */
function lastNodesOfReplicas(tx: ReadTransaction, volume: string): readonly string[] {
  const tasks = tasksOfReplicas(tx, volume);
  const replicas = Map.groupBy(tasks, ({ serviceId, slot, nodeId }) => `${serviceId} ${slot === 0n ? nodeId : slot}`);
  return [...replicas.values()].flatMap(([last]) => last?.nodeId ?? []);
}

/** The tasks that may have written to the volume, the last one first. */
function tasksOfReplicas(tx: ReadTransaction, volume: string): readonly Task[] {
  return byLastUse(tasksOfVolume(tx, volume)).filter(
    ({ desiredState, jobIteration }) => desiredState < TaskState.REMOVE && jobIteration === undefined,
  );
}

/** The copies on nodes where tasks have run, and of which the record says nothing. */
function copiesOfEarlierTasks(
  tx: ReadTransaction,
  volume: string,
  record: DataRecord | undefined,
): readonly FoundCopy[] {
  const known =
    record === undefined
      ? []
      : [record.nodeId, ...record.earlierNodeIds, ...record.formerCopies.map(({ nodeId }) => nodeId)];
  // A record follows a node that joins again to its new id, so it says nothing of the removed one either.
  const isUnknown = (id: string): boolean =>
    record === undefined || (!known.includes(id) && tx.get('node', id) !== undefined);
  return [...new Set(tasksOfReplicas(tx, volume).map(({ nodeId }) => nodeId))]
    .filter(isUnknown)
    .map((nodeId) => ({ ...currentCopy(volume, nodeId), departure: departure(CopyCause.UNKNOWN, undefined) }));
}

function currentCopy(name: string, nodeId: string): FoundCopy {
  return { kind: DataCopy_Kind.VOLUME, name, nodeId, departure: undefined, isOutdated: false };
}

function asideCopy(tx: ReadTransaction, instance: VolumeInstance, record: DataRecord | undefined): FoundCopy {
  const { name, nodeId, labels } = instance;
  const found = { kind: DataCopy_Kind.ASIDE, name, nodeId, instance };
  if (servicesOf(tx, [name]).length > 0) return { ...found, departure: undefined, isOutdated: false };
  const former = record?.formerCopies.find((one) => isAt(one, instance));
  const cause = labels[OLD_COPY_LABEL] === RESTORE_ASIDE_CONTENT ? CopyCause.RESTORE : CopyCause.SET_ASIDE;
  const why = former?.departure?.at === undefined ? departure(cause, asideTimeMs(name)) : former.departure;
  return { ...found, former, departure: why, isOutdated: true };
}

/** A copy that has the volume's name, and that no task uses. */
function unusedCopy(instance: VolumeInstance, record: DataRecord | undefined): FoundCopy {
  const { name, nodeId, stampId, movedTo, outdatedAt, details } = instance;
  // A node that has stamps and was told would have marked the copy. So an unmarked volume there is somebody else's.
  const mayBeRecorded = movedTo !== '' || stampId === undefined || record?.untoldNodeIds.includes(nodeId) === true;
  const formers = (record?.formerCopies ?? []).filter((one) => !one.isDeleted);
  // If that node was told, and the mark is gone, tasks have used the copy again since the record was written.
  const isUsedAgain =
    !mayBeRecorded && record?.formerCopies.some((one) => isAt(one, instance) && !isUndated(one)) === true;
  const former =
    formers.find((one) => !isUsedAgain && one.name === name && one.stampId !== '' && one.stampId === stampId) ??
    formers.find((one) => isAt(one, instance) && (mayBeRecorded || one.departure?.cause === CopyCause.SCALING));
  const recordedDeparture = record !== undefined && isStampAhead(record, instance) ? undefined : former?.departure;
  const stored = recordedDeparture ?? instance.departure ?? departure(CopyCause.UNKNOWN, undefined);
  // Only the source of a move gets a fingerprint, so that proves a move that the record does not know.
  const otherWrites = details?.otherWrites ?? 'unknown';
  const hasFingerprint = movedTo !== '' && otherWrites !== 'unknown';
  const hasMoved = stored.cause === CopyCause.MOVE || (stored.cause === CopyCause.UNKNOWN && hasFingerprint);
  const causeOfMoved = otherWrites === 'some' ? CopyCause.OTHER_WRITER : CopyCause.MOVE;
  const cause = hasMoved ? causeOfMoved : stored.cause;
  const isRecordedAsOutdated =
    former === undefined
      ? mayBeRecorded && record?.earlierNodeIds.includes(nodeId) === true
      : cause !== CopyCause.SCALING;
  return {
    kind: DataCopy_Kind.VOLUME,
    name,
    nodeId,
    instance,
    former,
    departure: { ...stored, cause, at: stored.at ?? outdatedAt },
    isOutdated: movedTo !== '' || isRecordedAsOutdated,
  };
}

/** The host's folder to which a volume was bound, before its data moved away and came back into a plain volume. */
function folderBeside(instance: VolumeInstance): readonly FoundCopy[] {
  const { directory: name, nodeId, hasDriver } = instance;
  if (name === '' || hasDriver) return [];
  const why = departure(CopyCause.MOVE, undefined);
  return [{ kind: DataCopy_Kind.DIRECTORY, name, nodeId, instance, departure: why, isOutdated: true }];
}

/** The host's folder to which the volume was bound, if no volume on its node tells of it any more. */
function unboundDirectory(
  record: DataRecord | undefined,
  { instances, answeredNodeIds }: CopySights,
): readonly FoundCopy[] {
  if (record?.boundDirectory === undefined) return [];
  const { nodeId, path: name } = record.boundDirectory;
  const isOutdated = record.boundDirectory.isOutdated || nodeId !== record.nodeId;
  const isUnbound = answeredNodeIds.has(nodeId)
    ? !instances.some((one) => one.nodeId === nodeId && one.directory === name)
    : !isOutdated && wasRemoved(record);
  const why = departure(CopyCause.UNKNOWN, undefined);
  return isUnbound ? [{ kind: DataCopy_Kind.DIRECTORY, name, nodeId, departure: why, isOutdated }] : [];
}

/** The other copies that the record knows of, newest first. */
function rememberedCopies(record: DataRecord): readonly FoundCopy[] {
  const formers = record.formerCopies;
  const remembered = formers
    // A move deletes the copy that it replaces if that is unchanged, so its aside may never have existed.
    .filter(
      ({ isDeleted, name, departure: why }) => !isDeleted && !(isAsideName(name) && why?.cause === CopyCause.MOVE),
    )
    .map((former) => ({
      kind: isAsideName(former.name) ? DataCopy_Kind.ASIDE : DataCopy_Kind.VOLUME,
      name: former.name,
      nodeId: former.nodeId,
      former,
      departure: former.departure ?? departure(CopyCause.UNKNOWN, undefined),
      isOutdated: former.departure?.cause !== CopyCause.SCALING,
    }));
  const earlier = record.earlierNodeIds
    .filter((nodeId) => !formers.some((one) => one.nodeId === nodeId))
    .map((nodeId) => ({
      ...currentCopy(record.volume, nodeId),
      departure: departure(CopyCause.UNKNOWN, undefined),
      isOutdated: true,
    }));
  return [...remembered, ...earlier];
}

/** When the copy has departed; undefined if that is unknown. */
export function departedMs({ departure: why }: { readonly departure?: Departure | undefined }): number | undefined {
  return why?.at && msFromTimestamp(why.at);
}

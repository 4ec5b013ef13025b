// Which copies `swarmctl data ls` shows as old ones, and which of them `swarmctl data prune` deletes.
import {
  CopyCause,
  CopyStanding,
  create,
  DataCopy_Kind,
  DataLoss_Fate,
  nameOf,
  NAMESPACE_LABEL,
  OldCopySchema,
  VolumeTrouble,
  type DataCopy,
  type DataRecord,
  type OldCopy,
} from '../../../api/index.js';
import { argv, commandLine, type Argv } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  checkOf,
  DATA_MOVE_LABEL,
  dataRecord,
  homeName,
  isAt,
  isIntactCurrent,
  isMoving,
  isStampAhead,
  judgeDeletion,
  lossOf,
  moveTarget,
  movingWord,
  nodeTrouble,
  OLD_COPY_LABEL,
  servicesOf,
  type CopyPlace,
  type KnownCopy,
} from '../model/index.js';
import { nodeName, withCompanions } from './rules.js';

/** What the rules need to know about the volume of a copy. */
interface VolumeFacts {
  readonly record: DataRecord | undefined;
  readonly hasCurrent: boolean;
  /** Whether a node has listed a copy of the volume that is not known to be outdated or recreated. */
  readonly hasLatest: boolean;
}

/**
 * Describes the old copies among the copies of one volume, and says of each whether it may be deleted. An old copy is
 * one that a node has, that no task uses, and that the swarm has a part in.
 */
export function oldCopiesAmong(tx: ReadTransaction, copies: readonly KnownCopy[]): readonly OldCopy[] {
  const record = copies[0] && dataRecord(tx, copies[0].volume);
  const facts = {
    record,
    hasCurrent: copies.some(({ standing }) => standing === CopyStanding.CURRENT),
    hasLatest: copies.some((copy) => (record ? isIntactCurrent(copy, record) : copy.isSeen && !copy.isOutdated)),
  };
  return copies.filter((copy) => isOldCopy(copy, facts)).map((copy) => describe(tx, copy, facts));
}

/** The command that makes tasks use the copy again. Undefined if there is none. */
export function returnCommand(
  tx: ReadTransaction,
  { volume, kind, hostname, isUndoTarget }: DataCopy,
): Argv | undefined {
  if (isUndoTarget) return argv`swarmctl data restore ${volume} --undo`;
  if (kind !== DataCopy_Kind.VOLUME || dataRecord(tx, volume) === undefined) return undefined;
  return argv`swarmctl data assign ${withCompanions(tx, [volume])} --node ${hostname}`;
}

/**
 * Warns before tasks get other files than the newest that the stamps know of. Every command that chooses a copy asks
 * this, because the records are older than the stamps after a restore of the swarm.
 * @param chosen where the files are that the tasks will get.
 */
export function successorWarnings(
  tx: ReadTransaction,
  volume: string,
  copies: readonly KnownCopy[],
  chosen: CopyPlace,
): readonly string[] {
  const own = copies.filter((copy) => copy.volume === volume);
  const target = own.find((copy) => isAt(copy, chosen));
  const successor = own.find(({ predecessorId }) => predecessorId !== undefined);
  const command = successor && returnCommand(tx, successor);
  if (successor?.predecessorId !== undefined && command !== undefined) {
    const fact = `${successor.hostname} has newer files of ${volume} than ${nodeName(tx, successor.predecessorId)}`;
    return successor === target ? [] : [`${fact}: to continue on that copy instead, run ${commandLine(command)}`];
  }
  const record = dataRecord(tx, volume);
  if (record === undefined || target?.instance === undefined || !isStampAhead(record, target.instance)) return [];
  const { movedTo } = target.instance;
  return [`${volume} on ${target.hostname} is outdated by a copy on ${movedTo}, and lacks what was written there`];
}

function isOldCopy(copy: KnownCopy, { record, hasCurrent }: VolumeFacts): boolean {
  const { standing, isSeen, isOutdated, departure, instance } = copy;
  if (!isSeen || standing === CopyStanding.CURRENT) return false;
  // The successor of the recorded copy is the one that tasks should use.
  if (copy.predecessorId !== undefined) return copy.predecessorId !== record?.nodeId;
  if (isOutdated || departure?.cause !== CopyCause.UNKNOWN) return true;
  // Only its name ties it to the volume. It may be a replica's, or belong to somebody else.
  if (instance === undefined || instance.hasDriver) return false;
  if (record === undefined) return hasCurrent;
  // The label of the stack is not enough, because the stack may have been renamed since a move created the volume.
  return instance.labels[NAMESPACE_LABEL] === record.stack || DATA_MOVE_LABEL in instance.labels;
}

function describe(tx: ReadTransaction, copy: KnownCopy, facts: VolumeFacts): OldCopy {
  const { name, nodeId, hostname, content, stack, sizeBytes, standing, departure } = copy;
  const doubt = lastCopyDoubt(tx, copy, facts) ?? ownerDoubt(tx, copy);
  const command = wasLeftWithItsWrites(copy) ? returnCommand(tx, copy) : undefined;
  const advice = command && { text: 'to return to it', command: commandLine(command) };
  const loss = lossOf(copy, DataLoss_Fate.DELETED, 'will be deleted', advice);
  const holds = standing === CopyStanding.OWN_WRITES ? `it has ${content}, and no other copy has` : `it has ${content}`;
  return create(OldCopySchema, {
    name,
    nodeId,
    hostname,
    content,
    stack,
    sizeBytes,
    standing,
    cause: departure?.cause ?? CopyCause.UNKNOWN,
    since: departure?.at,
    keepReason: keepReasonOf(tx, copy, facts.record) ?? '',
    warning: doubt ?? (loss === undefined ? '' : holds),
    loss,
  });
}

/** Whether nothing has taken the copy's files along when tasks have left it, as a move would have. */
function wasLeftWithItsWrites({ standing, departure, isOutdated }: KnownCopy): boolean {
  if (standing !== CopyStanding.UNKNOWN) return standing === CopyStanding.OWN_WRITES;
  return departure?.mayBeUnchanged === true || (departure?.cause === CopyCause.UNKNOWN && !isOutdated);
}

/** Why the copy must not be deleted, even on request; undefined if it may. */
function keepReasonOf(tx: ReadTransaction, copy: KnownCopy, record: DataRecord | undefined): string | undefined {
  const { name, nodeId, directory, instance } = copy;
  if (directory !== '') return `it is the host's folder ${directory}`;
  if (instance?.hasDriver === true) return 'it has a driver or driver options';
  // If the name has a record, tasks run only on the recorded node, and never on this copy. Without a record, a task of
  // a service that mounts the name may start on the copy.
  const [service] = dataRecord(tx, name) === undefined ? servicesOf(tx, [name]) : [];
  if (service !== undefined) return `service ${nameOf(service)} mounts it`;
  const user = instance?.details?.users.find(({ isTask, isRunning }) => isRunning || !isTask);
  if (user !== undefined) return `container ${user.name} mounts it`;
  if (record === undefined) return undefined;
  if (isMoving(record) || moveTarget(record) !== '') return `volume ${record.volume} is being ${movingWord(record)}`;
  if (record.unsettledNodeIds.includes(nodeId)) return 'its node has yet to clean up after a move';
  const isRecordOutdated = checkOf(record)?.trouble === VolumeTrouble.OUTDATED;
  return isRecordOutdated ? `the swarm does not know which node has the current ${record.volume}` : undefined;
}

/** Warns if the copy may be the last one of its volume, because the current one cannot be found on its node. */
function lastCopyDoubt(tx: ReadTransaction, copy: KnownCopy, { record, hasLatest }: VolumeFacts): string | undefined {
  if (hasLatest || copy.instance?.details?.isEmpty === true) return undefined;
  if (record === undefined) return copy.kind === DataCopy_Kind.ASIDE ? undefined : 'it may be the last copy';
  const home = tx.get('node', record.nodeId);
  const trouble = nodeTrouble(home);
  const why = trouble === 'down' || trouble === 'removed' ? `is ${trouble}` : 'may not have the current files';
  return `it may be the last copy, because ${homeName(record, home)} ${why}`;
}

/** Warns if somebody else may count on the copy. {@link judgeDeletion} words the reasons. */
function ownerDoubt(tx: ReadTransaction, copy: KnownCopy): string | undefined {
  const { kind, name, isOutdated, isUndoTarget, departure, instance } = copy;
  const isAside = kind === DataCopy_Kind.ASIDE;
  if (isAside && dataRecord(tx, name) !== undefined) return 'a service has mounted it, and may have written to it';
  const isOfSwarm = isAside
    ? isUndoTarget || instance?.labels[OLD_COPY_LABEL] !== undefined
    : isOutdated || departure?.cause === CopyCause.SCALING || copy.predecessorId !== undefined;
  const otherWrites = departure?.cause === CopyCause.OTHER_WRITER ? 'some' : 'none';
  const verdict = judgeDeletion({ origin: isOfSwarm ? 'given' : 'unknown', otherWrites });
  return verdict.action === 'delete' ? undefined : verdict.reason;
}

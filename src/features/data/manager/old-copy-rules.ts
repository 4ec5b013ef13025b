// Which copies `swarmctl data ls` shows as old ones, and which of them `swarmctl data prune` deletes.
import {
  CopyCause,
  CopyRole,
  CopyStanding,
  create,
  DataCopy_Kind,
  DataLoss_Fate,
  nameOf,
  NAMESPACE_LABEL,
  OldCopySchema,
  shownNodeName,
  VolumeTrouble,
  type DataCopy,
  type DataRecord,
  type OldCopy,
} from '../../../api/index.js';
import { argv, commandLine, listOf, refusal, type Argv } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  checkOf,
  DATA_MOVE_LABEL,
  dataRecord,
  homeName,
  isAt,
  isIntactCurrent,
  isMoving,
  isOvertaken,
  judgeDeletion,
  lossesOfCopies,
  moveTarget,
  movingWord,
  nodeTrouble,
  OLD_COPY_LABEL,
  servicesOf,
  silentNodes,
  type CopyPlace,
  type KnownCopy,
} from '../model/index.js';
import { withCompanions } from './rules.js';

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
  const successors = own.filter(({ predecessor }) => predecessor !== undefined);
  if (successors.length > 0) return successors.flatMap((copy) => (copy === target ? [] : successorText(tx, copy)));
  return target === undefined || !isOvertaken(target.entry) ? [] : [overtakenText(target)];
}

/**
 * Refuses a restore while a node that is up has newer files than the recorded copy. No undo would lead back to them,
 * because the record does not know them.
 */
export function checkNoSuccessor(tx: ReadTransaction, volume: string, copies: readonly KnownCopy[]): void {
  const successor = copies.find(
    (copy) => copy.volume === volume && copy.isSeen && copy.predecessor?.role === CopyRole.CURRENT,
  );
  if (successor === undefined) return;
  throw refusal(`a restore can only follow once tasks use the newest files. ${successorText(tx, successor)}`);
}

/**
 * Refuses an undo whose files are, or may be, older than others that the swarm has not known of since it was restored.
 * The user has asked for what the last restore has replaced, and has taken that for the newest files.
 */
export function checkUndoIsNewest(tx: ReadTransaction, volume: string, copies: readonly KnownCopy[]): void {
  const own = copies.filter((copy) => copy.volume === volume);
  const target = own.find(({ isUndoTarget }) => isUndoTarget);
  if (target === undefined) return;
  const older = target.kind === DataCopy_Kind.VOLUME && returnCommand(tx, { ...target, isUndoTarget: false });
  const anyway = older ? `. To use the older files all the same, run ${commandLine(older)}` : '';
  const successor = own.find(({ predecessor }) => predecessor?.id === target.id);
  if (successor !== undefined) {
    const prune = commandLine(argv`swarmctl data prune ${successor.name} --node ${successor.hostname}`);
    throw refusal(successorText(tx, successor) + (anyway || `. If you do not need it, first run ${prune}`));
  }
  const silent = listOf(silentNodes(tx).map(shownNodeName));
  if (silent === '' || !(isOvertaken(target.entry) || target.entry.isUnconfirmed)) return;
  const doubt = isOvertaken(target.entry)
    ? overtakenText(target)
    : `the swarm was restored, and ${silent} may have newer files of volume ${volume}`;
  throw refusal(`${doubt}: first bring back or remove ${silent}${anyway}`);
}

function overtakenText({ name, hostname, entry }: KnownCopy): string {
  return `${name} on ${hostname} is outdated by a copy on ${entry.overtakenBy}, and lacks what was written there`;
}

function successorText(tx: ReadTransaction, successor: KnownCopy): string {
  const { volume, hostname, predecessor } = successor;
  const fact = `${hostname} has newer files of ${volume} than ${predecessor?.hostname}`;
  const command = returnCommand(tx, successor);
  return command === undefined ? fact : `${fact}: to continue on that copy instead, run ${commandLine(command)}`;
}

function isOldCopy(copy: KnownCopy, { record, hasCurrent }: VolumeFacts): boolean {
  const { standing, isSeen, isOutdated, departure, instance } = copy;
  if (!isSeen || standing === CopyStanding.CURRENT) return false;
  // The successor of the recorded copy is the one that tasks should use.
  if (copy.predecessor !== undefined) return copy.predecessor.role !== CopyRole.CURRENT;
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
  const [loss] = lossesOfCopies([copy], () => ({ fate: DataLoss_Fate.DELETED, outcome: 'will be deleted', advice }));
  const holds = standing === CopyStanding.OWN_WRITES ? `it has ${content}, and no other copy has` : `it has ${content}`;
  return create(OldCopySchema, {
    copyId: copy.id,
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
    : isOutdated || departure?.cause === CopyCause.SCALING || copy.predecessor !== undefined;
  const otherWrites = departure?.cause === CopyCause.OTHER_WRITER ? 'some' : 'none';
  const verdict = judgeDeletion({ origin: isOfSwarm ? 'given' : 'unknown', otherWrites });
  return verdict.action === 'delete' ? undefined : verdict.reason;
}

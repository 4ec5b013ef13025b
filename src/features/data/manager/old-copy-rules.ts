import {
  create,
  nameOf,
  NAMESPACE_LABEL,
  OldCopySchema,
  timestampFromMs,
  VolumeTrouble,
  type DataRecord,
  type OldCopy,
  type VolumeUser,
} from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  asideTimeMs,
  checkOf,
  dataRecord,
  homeName,
  isAsideName,
  isMoving,
  judgeDeletion,
  moveTarget,
  movingWord,
  nodeTrouble,
  OLD_COPY_LABEL,
  OLD_COPY_STACK_LABEL,
  servicesOf,
  type DeletionFacts,
} from '../model/index.js';
import { nodeName } from './rules.js';
import { baseName, type VolumeInstance } from './stack-volume-rules.js';

/** What a node has found when it looked at the files of a copy. */
export interface CopyDetails {
  readonly sizeBytes: bigint | undefined;
  readonly users: readonly VolumeUser[];
  readonly otherWrites: DeletionFacts['otherWrites'];
}

/**
 * Whether the volume is an old copy: it holds files that the swarm has set aside, or its tasks now use a copy on
 * another node.
 */
export function isOldCopy(tx: ReadTransaction, volume: VolumeInstance): boolean {
  const record = dataRecord(tx, volume.name);
  if (record !== undefined && mayBeCurrentOn(record, volume.nodeId)) return false;
  if (isSetAside(volume) || volume.movedTo !== '') return true;
  // A node that can write stamps, the files that identify its volumes, records in them which copies are outdated. So a
  // volume there whose stamp does not say so is somebody else's. On any other node, a volume counts as outdated if the
  // record lists that node as an earlier one.
  const hasStamps = volume.stampId !== undefined;
  return !hasStamps && record?.earlierNodeIds.includes(volume.nodeId) === true;
}

/**
 * Whether the volume was created to hold files that the swarm has set aside. The other kind of old copy is the outdated
 * volume that a move leaves behind, which keeps its name.
 */
export function isSetAside({ name, labels }: VolumeInstance): boolean {
  return OLD_COPY_LABEL in labels || isAsideName(name);
}

/**
 * Describes an old copy, and says whether it may be deleted.
 * @param all the volumes of the nodes that have answered.
 * @param details undefined until the node has looked at the files.
 */
export function describeOldCopy(
  tx: ReadTransaction,
  copy: VolumeInstance,
  all: readonly VolumeInstance[],
  details: CopyDetails | undefined,
): OldCopy {
  const { name, nodeId, labels } = copy;
  const record = dataRecord(tx, baseName(copy));
  const asideMs = asideTimeMs(name);
  return create(OldCopySchema, {
    name,
    nodeId,
    hostname: nodeName(tx, nodeId),
    content: contentOf(tx, copy, record),
    stack: labels[OLD_COPY_STACK_LABEL] ?? record?.stack ?? labels[NAMESPACE_LABEL] ?? '',
    sizeBytes: details?.sizeBytes,
    since: asideMs === undefined ? copy.outdatedAt : timestampFromMs(asideMs),
    keepReason: keepReasonOf(tx, copy, record, details?.users ?? []) ?? '',
    warning: lastCopyWarning(tx, copy, record, all) ?? ruleWarning(copy, record, details) ?? '',
  });
}

function mayBeCurrentOn(record: DataRecord, nodeId: string): boolean {
  return record.nodeId === nodeId || moveTarget(record) === nodeId;
}

function contentOf(tx: ReadTransaction, copy: VolumeInstance, record: DataRecord | undefined): string {
  if (isSetAside(copy)) return copy.labels[OLD_COPY_LABEL] || `earlier files of ${baseName(copy)}`;
  const home = record === undefined ? copy.movedTo : homeName(record, tx.get('node', record.nodeId));
  return `outdated, moved to ${home}`;
}

/** Why the copy must not be deleted, even on request; undefined if it may. */
function keepReasonOf(
  tx: ReadTransaction,
  copy: VolumeInstance,
  record: DataRecord | undefined,
  users: readonly VolumeUser[],
): string | undefined {
  if (copy.hasDriver)
    return copy.directory === '' ? 'it has a driver or driver options' : `it is the host's folder ${copy.directory}`;
  // If the name has a record, tasks run only on the recorded node, and never on this copy. Without a record, a task of
  // a service that mounts the name may start on the copy.
  const [service] = dataRecord(tx, copy.name) === undefined ? servicesOf(tx, [copy.name]) : [];
  if (service !== undefined) return `service ${nameOf(service)} mounts it`;
  const user = users.find(({ isTask, isRunning }) => isRunning || !isTask);
  if (user !== undefined) return `container ${user.name} mounts it`;
  if (record === undefined) return undefined;
  if (isMoving(record) || moveTarget(record) !== '') return `volume ${record.volume} is being ${movingWord(record)}`;
  if (record.unsettledNodeIds.includes(copy.nodeId)) return 'its node has yet to clean up after a move';
  const isRecordOutdated = checkOf(record)?.trouble === VolumeTrouble.OUTDATED;
  return isRecordOutdated ? `the swarm does not know which node has the current ${record.volume}` : undefined;
}

/** Warns if the copy may be the last one of its volume, because the current volume cannot be found on its node. */
function lastCopyWarning(
  tx: ReadTransaction,
  copy: VolumeInstance,
  record: DataRecord | undefined,
  all: readonly VolumeInstance[],
): string | undefined {
  if (record === undefined && isSetAside(copy)) return undefined;
  const name = baseName(copy);
  const current = all.filter((one) => one.name === name && one.movedTo === '');
  if (record === undefined) return current.length > 0 ? undefined : 'it may be the last copy';
  const home = tx.get('node', record.nodeId);
  const isIntact = (checkOf(record)?.trouble ?? VolumeTrouble.NONE) === VolumeTrouble.NONE;
  if (isIntact && current.some(({ nodeId }) => nodeId === record.nodeId)) return undefined;
  const trouble = nodeTrouble(home);
  const why = trouble === 'down' || trouble === 'removed' ? `is ${trouble}` : 'may not have the current files';
  return `it may be the last copy, because ${homeName(record, home)} ${why}`;
}

/** The reason why {@link judgeDeletion} would not delete the copy. The user may accept this warning, and delete it. */
function ruleWarning(
  copy: VolumeInstance,
  record: DataRecord | undefined,
  details: CopyDetails | undefined,
): string | undefined {
  const otherWrites = details?.otherWrites ?? 'unknown';
  const verdict = judgeDeletion({ origin: originOf(copy, record), otherWrites, isRequested: true });
  return verdict.action === 'delete' ? undefined : verdict.reason;
}

/**
 * How the swarm has come by the copy, for {@link judgeDeletion}. An outdated copy counts as `given` and not as `made`,
 * because it keeps its name, under which Compose or a container outside the swarm may use it.
 */
function originOf(copy: VolumeInstance, record: DataRecord | undefined): DeletionFacts['origin'] {
  if (!isSetAside(copy)) return 'given';
  const isRecorded = record?.replaced?.volume === copy.name && record.replaced.nodeId === copy.nodeId;
  return isRecorded || OLD_COPY_LABEL in copy.labels ? 'made' : 'unknown';
}

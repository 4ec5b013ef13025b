import {
  CopyCause,
  CopyStanding,
  create,
  DataCopy_Kind,
  DataCopySchema,
  NAMESPACE_LABEL,
  VolumeTrouble,
  type DataCopy,
  type DataRecord,
} from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { contentOfCause } from './copy-losses.js';
import { checkOf, homeName } from './data-record.js';
import { dataRecord } from './data-records.js';
import { isAt, undoPlaceOf } from './former-copies.js';
import { departedMs, findCopies, type FoundCopy } from './found-copies.js';
import { DATA_MOVE_LABEL, OLD_COPY_LABEL, OLD_COPY_STACK_LABEL } from './labels.js';
import { hasBeenUsed } from './last-use.js';
import type { CopySights, VolumeInstance } from './seen-volumes.js';

const NO_SIGHTS: CopySights = { instances: [], answeredNodeIds: new Set() };

/** After these, tasks use files that do not descend from the earlier ones. */
const BREAKS: readonly (CopyCause | undefined)[] = [CopyCause.RESTORE, CopyCause.UNDO, CopyCause.ASSIGN];

/** A copy, and what its node has listed. A copy on a node that has not answered has no instance, nor has a folder. */
export type KnownCopy = DataCopy & Pick<FoundCopy, 'predecessorId'> & { readonly instance: VolumeInstance | undefined };

/** One volume and its copies. */
interface Family {
  readonly tx: ReadTransaction;
  readonly volume: string;
  readonly record: DataRecord | undefined;
  readonly all: readonly FoundCopy[];
}

/**
 * Lists every copy of a volume on every node, and says what each holds. The current copies come first. All commands
 * that place, list, restore or delete data read this list.
 * @param sights what the nodes have said. Without them, the list has what the records and the tasks tell.
 */
export function copiesOf(tx: ReadTransaction, volume: string, sights = NO_SIGHTS): readonly KnownCopy[] {
  const record = dataRecord(tx, volume);
  const all = findCopies(tx, volume, record, sights);
  const rank = ({ standing }: DataCopy): number => Number(standing !== CopyStanding.CURRENT);
  return all
    .map((copy) => describe(copy, { tx, volume, record, all }))
    .sort((a, b) => rank(a) - rank(b) || compareTexts(a.name, b.name) || compareTexts(a.hostname, b.hostname));
}

/** Whether this is the current copy, its node has it, and it is the one that the record means. */
export function isIntactCurrent(
  {
    departure,
    name,
    isOutdated,
    instance,
  }: Pick<KnownCopy | FoundCopy, 'departure' | 'name' | 'isOutdated' | 'instance'>,
  record: DataRecord,
): boolean {
  if (departure !== undefined || name !== record.volume || isOutdated || instance === undefined) return false;
  const { trouble = VolumeTrouble.NONE, stampId = '' } = checkOf(record) ?? {};
  return trouble === VolumeTrouble.NONE && (stampId === '' || (instance.stampId ?? stampId) === stampId);
}

/** Whether the copy has the volume's name, and files that no other copy has replaced. */
export function holdsLatestFiles({ name, volume, isOutdated, standing }: DataCopy): boolean {
  return name === volume && !isOutdated && standing !== CopyStanding.CONTAINED;
}

function describe(copy: FoundCopy, family: Family): KnownCopy {
  const { volume, record } = family;
  const { kind, name, nodeId, departure, isOutdated, former, predecessorId } = copy;
  const isFolder = kind === DataCopy_Kind.DIRECTORY;
  const instance = isFolder ? undefined : copy.instance;
  const { labels = {}, hasDriver = false, directory = '' } = copy.instance ?? {};
  const boundTo = hasDriver ? directory : '';
  const undoPlace = record && undoPlaceOf(record);
  const described = create(DataCopySchema, {
    volume,
    kind,
    name,
    nodeId,
    hostname: hostnameOf(copy, family),
    directory: isFolder ? name : boundTo,
    departure,
    isSeen: copy.instance !== undefined,
    isOutdated,
    mayEqualOther: departure === undefined && (isOutdated || mayEqualOther(family)),
    isUndoTarget: former !== undefined && undoPlace !== undefined && isAt(former, undoPlace),
    stack: labels[OLD_COPY_STACK_LABEL] || record?.stack || labels[NAMESPACE_LABEL] || '',
    sizeBytes: instance?.details?.sizeBytes,
    ...judge(copy, family),
  });
  return { ...described, instance, ...(predecessorId !== undefined && { predecessorId }) };
}

/** Whether the current copy may have only what it got from another one. */
function mayEqualOther({ tx, record, all }: Family): boolean {
  if (record === undefined || (all.length === 1 && record.formerCopies.length === 0)) return false;
  return !hasBeenUsed(tx, record);
}

function judge(copy: FoundCopy, family: Family): Pick<DataCopy, 'standing' | 'content'> {
  const { kind, departure, instance, former, isOutdated } = copy;
  const unknown = (content: string) => ({ standing: CopyStanding.UNKNOWN, content });
  // Its stamp knows of a move that the record does not.
  if (departure === undefined && isOutdated) return { standing: CopyStanding.CURRENT, content: 'outdated files' };
  if (departure === undefined) return { standing: CopyStanding.CURRENT, content: 'the current files' };
  if (kind === DataCopy_Kind.DIRECTORY && departure.cause === CopyCause.MOVE)
    return unknown(`the files from before they moved into volume ${family.volume}`);
  if (kind === DataCopy_Kind.DIRECTORY)
    return unknown(
      `the ${isOutdated ? 'earlier' : 'current'} files of ${family.volume}, whose volume was removed there`,
    );
  if (instance?.details?.isEmpty === true) return { standing: CopyStanding.CONTAINED, content: 'no files' };
  if (copy.predecessorId !== undefined) {
    const predecessor = hostnameOf({ nodeId: copy.predecessorId }, family);
    return unknown(`the newer files that have taken the place of those on ${predecessor}`);
  }
  const { cause } = departure;
  // A label says what was set aside, but not whether another copy has the same.
  if (kind === DataCopy_Kind.ASIDE && (former === undefined || cause === CopyCause.MOVE))
    return unknown(instance?.labels[OLD_COPY_LABEL] || `earlier files of ${family.volume}`);
  if (cause === CopyCause.MOVE) return judgeMoved(copy, family);
  if (cause === CopyCause.UNKNOWN && isOutdated)
    return unknown(`earlier files, perhaps with writes that the volume on ${homeOf(copy, family)} lacks`);
  const isProved = instance !== undefined && cause !== CopyCause.UNKNOWN && !departure.mayBeUnchanged;
  return { standing: isProved ? CopyStanding.OWN_WRITES : CopyStanding.UNKNOWN, content: contentOfCause(departure) };
}

/** The source of a move is contained for as long as it is unchanged, and a copy that descends from it exists. */
function judgeMoved(copy: FoundCopy, family: Family): Pick<DataCopy, 'standing' | 'content'> {
  if (copy.instance?.details?.otherWrites !== 'none')
    return { standing: CopyStanding.UNKNOWN, content: 'the files that a move has left, perhaps changed since' };
  const heir = heirOf(copy, family);
  if (heir === undefined)
    return { standing: CopyStanding.UNKNOWN, content: 'the files that a move has left, and perhaps their last copy' };
  const node = hostnameOf(heir, family);
  const content =
    heir.former === undefined ? `outdated, moved to ${node}` : `outdated, moved to ${heir.name} on ${node}`;
  return { standing: CopyStanding.CONTAINED, content };
}

/** The copy in which the files of a moved copy have continued. Undefined unless its node has listed it. */
function heirOf(copy: FoundCopy, family: Family): FoundCopy | undefined {
  const { record, all } = family;
  const current = record && all.find((one) => isIntactCurrent(one, record));
  const lineId = copy.former?.lineId ?? '';
  if (lineId !== '' && lineId === record?.lineId) return current;
  if (lineId !== '') {
    return all.find(
      ({ former, instance }) =>
        former?.lineId === lineId && BREAKS.includes(former.departure?.cause) && instance !== undefined,
    );
  }
  // The record does not know this move. Only a volume that a move has created can be the heir.
  if (copy.departure?.isDiscontinued === true || hasBreakSince(copy, family)) return undefined;
  if (record?.earlierNodeIds.includes(copy.nodeId) === true)
    return current?.instance?.labels[DATA_MOVE_LABEL] === record.moveId ? current : undefined;
  return all.find(
    (one) =>
      one.kind === DataCopy_Kind.VOLUME &&
      !one.isOutdated &&
      one.instance?.labels[DATA_MOVE_LABEL] !== undefined &&
      hostnameOf(one, family) === copy.instance?.movedTo,
  );
}

/** Whether the volume may have been restored or assigned after the copy has departed. */
function hasBreakSince(copy: FoundCopy, { record, all }: Family): boolean {
  return (record?.formerCopies ?? [])
    .filter(({ departure }) => BREAKS.includes(departure?.cause))
    .map((former) => departedMs(all.find((one) => isAt(one, former)) ?? former) ?? Infinity)
    .some((breakMs) => breakMs >= (departedMs(copy) ?? -Infinity));
}

/** The name of the node whose copy has taken the place of this one. */
function homeOf({ instance }: FoundCopy, { tx, record }: Family): string {
  return record === undefined ? (instance?.movedTo ?? '') : homeName(record, tx.get('node', record.nodeId));
}

function hostnameOf({ nodeId, former }: Pick<FoundCopy, 'nodeId' | 'former'>, { tx, record }: Family): string {
  const remembered = nodeId === record?.nodeId ? record.hostname : former?.hostname;
  return tx.get('node', nodeId)?.description?.hostname || remembered || nodeId;
}

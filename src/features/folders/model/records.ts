import { equals } from '@bufbuild/protobuf';

import {
  containerOfSpec,
  create,
  FolderRecordSchema,
  FolderRevisionSchema,
  Mount_Type,
  msFromTimestamp,
  withCaseKept,
  type FolderRecord,
  type Secret,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import { compareTexts, type Random } from '../../../base/index.js';
import { by, resourceKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { automaticChange } from '../../automation/model/index.js';
import { archiveIdOf, digestOfPacked, folderVolumesOf, partsOf, type Sending } from '../../data/model/sent-files.js';
import { HISTORY_MAX, ordered, type Holder } from './order.js';

export const FOLDER_KIND = 'com.swarmkit.folder';

const KIND = { name: FOLDER_KIND, description: 'The order of the settings that projects have sent' };

const nameFor = (volume: string): string => `${KIND.name}/${withCaseKept(volume)}`;

const RECORDS = resourceKind(KIND, FolderRecordSchema, ({ volume }) => volume, nameFor);

/** The services by the folder volumes that they mount. */
export function byFolder(services: readonly Service[]): ReadonlyMap<string, readonly Service[]> {
  const all = new Map<string, Service[]>();
  for (const service of services) {
    const container = containerOfSpec(service.spec?.task);
    for (const volume of folderVolumesOf(container)) {
      if (container?.mounts.some(({ type, source }) => type === Mount_Type.VOLUME && source === volume))
        all.set(volume, [...(all.get(volume) ?? []), service]);
    }
  }
  return all;
}

/** The secrets that make up an archive. */
export function secretsOf(
  tx: ReadTransaction,
  spec: TaskSpec | undefined,
  volume: string,
  sending: Sending = 'always',
): readonly Secret[] {
  const container = containerOfSpec(spec);
  const parts = container === undefined ? [] : partsOf(container, volume, sending);
  return parts.flatMap(({ secretId }) => tx.get('secret', secretId) ?? []);
}

/** The id of the archive that these secrets make up. Empty if there are none. */
export function idOfArchive([first]: readonly Secret[]): string {
  return archiveIdOf(first?.spec && digestOfPacked(first.spec.data));
}

/**
 * The record of a volume, with the changes of its services since it was stored.
 * @param restored the revision to which their stack has just gone back.
 */
export function folderRecord(
  tx: ReadTransaction,
  volume: string,
  services: readonly Service[],
  restored?: number,
): FolderRecord {
  const record = RECORDS.get(tx, volume) ?? create(FolderRecordSchema, { volume });
  return ordered(record, holdersOf(tx, volume, services), archiveAt(record, restored));
}

/** The id of the settings that were current in a revision of the stack. */
export function archiveAt({ stackRevisions }: FolderRecord, revision: number | undefined): string | undefined {
  return stackRevisions.find(({ number }) => number === revision)?.archiveId;
}

/** Stores a record. Adding one also removes records of volumes that no service mounts any more. */
export function putFolderRecord(tx: WriteTransaction, random: Random, record: FolderRecord): void {
  const stored = RECORDS.get(tx, record.volume);
  if (record.archiveIds.length === 0 || (stored && equals(FolderRecordSchema, stored, record))) return;
  if (stored === undefined) {
    const mounted = byFolder(tx.find('service', by.all()));
    const all = tx.find('resource', by.resourceKind(KIND.name));
    // Removing two for each new record is enough to catch up, and keeps the transaction small.
    const unused = all.filter((resource) => !mounted.has(RECORDS.recordIn(resource)?.volume ?? '')).slice(0, 2);
    for (const { id } of unused) tx.remove('resource', id);
  }
  RECORDS.put(tx, random, record);
}

/** Notes which settings are current in a new revision of a stack. After a rollback, they are those of `from`. */
export function recordFolders(
  tx: WriteTransaction,
  random: Random,
  services: readonly Service[],
  { number, from }: { readonly number: number; readonly from: number | undefined },
): void {
  for (const [volume, own] of byFolder(services)) {
    const record = folderRecord(tx, volume, own, from);
    const earlier = record.stackRevisions.filter((revision) => revision.number < number).slice(-HISTORY_MAX);
    const added = create(FolderRevisionSchema, { number, archiveId: record.archiveIds.at(-1) ?? '' });
    putFolderRecord(tx, random, { ...record, stackRevisions: [...earlier, added] });
  }
}

function holdersOf(tx: ReadTransaction, volume: string, services: readonly Service[]): readonly Holder[] {
  const holders = services.flatMap((service) => {
    const secrets = secretsOf(tx, service.spec?.task, volume);
    if (secrets.length === 0) return [];
    const isAutomatic = automaticChange(service)?.kind === 'data';
    const sentMs = msFromTimestamp(secrets[0]?.meta?.createdAt);
    return { id: service.id, archiveId: idOfArchive(secrets), isAutomatic, sentMs };
  });
  return holders.sort((a, b) => a.sentMs - b.sentMs || compareTexts(a.id, b.id));
}

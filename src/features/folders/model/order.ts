import { create, FolderRecordSchema, type FolderRecord } from '../../../api/index.js';

/** As many as a stack can keep revisions. */
export const HISTORY_MAX = 100;

/** A service whose spec has settings for a volume. */
export interface Holder {
  readonly id: string;
  readonly archiveId: string;
  /** Whether its secrets come from an automatic update, and not from a user's deployment. */
  readonly isAutomatic: boolean;
}

/**
 * The record after the services have changed. Settings become the current ones when they are deployed for the first
 * time, or when a service that had the current ones is rolled back to them. A service that was left behind, such as one
 * whose profile is off, changes nothing.
 * @param holders those with the oldest secrets first.
 * @param restoredId the settings of the revision to which the whole stack has just gone back.
 */
export function ordered(record: FolderRecord, holders: readonly Holder[], restoredId?: string): FolderRecord {
  const before = new Map(record.services.map((service) => [service.id, service]));
  const isAnew = !holders.some(({ id }) => before.has(id));
  const changed = holders.filter(
    ({ id, archiveId, isAutomatic }) => isAnew || (before.get(id)?.archiveId !== archiveId && !isAutomatic),
  );
  const restored = holders.find(({ archiveId }) => archiveId === restoredId);
  const deciding = changed.findLast(
    ({ id, archiveId }) => isAnew || !record.archiveIds.includes(archiveId) || before.get(id)?.isCurrent === true,
  );
  const lastId = record.archiveIds.at(-1);
  const currentId = (restored ?? deciding)?.archiveId ?? lastId;
  if (currentId === undefined) return record;
  const held = new Set(holders.map(({ archiveId }) => archiveId));
  const older = [...held.difference(new Set(record.archiveIds)), ...record.archiveIds].filter(
    (id, at, all) => id !== currentId && (held.has(id) || at >= all.length - HISTORY_MAX),
  );
  return create(FolderRecordSchema, {
    volume: record.volume,
    revision: record.revision + Number(currentId !== lastId),
    archiveIds: [...older, currentId],
    services: holders.map((holder) => {
      const { id, archiveId } = holder;
      const isChosen = changed.includes(holder) || before.get(id)?.isCurrent === true;
      return { id, archiveId, isCurrent: archiveId === currentId && isChosen };
    }),
    stackRevisions: record.stackRevisions,
  });
}

/**
 * Whether one archive is newer than another. If the other is unknown, as in a restored backup, only the current one is.
 */
export function isNewer({ archiveIds }: FolderRecord, archiveId: string, thanId: string): boolean {
  const other = archiveIds.indexOf(thanId);
  return other < 0 ? archiveIds.at(-1) === archiveId : archiveIds.indexOf(archiveId) > other;
}

import {
  containerOfSpec,
  create,
  FolderChecks,
  FolderCheckSchema,
  Folders,
  type CheckFolderRequest,
  type FolderCheck,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { by, type WriteTransaction } from '../../../store/index.js';
import type { DataDeps } from '../../data/manager/deps.js';
import { isNewer } from '../model/order.js';
import { byFolder, folderRecord, idOfArchive, putFolderRecord, secretsOf } from '../model/records.js';
import { listConflicts, resolveConflict } from './conflicts.js';
import { SentListing } from './sent-listing.js';

/** The services Folders and FolderChecks. */
export function folderServices(
  deps: Pick<DataDeps, 'store' | 'clock' | 'random' | 'tunnels'>,
): readonly BoundService[] {
  const listing = new SentListing(deps);
  return [
    bindService(Folders, {
      listSentFiles: (request, { signal }) => listing.list(request, signal),
      readSentFiles: (request) => listing.read(request),
      listConflicts: async (request, { signal }) => ({ folders: await listConflicts(request, deps, signal) }),
      resolveConflict: async (request, { signal }) => {
        await resolveConflict(request, deps, signal);
        return {};
      },
    }),
    bindService(FolderChecks, {
      checkFolder: (request, { peer }) =>
        deps.store.update((tx) => checkFolder(tx, request, peer?.nodeId, deps.random)),
    }),
  ];
}

/**
 * Tells a node whether a task's settings are newer than the volume's. They never are for a task that is not in the
 * store, such as the server of a restore.
 */
function checkFolder(
  tx: WriteTransaction,
  { taskId, volume, archiveId }: CheckFolderRequest,
  nodeId: string | undefined,
  random: Random,
): FolderCheck {
  const task = tx.get('task', taskId);
  const services = byFolder(tx.find('service', by.all())).get(volume) ?? [];
  if (task === undefined || task.nodeId !== nodeId || services.length === 0) return create(FolderCheckSchema);
  const record = folderRecord(tx, volume, services);
  putFolderRecord(tx, random, record);
  const users = services.map(({ spec }) => containerOfSpec(spec?.task)).map((one) => one?.user || one?.image);
  return create(FolderCheckSchema, {
    isNewer: isNewer(record, idOfArchive(secretsOf(tx, task.spec, volume)), archiveId),
    serviceIds: services.map(({ id }) => id),
    hasSeveralUsers: new Set(users).size > 1,
  });
}

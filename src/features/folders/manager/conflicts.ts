import {
  containerOfSpec,
  create,
  FolderConflictsSchema,
  isJob,
  Mount_Type,
  ListConflictsRequestSchema,
  ListSentFilesRequestSchema,
  nameOf,
  NodeStatus_State,
  type DataLoss,
  type FolderConflicts,
  type ListConflictsRequest,
  type ResolveConflictRequest,
  type Service,
} from '../../../api/index.js';
import { errorText, refusal, within } from '../../../base/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import type { DataDeps } from '../../data/manager/deps.js';
import { RemoteVolume } from '../../data/manager/remote-volume.js';
import { COPY_LABEL, dataRecord, isMoving } from '../../data/model/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { joinedListing } from '../model/changes.js';
import { byFolder, folderRecord } from '../model/records.js';
import { replacedSettings } from '../model/replaced-settings.js';
import { settingsOfRollback } from '../model/rollbacks.js';
import { SentListing } from './sent-listing.js';

/** The timeout for a node's answer. Every deployment ends by listing conflicts, so it must be short. */
const ANSWER_MS = 10_000;

type Deps = Pick<DataDeps, 'store' | 'clock' | 'tunnels'>;

export function listConflicts(
  { stack, planned }: ListConflictsRequest,
  deps: Deps,
  signal: AbortSignal,
): Promise<FolderConflicts[]> {
  const settings = new Map(planned.map((folder) => [folder.volume, folder.settings]));
  const ask = async (folder: FolderConflicts): Promise<FolderConflicts> => {
    const value = { planned: settings.get(folder.volume) ?? [] };
    try {
      const { conflicts } = await within(deps.clock, ANSWER_MS, signal, (limited) =>
        new RemoteVolume(folder.volume, folder.nodeId, deps, limited).ask({ case: 'conflicts', value }),
      );
      return { ...folder, conflicts };
    } catch (error) {
      signal.throwIfAborted();
      return { ...folder, error: errorText(error) };
    }
  };
  const folders = deps.store.view((tx) => foldersToAsk(tx, stack));
  return Promise.all(folders.filter(({ volume }) => planned.length === 0 || settings.has(volume)).map(ask));
}

/** The services' own versions of settings that the rollback of a stack to this revision would replace. */
export async function settingsLostByRollback(
  stack: string,
  revision: number,
  deps: Deps,
  signal: AbortSignal,
): Promise<readonly DataLoss[]> {
  const listing = new SentListing(deps);
  const list = async (at: number) =>
    joinedListing(
      await Array.fromAsync(listing.list(create(ListSentFilesRequestSchema, { stack, revision: at }), signal)),
    );
  const settings = settingsOfRollback({ current: await list(0), earlier: await list(revision) });
  return replacedSettings(stack, settings, (planned) =>
    listConflicts(create(ListConflictsRequestSchema, { stack, planned }), deps, signal),
  );
}

/** The request names a service that may write to the volume, so that the user's right to that service is enough. */
export async function resolveConflict(
  { volume, nodeId, serviceId, choice }: ResolveConflictRequest,
  deps: Deps,
  signal: AbortSignal,
): Promise<void> {
  const [service, record] = deps.store.view((tx) => [tx.get('service', serviceId), dataRecord(tx, volume)] as const);
  if (service === undefined || !writesTo(service, volume))
    throw refusal(`no service may write to volume ${volume}: deploy one that mounts it without :ro`);
  if (record !== undefined && (isMoving(record) || record.copyingTo !== '' || record.nodeId !== nodeId))
    throw refusal(`volume ${volume} is being moved: run the command again afterwards`);
  await new RemoteVolume(volume, nodeId, deps, signal).ask({ case: 'conflicts', value: choice ?? {} });
}

/**
 * The volumes and nodes to ask for conflicts. Only a volume that gets settings and is not a read-only copy can have
 * any.
 */
function foldersToAsk(tx: ReadTransaction, stack: string): readonly FolderConflicts[] {
  return [...byFolder(servicesOfStack(tx, stack))].flatMap(([volume, services]) => {
    const mounts = services.flatMap((service) => mountsOf(service, volume));
    if (mounts.some(({ volumeOptions }) => volumeOptions?.labels[COPY_LABEL] !== undefined)) return [];
    if (folderRecord(tx, volume, services).archiveIds.length === 0) return [];
    const home = dataRecord(tx, volume);
    const places = home === undefined ? services.flatMap(({ id }) => tx.find('task', by.service(id))) : [home];
    return [...new Set(places.map(({ nodeId }) => nodeId))]
      .flatMap((id) => tx.get('node', id) ?? [])
      .filter(runsSwarmd)
      .filter(({ status }) => home !== undefined || status?.state !== NodeStatus_State.DOWN)
      .map(({ id, description }) =>
        create(FolderConflictsSchema, {
          volume,
          nodeId: id,
          hostname: description?.hostname ?? id,
          services: services.filter((service) => !isJob(service)).map(nameOf),
          serviceId: (services.find((service) => writesTo(service, volume)) ?? services[0])?.id ?? '',
        }),
      );
  });
}

function mountsOf({ spec }: Service, volume: string) {
  const { mounts = [] } = containerOfSpec(spec?.task) ?? {};
  return mounts.filter(({ type, source }) => type === Mount_Type.VOLUME && source === volume);
}

function writesTo(service: Service, volume: string): boolean {
  return mountsOf(service, volume).some(({ readonly }) => !readonly);
}

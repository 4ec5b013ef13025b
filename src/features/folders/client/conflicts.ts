import {
  DataLoss_Kind,
  FileConflict_Kept,
  type DataLoss,
  type FileConflict,
  type FolderConflicts,
} from '../../../api/index.js';
import { lossOfKind } from '../../../specs/losses.js';
import type { PlannedSettings } from '../model/changes.js';
import { pathOfSent } from '../model/folder-names.js';
import { withRetries, type Connection } from '../../connection.js';

/** A conflict with the folder that has it. Its path is relative to the project. */
export interface Conflict extends Pick<FileConflict, 'id' | 'path' | 'atMs' | 'isSettled'> {
  /** The version that is not in use. */
  readonly kept: 'service' | 'project' | 'deletion';
  readonly folder: FolderConflicts;
}

export interface StackConflicts {
  readonly conflicts: readonly Conflict[];
  /** One sentence for each node that has not answered. */
  readonly problems: readonly string[];
}

export async function listConflicts(connection: Connection, stack: string): Promise<StackConflicts> {
  const { folders } = await withRetries(connection, () => connection.folders.listConflicts({ stack }, connection.call));
  return {
    conflicts: folders.flatMap((folder) =>
      folder.conflicts.map(({ id, path, kept, atMs, isSettled }) => ({
        id,
        path: pathOfSent(stack, folder.volume, path),
        kept: (FileConflict_Kept[kept] ?? 'service').toLowerCase() as Conflict['kept'],
        atMs,
        isSettled,
        folder,
      })),
    ),
    problems: folders.flatMap(({ volume, error }) =>
      error ? `cannot check for conflicts in ${volume}: ${error}` : [],
    ),
  };
}

/** Asks the nodes which of these settings a service has changed too. A node that does not answer may have changed any. */
export async function replacedSettingLosses(
  connection: Connection,
  stack: string,
  all: readonly PlannedSettings[],
): Promise<readonly DataLoss[]> {
  const planned = all.filter(({ settings }) => settings.length > 0);
  if (planned.length === 0) return [];
  const ask = () => connection.folders.listConflicts({ stack, planned }, connection.call);
  return (await withRetries(connection, ask)).folders.flatMap(({ volume, hostname, conflicts, error }) => {
    const unasked = error === '' ? [] : planned.flatMap((one) => (one.volume === volume ? one.settings : []));
    return [...conflicts.filter(({ id }) => id === ''), ...unasked].map(({ path }) => {
      const name = pathOfSent(stack, volume, path);
      const change = error === '' ? `was changed by a service on ${hostname}` : `cannot be read (${error})`;
      const text = `${name} ${change}, and the project's version would replace it`;
      const remedy = "to keep the service's version, fetch it with swarmctl task cp, and put it into the project";
      return { ...lossOfKind(DataLoss_Kind.SETTING, name, text, remedy), hostname, isUncertain: error !== '' };
    });
  });
}

export async function resolveConflict(
  { folders, call }: Connection,
  { id, folder: { volume, nodeId, serviceId } }: Conflict,
  discard: boolean,
): Promise<void> {
  await folders.resolveConflict({ volume, nodeId, serviceId, choice: { id, discard } }, call);
}

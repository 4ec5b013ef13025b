import { FileConflict_Kept, type DataLoss, type FileConflict, type FolderConflicts } from '../../../api/index.js';
import type { PlannedSettings } from '../model/changes.js';
import { pathOfSent } from '../model/folder-names.js';
import { replacedSettings } from '../model/replaced-settings.js';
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

/** Asks the nodes which of these settings a service has changed too. */
export function replacedSettingLosses(
  connection: Connection,
  stack: string,
  all: readonly PlannedSettings[],
): Promise<readonly DataLoss[]> {
  return replacedSettings(stack, all, async (planned) => {
    const ask = () => connection.folders.listConflicts({ stack, planned }, connection.call);
    return (await withRetries(connection, ask)).folders;
  });
}

export async function resolveConflict(
  { folders, call }: Connection,
  { id, folder: { volume, nodeId, serviceId } }: Conflict,
  discard: boolean,
): Promise<void> {
  await folders.resolveConflict({ volume, nodeId, serviceId, choice: { id, discard } }, call);
}

// What the rollback of a stack does to the settings in its volumes.
import type { ListedFile, SentFolder } from '../../../api/index.js';
import type { FileChange, PlannedSettings } from './changes.js';
import { pathOfSent } from './folder-names.js';

/** The files that the stack's volumes were sent last, and those of the revision to which it returns. */
interface Listings {
  readonly current: readonly SentFolder[];
  readonly earlier: readonly SentFolder[];
}

export function filesOfRollback(stack: string, listings: Listings): readonly FileChange[] {
  return restoredFolders(listings).flatMap(({ folder, now, restored }) =>
    [...new Set([...now.keys(), ...restored.keys()])].flatMap((path) => {
      const action = actionBetween(now.get(path), restored.get(path));
      return action === undefined ? [] : { path: pathOfSent(stack, folder.volume, path, folder.isFile), action };
    }),
  );
}

/** The tracked settings that get another content, and so may replace what a service has written. */
export function settingsOfRollback(listings: Listings): readonly PlannedSettings[] {
  return restoredFolders(listings).map(({ folder, now, restored }) => ({
    volume: folder.volume,
    settings: [...restored.values()].filter(
      ({ path, digest, size, isTracked }) => isTracked === true && size > 0 && digest !== now.get(path)?.digest,
    ),
  }));
}

function restoredFolders({ current, earlier }: Listings) {
  const filesOf = (folder: SentFolder | undefined) =>
    new Map(folder?.settings.flatMap((file) => (file.kind === 'folder' ? [] : [[file.path, file]])));
  return earlier
    .filter(({ archiveId }) => archiveId !== '')
    .map((folder) => ({
      folder,
      restored: filesOf(folder),
      now: filesOf(current.find(({ volume }) => volume === folder.volume)),
    }));
}

function actionBetween(from: ListedFile | undefined, to: ListedFile | undefined): FileChange['action'] | undefined {
  if (from === undefined) return 'add';
  if (to === undefined) return from.isTracked === true ? 'remove' : undefined;
  return from.digest === to.digest && ((from.mode ^ to.mode) & 0o755) === 0 ? undefined : 'change';
}

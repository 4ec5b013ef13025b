import type { DataLoss, ListedFile, SentFolder, Service } from '../../../api/index.js';
import { pathOfSent } from '../model/folder-names.js';
import { longCall, withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';
import type { FileChange } from '../model/changes.js';
import { byFolder } from '../model/records.js';
import { replacedSettingLosses } from './conflicts.js';

/** The files that were last sent to the volumes of a stack, or those of one of its revisions. */
export function listSentFiles(connection: Connection, stack: string, revision = 0): Promise<readonly SentFolder[]> {
  return withRetries(connection, async () => {
    const all = await Array.fromAsync(connection.folders.listSentFiles({ stack, revision }, longCall(connection)));
    return [...Map.groupBy(all, ({ volume }) => volume).values()].map((parts) => ({
      ...(parts[0] as SentFolder),
      settings: parts.flatMap(({ settings }) => settings),
      data: parts.flatMap(({ data }) => data),
      spared: parts.flatMap(({ spared }) => spared),
      removed: parts.flatMap(({ removed }) => removed),
    }));
  });
}

/** The contents of some of a folder's settings. Empty ones are left out. */
export async function readSentFiles(
  connection: Connection,
  { volume, serviceId, archiveId, settings }: SentFolder,
  wanted: ReadonlySet<ListedFile>,
): Promise<ReadonlyMap<ListedFile, Uint8Array>> {
  const chosen = [...settings.entries()].filter(([, file]) => wanted.has(file) && file.size > 0);
  if (chosen.length === 0) return new Map();
  const request = { volume, serviceId, archiveId, positions: chosen.map(([at]) => at) };
  const read = () => Array.fromAsync(connection.folders.readSentFiles(request, longCall(connection)));
  const all = Buffer.concat((await withRetries(connection, read)).map(({ data }) => data));
  let end = 0;
  return new Map(chosen.map(([, file]) => [file, all.subarray(end, (end += file.size))]));
}

/**
 * What a rollback does to the files in the stack's volumes, and the services' versions that it would replace. Both are
 * empty under a stock leader, which cannot tell.
 */
export async function rollbackFiles(
  connection: Connection,
  { name: stack, services }: { readonly name: string; readonly services: readonly Service[] },
  revision: number,
): Promise<{ readonly files: readonly FileChange[]; readonly losses: readonly DataLoss[] }> {
  const current =
    byFolder(services).size === 0 ? [] : ((await listSentFiles(connection, stack).catch(unlessUnknown)) ?? []);
  const earlier = current.length === 0 ? [] : await listSentFiles(connection, stack, revision);
  const filesOf = (folder: SentFolder | undefined) =>
    new Map(folder?.settings.flatMap((file) => (file.kind === 'folder' ? [] : [[file.path, file]])));
  const folders = earlier
    .filter(({ archiveId }) => archiveId !== '')
    .map((folder) => ({
      folder,
      restored: filesOf(folder),
      now: filesOf(current.find(({ volume }) => volume === folder.volume)),
    }));
  const files = folders.flatMap(({ folder, now, restored }) =>
    [...new Set([...now.keys(), ...restored.keys()])].flatMap((path) => {
      const action = actionBetween(now.get(path), restored.get(path));
      return action === undefined ? [] : { path: pathOfSent(stack, folder.volume, path, folder.isFile), action };
    }),
  );
  const planned = folders.map(({ folder, now, restored }) => ({
    volume: folder.volume,
    settings: [...restored.values()].filter(
      ({ path, digest, size, isTracked }) => isTracked === true && size > 0 && digest !== now.get(path)?.digest,
    ),
  }));
  return { files, losses: await replacedSettingLosses(connection, stack, planned) };
}

function actionBetween(from: ListedFile | undefined, to: ListedFile | undefined): FileChange['action'] | undefined {
  if (from === undefined) return 'add';
  if (to === undefined) return from.isTracked === true ? 'remove' : undefined;
  return from.digest === to.digest && ((from.mode ^ to.mode) & 0o755) === 0 ? undefined : 'change';
}

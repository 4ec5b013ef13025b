import type { ListedFile, SentFolder, Service } from '../../../api/index.js';
import { longCall, withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { joinedListing, type FileChange } from '../model/changes.js';
import { byFolder } from '../model/records.js';
import { filesOfRollback } from '../model/rollbacks.js';

/** The files that were last sent to the volumes of a stack, or those of one of its revisions. */
export function listSentFiles(connection: Connection, stack: string, revision = 0): Promise<readonly SentFolder[]> {
  return withRetries(connection, async () => {
    const all = await Array.fromAsync(connection.folders.listSentFiles({ stack, revision }, longCall(connection)));
    return joinedListing(all);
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

/** What a rollback does to the files in the stack's volumes. Empty under a stock leader, which cannot tell. */
export async function rollbackFiles(
  connection: Connection,
  { name: stack, services }: { readonly name: string; readonly services: readonly Service[] },
  revision: number,
): Promise<readonly FileChange[]> {
  const current =
    byFolder(services).size === 0 ? [] : ((await listSentFiles(connection, stack).catch(unlessUnknown)) ?? []);
  const earlier = current.length === 0 ? [] : await listSentFiles(connection, stack, revision);
  return filesOfRollback(stack, { current, earlier });
}

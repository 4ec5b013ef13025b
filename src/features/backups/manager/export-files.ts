// Reads a file or a folder from a snapshot, for `data export`.
import { argv, Code, commandLine, refusal, SwarmError } from '../../../base/index.js';
import { shortId, type Snapshot } from '../model/index.js';

/** The two empty blocks that end a tar archive. */
const ARCHIVE_END_BYTES = 1_024;

/** Calls a function of scripts/swarm.sh, and yields its output without the last `droppedBytes` bytes. */
export type ReadOutput = (args: readonly string[], droppedBytes?: number) => AsyncIterable<Uint8Array>;

/** Normalises a user's path to the form `/a/b`. Empty for the volume's root. */
export function pathInVolume(given: string): string {
  const names = given.split('/').filter((name) => name !== '' && name !== '.');
  if (!names.includes('..') && !/[\0\n]/.test(given)) return names.map((name) => `/${name}`).join('');
  throw new SwarmError(Code.INVALID_ARGUMENT, "path: write it from the volume's root, without .. and line breaks");
}

/**
 * Yields the content of a file, or a folder as a tar archive. A backup that needed a pause has a folder's files in two
 * restic snapshots, whose archives are joined.
 */
export async function* readPath(snapshot: Snapshot, path: string, read: ReadOutput): AsyncGenerator<Uint8Array, void> {
  const { id, changesId, volume } = snapshot;
  const fullPath = snapshot.path + path;
  const textOf = async (...args: string[]) => Buffer.concat(await Array.fromAsync(read(args))).toString();
  const found: { readonly id: string; readonly type: string }[] = [];
  for (const snapshotId of changesId === '' ? [id] : [id, changesId]) {
    const type = (await textOf('type_of', snapshotId, fullPath)).trim();
    if (type !== '') found.push({ id: snapshotId, type });
  }
  const last = found.at(-1);
  if (last?.type !== 'file' && last?.type !== 'dir') {
    const remedy = "write its path from the volume's root, or choose another snapshot with --snapshot";
    throw new SwarmError(Code.NOT_FOUND, `snapshot ${shortId(snapshot)} has no file or folder ${path}: ${remedy}`);
  }
  const sparseListing = last.id === changesId ? await textOf('sparse_files', changesId, snapshot.path) : '';
  const sparse = sparseListing.match(/^\/.*/gm)?.find((file) => `${file}/`.startsWith(`${path}/`));
  if (sparse !== undefined) {
    const restore = commandLine(argv`swarmctl data restore ${volume} --snapshot ${shortId(snapshot)} --as NAME`);
    throw refusal(`${sparse} is a large sparse file, and an export has no holes: restore a copy with ${restore}`);
  }
  if (last.type === 'file') return yield* read(['fetch', last.id, fullPath]);
  for (const part of found)
    yield* read(['fetch', `${part.id}:${fullPath}`, '/'], part === last ? 0 : ARCHIVE_END_BYTES);
}

/**
 * Yields the output of a command of scripts/swarm.sh, up to its end mark. A command that has succeeded prints that mark
 * after its data, and keeps running, so the stream itself does not end.
 * @param mark the random text that the command was told to print. It is not yielded.
 * @param droppedBytes how many bytes before the mark are left out too, such as the end of a tar archive that another
 * archive continues.
 */
export async function* untilMark(
  output: AsyncIterable<Uint8Array>,
  mark: string,
  droppedBytes: number,
): AsyncGenerator<Uint8Array, void> {
  let held = Buffer.alloc(0);
  for await (const data of output) {
    const all = Buffer.concat([held, data]);
    held = all.subarray(-mark.length - droppedBytes);
    if (all.length > held.length) yield all.subarray(0, -held.length);
    if (held.toString('latin1').endsWith(mark)) return;
  }
}

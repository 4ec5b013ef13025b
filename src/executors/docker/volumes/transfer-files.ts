import { execFile } from 'node:child_process';
import { readdir, rename, rm, stat, utimes } from 'node:fs/promises';
import { promisify } from 'node:util';

import { refusal } from '../../../base/index.js';
import { mountsBelow } from '../../../platform/system/mount-points.js';

const run = promisify(execFile);

/** Moves the content of one directory into another, as `LocalVolumes.transfer` describes. No container may use them. */
export async function transferFiles(from: string, to: string, signal: AbortSignal): Promise<boolean> {
  await checkNoInnerMounts(from);
  const { atime, mtime } = await stat(from);
  try {
    for (const name of await namesIn(from)) {
      signal.throwIfAborted();
      await rename(pathOf(from, name), pathOf(to, name));
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EXDEV') throw error;
  }
  // This brings what could not be renamed, and the owner, mode and extended attributes of the directory itself.
  await run('cp', ['-a', '--remove-destination', `${from}/.`, to], { signal });
  await utimes(to, atime, mtime);
  await run('sync', ['-f', to, from], { signal });
  return hasFiles(to);
}

/**
 * Fills an empty directory, and leaves the source as it is.
 * @param mayLink whether the source is about to be removed. Hard links then save the time and the space of a copy.
 */
export async function copyFiles(
  from: string,
  to: string,
  { mayLink }: { readonly mayLink: boolean },
  signal: AbortSignal,
): Promise<void> {
  const copy = (flag: string) => run('cp', ['-a', flag, `${from}/.`, `${to}/`], { signal });
  const canLink = mayLink && (await stat(from)).dev === (await stat(to)).dev;
  // Links also fail between two mounts of one file system.
  const isLinked = canLink && (await Promise.allSettled([copy('--link')]))[0].status === 'fulfilled';
  if (!isLinked) await copy('--remove-destination');
  await run('sync', ['-f', to], { signal });
}

export async function hasFiles(directory: string): Promise<boolean> {
  return (await namesIn(directory)).length > 0;
}

export async function clearFiles(directory: string): Promise<void> {
  await checkNoInnerMounts(directory);
  for (const name of await namesIn(directory)) await rm(pathOf(directory, name), { recursive: true, force: true });
  await run('sync', ['-f', directory]);
}

/**
 * Why this process sees other files in a volume's directory than containers do: they get the directory beneath a file
 * system that is mounted inside it. Undefined if there is no such mount.
 */
export async function innerMountTrouble(directory: string): Promise<string | undefined> {
  const [path] = await mountsBelow(directory);
  return path && `the mount at ${directory}${path} hides the volume's own files until you unmount it`;
}

/** Keeps a file system that is mounted inside the directory from being copied or emptied as a part of the volume. */
export async function checkNoInnerMounts(directory: string): Promise<void> {
  const trouble = await innerMountTrouble(directory);
  if (trouble !== undefined) throw refusal(trouble);
}

/** As bytes, because a name need not be UTF-8. */
function namesIn(directory: string): Promise<Buffer[]> {
  return readdir(directory, { encoding: 'buffer' });
}

function pathOf(directory: string, name: Buffer): Buffer {
  return Buffer.concat([Buffer.from(`${directory}/`), name]);
}

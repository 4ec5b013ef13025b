import { posix } from 'node:path';

import type { ContainerDetails } from '../../../api/index.js';

/**
 * The paths that programs and the engine create again at each start. Files in subfolders of /tmp do not match, because
 * some database servers keep their data there.
 */
const DISPENSABLE =
  /^\/(run|var\/(run|cache|log|tmp))(\/|$)|^\/tmp(\/[^/]*)?$|\/(__pycache__|\.cache)(\/|$)|\/docker-init$/;

const DEPTH_MAX = 3;
const DIRECTORIES_MAX = 20;

/** The most files of one directory that a node names to the client. */
const NAMED_FILES_MAX = 20;

/** How a path of a container differs from its image. */
export interface PathChange {
  readonly path: string;
  readonly kind: 'added' | 'modified' | 'deleted';
}

/**
 * The files and empty directories that a container has added or changed. The engine's list of changes also has every
 * directory above a change, and the mount points, which are `targets`. Both are left out.
 */
export function writtenPaths(changes: readonly PathChange[], targets: readonly string[]): PathChange[] {
  const parents = new Set(changes.map(({ path }) => posix.dirname(path)));
  return changes.filter(({ path, kind }) => kind !== 'deleted' && !parents.has(path) && !targets.includes(path));
}

/** Whether a mount hides the path. The engine lists the mount points of inner mounts there, such as /sys/fs/cgroup. */
export function isBelowMount(path: string, targets: readonly string[]): boolean {
  return targets.some((target) => path.startsWith(`${target}/`));
}

/** Whether a path holds only temporary files, which a takeover need not keep. */
export function isDispensable(path: string): boolean {
  return DISPENSABLE.test(path);
}

/**
 * The directories that contain these files, for a plan. Each is cut to three levels, and at most twenty are returned.
 */
export function writtenDirectories(files: readonly string[]): string[] {
  return [...new Set(files.map(shownDirectoryOf))].sort().slice(0, DIRECTORIES_MAX);
}

/** The first files of each directory that `writtenDirectories` returns. */
export function firstFilesOf(files: readonly string[]): string[] {
  const byDirectory = Map.groupBy(files, shownDirectoryOf);
  return writtenDirectories(files).flatMap((directory) => byDirectory.get(directory)?.slice(0, NAMED_FILES_MAX) ?? []);
}

/** The directories whose files the stack lacks. It has those at the paths `provided`, as secrets or configs. */
export function lackingDirectories(
  { writtenDirectories: directories, writtenFiles }: Pick<ContainerDetails, 'writtenDirectories' | 'writtenFiles'>,
  provided: readonly string[],
): string[] {
  const byDirectory = Map.groupBy(writtenFiles, shownDirectoryOf);
  return directories.filter((directory) => {
    const files = byDirectory.get(directory);
    const isComplete = files !== undefined && files.length < NAMED_FILES_MAX;
    return !isComplete || files.some((path) => !provided.includes(path));
  });
}

function shownDirectoryOf(file: string): string {
  return posix
    .dirname(file)
    .split('/', DEPTH_MAX + 1)
    .join('/');
}

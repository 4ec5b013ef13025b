import { posix } from 'node:path';

/**
 * The paths that programs and the engine create again at each start. Files in subfolders of /tmp do not match, because
 * some database servers keep their data there.
 */
const DISPENSABLE =
  /^\/(run|var\/(run|cache|log|tmp))(\/|$)|^\/tmp(\/[^/]*)?$|\/(__pycache__|\.cache)(\/|$)|\/docker-init$/;

const DEPTH_MAX = 3;
const DIRECTORIES_MAX = 20;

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

/** Whether a path holds only temporary files, which a takeover need not keep. */
export function isDispensable(path: string): boolean {
  return DISPENSABLE.test(path);
}

/**
 * The directories that contain these files, for a plan. Each is cut to three levels, and at most twenty are returned.
 */
export function writtenDirectories(files: readonly string[]): string[] {
  const directories = files.map((path) =>
    posix
      .dirname(path)
      .split('/', DEPTH_MAX + 1)
      .join('/'),
  );
  return [...new Set(directories)].sort().slice(0, DIRECTORIES_MAX);
}

import { posix } from 'node:path';

/** What programs and the engine create again at each start. Some servers keep their data in a folder of /tmp. */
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
 * The paths that a container has added or changed. The engine also lists each directory above a change, and the targets
 * of mounts. These are left out.
 */
export function writtenPaths(changes: readonly PathChange[], targets: readonly string[]): PathChange[] {
  const parents = new Set(changes.map(({ path }) => posix.dirname(path)));
  return changes.filter(({ path, kind }) => kind !== 'deleted' && !parents.has(path) && !targets.includes(path));
}

/** Whether a path holds only temporary files, which a takeover need not keep. */
export function isDispensable(path: string): boolean {
  return DISPENSABLE.test(path);
}

/** The directories of these files, shortened for a plan. */
export function writtenDirectories(files: readonly string[]): string[] {
  const directories = files.map((path) =>
    posix
      .dirname(path)
      .split('/', DEPTH_MAX + 1)
      .join('/'),
  );
  return [...new Set(directories)].sort().slice(0, DIRECTORIES_MAX);
}

import { posix } from 'node:path';

/** What programs and the engine create again at each start. Some servers keep their data in a folder of /tmp. */
const DISPENSABLE =
  /^\/(run|var\/(run|cache|log|tmp))(\/|$)|^\/tmp(\/[^/]*)?$|\/(__pycache__|\.cache)(\/|$)|\/docker-init$/;

const DEPTH_MAX = 3;
const DIRECTORIES_MAX = 20;

/**
 * Where a container has created files that a new one would lack.
 * @param added the paths that its image lacks, which include the targets of its mounts.
 */
export function writtenDirectories(added: readonly string[], targets: readonly string[]): string[] {
  const parents = new Set(added.map((path) => posix.dirname(path)));
  const files = added.filter((path) => !parents.has(path) && !targets.includes(path) && !DISPENSABLE.test(path));
  const directories = files.map((path) =>
    posix
      .dirname(path)
      .split('/', DEPTH_MAX + 1)
      .join('/'),
  );
  return [...new Set(directories)].sort().slice(0, DIRECTORIES_MAX);
}

// Which of a container's files outside volumes `--large-files discard` deletes.
import { LARGE_BYTES } from './own-files.js';
import { isDispensable } from './written-directories.js';

export interface SizedFile {
  /** Such as `/srv/db.sqlite3`. */
  readonly path: string;
  readonly bytes: number;
}

/**
 * The files and whole directories that must go, so that at most `LARGE_BYTES` remain. Caches and temporary files go
 * first. After them, the largest entries of the largest directory go. Judged by single files, a small database would go
 * before a cache of many smaller ones.
 */
export function pathsToDiscard(files: readonly SizedFile[]): readonly string[] {
  const { temporary = [], lasting = [] } = Object.groupBy(files, ({ path }) =>
    isDispensable(path) ? 'temporary' : 'lasting',
  );
  const lastingExcess = totalOf(lasting) - LARGE_BYTES;
  const shared = new Set(lasting.flatMap(({ path }) => selfAndParents(path)));
  return [
    ...largestEntries(temporary, totalOf(temporary) + lastingExcess, (path) => !shared.has(path)),
    ...largestEntries(lasting, lastingExcess, () => true),
  ];
}

/** Whether the file is one of these paths, or lies below one. */
export function isDiscarded(path: string, discarded: ReadonlySet<string>): boolean {
  return selfAndParents(path).some((one) => discarded.has(one));
}

/**
 * Chooses entries of one directory, the largest first, until they have `wantedBytes`. Of the last one, only as much is
 * chosen as is needed.
 * @param files all files below the directory, which has `depth` levels.
 */
function largestEntries(
  files: readonly SizedFile[],
  wantedBytes: number,
  mayGoWhole: (directory: string) => boolean,
  depth = 0,
): readonly string[] {
  const entries = [...Map.groupBy(files, ({ path }) => path.split('/', depth + 2).join('/'))]
    .map(([path, below]) => ({ path, below, bytes: totalOf(below) }))
    .sort((a, b) => b.bytes - a.bytes);
  let leftBytes = wantedBytes;
  return entries.flatMap(({ path, below, bytes }) => {
    if (leftBytes <= 0 || bytes === 0) return [];
    const isFile = below[0]?.path === path;
    const goesWhole = isFile || (bytes <= leftBytes && mayGoWhole(path));
    const chosen = goesWhole ? [path] : largestEntries(below, leftBytes, mayGoWhole, depth + 1);
    leftBytes -= bytes;
    return chosen;
  });
}

export function totalOf(files: readonly SizedFile[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

function selfAndParents(path: string): readonly string[] {
  const steps = path.split('/');
  return steps.slice(1).map((_, at) => steps.slice(0, at + 2).join('/'));
}

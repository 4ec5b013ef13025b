import { posix } from 'node:path';
import { pathsDownTo } from '../../folders/model/merge.js';
import type { EarlierFile, EarlierFiles } from './checkout.js';
import type { Bind, ProjectPaths } from './folder-roots.js';
import { sendingOf } from './folder-settings.js';
import type { LocalFile, ProjectDisk } from './project-disk.js';

/**
 * What becomes of the files that were sent before, and that this checkout lacks. The paths are relative to {@link
 * EarlierFiles.source}.
 */
export interface MissingFiles {
  /** The files that are sent again unchanged, each with whether it still counts as tracked by git. */
  readonly kept: ReadonlyMap<string, boolean>;
  readonly deleted: readonly string[];
}

/**
 * Decides for each file that was sent before, and that this checkout lacks, whether it is kept or deleted. A file
 * counts as deleted only if git tracked it.
 *
 * An untracked file is also kept if the checkout has only an empty file or folder in its place. A clean checkout may
 * have such a placeholder, which must not replace the real file.
 */
export function missingFiles(
  { source, files, isReadOnly }: EarlierFiles,
  binds: readonly Bind[],
  { disk, settings }: ProjectPaths & { readonly disk: ProjectDisk },
): MissingFiles {
  const wanted = new Set([...files.keys()].flatMap(pathsDownTo));
  const local = new Map(disk.treeAt(source, (path) => !wanted.has(path)).map((file) => [file.path, file]));
  const hasFiles = (path: string): boolean => (disk.filesAt(posix.join(source, path), 0) ?? []).length > 0;
  const tracked = once(() => disk.trackedIn(source));
  const isPlaceholder = ({ path, kind, size }: LocalFile, earlier: EarlierFile): boolean => {
    if (earlier.kind !== 'file' || size > 0) return false;
    const isEmpty = kind === 'file' || (kind === 'folder' && !hasFiles(path));
    if (!isEmpty) return false;
    return earlier.isTracked === false || !(tracked()?.has(path) ?? earlier.isTracked);
  };
  const sent = [...files].filter(([path]) => {
    const sending = sendingOf(posix.join(source, path), settings);
    return sending !== 'never' && (sending !== 'once' || isReadOnly);
  });
  const absent = sent.flatMap(([path]) => (local.has(path) ? [] : path));
  const ignored = once(() => disk.ignoredIn(source, absent));
  const history = once(() => new Set([...disk.deletedIn(source)].flatMap(pathsDownTo)));
  // A sparse checkout, or a checkout without its submodules, lacks whole folders. So the absence of a tracked file
  // proves its deletion only if the mounted folder has other files.
  const isCheckedOut = once(() => hasFiles(''));
  const mounted = new Set(binds.map((bind) => bind.source));
  const isDeleted = (path: string, { isTracked }: EarlierFile): boolean => {
    if (isTracked === false || ignored().has(path) || mounted.has(posix.join(source, path))) return false;
    return (isTracked === true && isCheckedOut()) || history().has(path);
  };
  const kept = new Map<string, boolean>();
  const deleted: string[] = [];
  for (const [path, earlier] of sent) {
    const localFile = local.get(path);
    if (localFile !== undefined) {
      if (isPlaceholder(localFile, earlier)) kept.set(path, false);
    } else if (isDeleted(path, earlier)) deleted.push(path);
    else if (pathsDownTo(path).every((above) => (local.get(above)?.kind ?? 'folder') === 'folder'))
      kept.set(path, earlier.isTracked === true && !ignored().has(path));
  }
  return { kept, deleted };
}

/**
 * Returns a function that calls `ask` on first use, and remembers the answer. That avoids running git, which most
 * deployments do not need here.
 */
function once<T>(ask: () => T): () => T {
  let answer: readonly [T] | undefined;
  return () => (answer ??= [ask()])[0];
}

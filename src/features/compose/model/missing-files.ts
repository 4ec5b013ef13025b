import { posix } from 'node:path';

import { pathsDownTo } from '../../folders/model/merge.js';
import type { EarlierFile, EarlierFiles } from './checkout.js';
import type { Bind, ProjectPaths } from './folder-roots.js';
import type { LocalFile, ProjectDisk } from './project-disk.js';
import { sendingOf } from './folder-settings.js';

/** What becomes of the sent files that a checkout lacks, by their paths as in {@link EarlierFiles}. */
export interface MissingFiles {
  /** They are sent again as they were, with whether git may still be taken to track them. */
  readonly kept: ReadonlyMap<string, boolean>;
  readonly deleted: readonly string[];
}

/** A missing file counts as deleted only if git tracked it. An empty placeholder counts as missing. */
export function missingFiles(
  { source, files, isReadOnly }: EarlierFiles,
  binds: readonly Bind[],
  { docker, settings }: ProjectPaths & { readonly docker: ProjectDisk },
): MissingFiles {
  const wanted = new Set([...files.keys()].flatMap(pathsDownTo));
  const local = new Map(docker.treeAt(source, (path) => !wanted.has(path)).map((file) => [file.path, file]));
  const hasFiles = (path: string): boolean => (docker.filesAt(posix.join(source, path), 0) ?? []).length > 0;
  const tracked = once(() => docker.trackedIn(source));
  const isPlaceholder = ({ path, kind, size }: LocalFile, earlier: EarlierFile): boolean => {
    if (earlier.kind !== 'file' || size > 0 || !(kind === 'file' || (kind === 'folder' && !hasFiles(path))))
      return false;
    return earlier.isTracked === false || !(tracked()?.has(path) ?? earlier.isTracked);
  };
  const sent = [...files].filter(([path]) => {
    const sending = sendingOf(posix.join(source, path), settings);
    return sending !== 'never' && (sending !== 'once' || isReadOnly);
  });
  const absent = sent.flatMap(([path]) => (local.has(path) ? [] : path));
  const ignored = once(() => docker.ignoredIn(source, absent));
  const history = once(() => new Set([...docker.deletedIn(source)].flatMap(pathsDownTo)));
  // A sparse checkout, or one without its submodules, lacks whole folders.
  const isCheckedOut = once(() => hasFiles(''));
  const mounted = new Set(binds.map((bind) => bind.source));
  const isDeleted = (path: string, { isTracked }: EarlierFile): boolean => {
    if (isTracked === false || ignored().has(path) || mounted.has(posix.join(source, path))) return false;
    return (isTracked === true && isCheckedOut()) || history().has(path);
  };
  const [kept, deleted] = [new Map<string, boolean>(), [] as string[]];
  for (const [path, earlier] of sent) {
    const present = local.get(path);
    if (present !== undefined) {
      if (isPlaceholder(present, earlier)) kept.set(path, false);
    } else if (isDeleted(path, earlier)) deleted.push(path);
    else if (pathsDownTo(path).every((above) => (local.get(above)?.kind ?? 'folder') === 'folder'))
      kept.set(path, earlier.isTracked === true && !ignored().has(path));
  }
  return { kept, deleted };
}

/** Most deployments need none of git's answers. */
function once<T>(ask: () => T): () => T {
  let answer: readonly [T] | undefined;
  return () => (answer ??= [ask()])[0];
}

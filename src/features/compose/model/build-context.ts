import { posix } from 'node:path';
import { sharesByList, type Share } from './ignore-list.js';
import { matchOf, patternOf, type Match, type Pattern } from './path-pattern.js';
import type { LocalFile, ProjectDisk } from './project-disk.js';

/** The limits for hashing a build context. A larger context would take too much time or memory in every deployment. */
const ENTRIES_MAX = 100_000;
const CONTEXT_BYTES_MAX = 2 ** 30;
const FILE_BYTES_MAX = 256 * 2 ** 20;

/**
 * Matches the files in `.git` that differ between clones of one commit, and that are therefore not hashed. `HEAD` and
 * the refs are hashed, which is enough to identify the commit.
 */
const OF_ONE_CLONE = /(^|\/)\.git\/(modules\/[^/]+\/)?(index|logs|objects|hooks|FETCH_HEAD|ORIG_HEAD)$/;

/** A folder that a build reads. */
export interface BuildContext {
  readonly directory: string;
  /** The text of its `.dockerignore`. */
  readonly ignoreList: string;
  /** The patterns of the files that the Dockerfile reads from this folder. */
  readonly sources: readonly string[];
}

/**
 * Lists the files, folders and links of a context that can affect a build. In doubt a file is listed. Returns undefined
 * if the context is not a folder of this machine, is too large, or has a file that cannot be read.
 */
export function contextFiles(
  disk: Pick<ProjectDisk, 'treeAt'>,
  context: BuildContext,
): readonly LocalFile[] | undefined {
  const offered = sharesByList(context.ignoreList);
  const wanted = new Sources(context.sources);
  let count = 0;
  const isLeftOut = (path: string): boolean =>
    path !== '' &&
    (OF_ONE_CLONE.test(path) || wanted.shareOf(path) === 'none' || offered(path) === 'none' || ++count > ENTRIES_MAX);
  const [root, ...found] = disk.treeAt(context.directory, isLeftOut);
  if (root?.kind !== 'folder' || count > ENTRIES_MAX) return undefined;
  if (wanted.followLinks(found)) return contextFiles(disk, { ...context, sources: ['.'] });

  const isRead = (path: string): boolean => wanted.shareOf(path) === 'whole' && offered(path) === 'whole';
  const covered = found.filter(({ path, kind }) => kind === 'unreadable' || isRead(path));
  const bytes = covered.reduce((sum, { size }) => sum + size, 0);
  const isHashable = covered.every(({ kind, size }) => kind !== 'unreadable' && size <= FILE_BYTES_MAX);
  if (!isHashable || bytes > CONTEXT_BYTES_MAX) return undefined;
  const needed = new Set(covered.flatMap(({ path }) => withParents(path)));
  return found.filter(({ path }) => needed.has(path));
}

/**
 * Lists the files, folders and links that the ignore list may let through, whatever their number. `isRead` says whether
 * the sources may read the entry, or something below it.
 * @param isSkipped leaves out a path, and all below it.
 */
export function offeredFiles(
  disk: Pick<ProjectDisk, 'treeAt'>,
  context: BuildContext,
  isSkipped: (path: string, isRead: boolean) => boolean,
): readonly (LocalFile & { readonly isRead: boolean })[] {
  const offered = sharesByList(context.ignoreList);
  const wanted = new Sources(context.sources);
  const isRead = (path: string): boolean => wanted.shareOf(path) !== 'none';
  const isLeftOut = (path: string): boolean =>
    path !== '' && (isSkipped(path, isRead(path)) || offered(path) === 'none');
  const [, ...found] = disk.treeAt(context.directory, isLeftOut);
  if (wanted.followLinks(found)) return offeredFiles(disk, { ...context, sources: ['.'] }, isSkipped);
  return found.filter(({ path }) => offered(path) === 'whole').map((file) => ({ ...file, isRead: isRead(file.path) }));
}

/** The patterns of the files that a Dockerfile reads from one context. */
class Sources {
  /** Undefined if one of them is the whole context, or cannot be parsed. */
  readonly #patterns: readonly Pattern[] | undefined;

  constructor(sources: readonly string[]) {
    // The file systems of a Mac ignore case, so the Dockerfile's patterns are matched without regard to case.
    const patterns = sources.map((source) => patternOf(posix.resolve('/', source), 'i'));
    this.#patterns = patterns.every((one) => one !== undefined) ? patterns : undefined;
  }

  shareOf(path: string): Share {
    const matches = this.#patterns?.map((pattern) => matchOf(pattern, path));
    if (matches?.some(({ depth }) => depth > 0) ?? true) return 'whole';
    return matches?.some(({ goesOn }) => goesOn) === true ? 'part' : 'none';
  }

  /** Whether a source is a symbolic link, or leads through one. It may then stand for any file of the context. */
  followLinks(files: readonly LocalFile[]): boolean {
    const isFollowed = (path: string, { depth, goesOn }: Match): boolean => goesOn || depth === path.split('/').length;
    return files.some(
      ({ kind, path }) =>
        kind === 'link' && this.#patterns?.some((one) => isFollowed(path, matchOf(one, path))) === true,
    );
  }
}

/** `a/b/c` yields `a`, `a/b` and `a/b/c`. */
function withParents(path: string): readonly string[] {
  return path.split('/').map((_, at, steps) => steps.slice(0, at + 1).join('/'));
}

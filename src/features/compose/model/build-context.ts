import { posix } from 'node:path';
import { rulesOf } from './ignore-list.js';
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

/** The pattern for one component of a path, or `**` for any number of components. */
type Segment = RegExp | '**';
type Pattern = readonly Segment[];

/**
 * How a pattern relates to a path. `covered`: the pattern matches the path or a folder above it. `above`: the path is a
 * folder in which the pattern may match something. `none`: neither.
 */
type Match = 'covered' | 'above' | 'none';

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
  { directory, ignoreList, sources }: BuildContext,
): readonly LocalFile[] | undefined {
  const ignored = ignoreRules(ignoreList);
  // The file systems of a Mac ignore case, so the Dockerfile's patterns are matched without regard to case.
  const wanted = sources.map((source) => patternOf(posix.resolve('/', source), 'i') ?? []);
  const matchOf = (path: string): Match => weaker(bestMatch(wanted, path), ignored(path));
  let count = 0;
  const isLeftOut = (path: string): boolean =>
    path !== '' && (OF_ONE_CLONE.test(path) || matchOf(path) === 'none' || ++count > ENTRIES_MAX);
  const [root, ...found] = disk.treeAt(directory, isLeftOut);
  if (root?.kind !== 'folder' || count > ENTRIES_MAX) return undefined;

  // A source that is a symbolic link, or leads through one, may stand for any file. So the whole context counts then.
  const followsLink = found.some(
    ({ kind, path }) => kind === 'link' && wanted.some((one) => mayEndAtOrBelow(one, path)),
  );
  if (followsLink) return contextFiles(disk, { directory, ignoreList, sources: ['.'] });

  const covered = found.filter(({ path, kind }) => kind === 'unreadable' || matchOf(path) === 'covered');
  const bytes = covered.reduce((sum, { size }) => sum + size, 0);
  const isHashable = covered.every(({ kind, size }) => kind !== 'unreadable' && size <= FILE_BYTES_MAX);
  if (!isHashable || bytes > CONTEXT_BYTES_MAX) return undefined;
  const needed = new Set(covered.flatMap(({ path }) => withParents(path)));
  return found.filter(({ path }) => needed.has(path));
}

/**
 * Parses a `.dockerignore`. The returned function tells whether the builder may get a path (`covered`), only something
 * below it (`above`), or nothing (`none`). An exception (`!pattern`) applies wherever it stands in the file, because
 * builders differ in how later lines override it.
 */
function ignoreRules(list: string): (path: string) => Match {
  const rules = rulesOf(list);
  const exceptions = rules.filter(({ isException }) => isException).map(({ pattern }) => patternOf(pattern) ?? []);
  const exclusions = rules
    .filter(({ isException }) => !isException)
    .map(({ pattern }) => patternOf(pattern) ?? [])
    .filter((pattern) => pattern.length > 0);
  return (path) => (bestMatch(exclusions, path) === 'covered' ? bestMatch(exceptions, path) : 'covered');
}

/**
 * Parses a pattern in the syntax of Go's `filepath.Match`, extended by `**`. Returns undefined for rare forms, such as
 * escapes and ranges. The empty pattern covers every path.
 */
function patternOf(text: string, flags = ''): Pattern | undefined {
  const steps = posix
    .normalize(text)
    .split('/')
    .filter((step) => step !== '' && step !== '.');
  const isPlain = (step: string): boolean => step === '**' || !/\*\*|[\\^[\]]/.test(step.replaceAll(/\[\w+\]/g, '_'));
  if (!steps.every(isPlain)) return undefined;
  const segments = steps.map((step): Segment => {
    if (step === '**') return step;
    const expression = step
      .replaceAll(/[.+(){}|$]/g, '\\$&')
      .replaceAll('?', '.')
      .replaceAll('*', '.*');
    return new RegExp(`^${expression}$`, `su${flags}`);
  });
  // A final `**` needs at least one component: `logs/**` matches what is in the folder, but not a file called logs.
  return segments.at(-1) === '**' ? [...segments.slice(0, -1), /^/] : segments;
}

function bestMatch(patterns: readonly Pattern[], path: string): Match {
  const steps = path.split('/');
  const matches = patterns.map((pattern) => match(pattern, steps));
  if (matches.includes('covered')) return 'covered';
  return matches.includes('above') ? 'above' : 'none';
}

function weaker(left: Match, right: Match): Match {
  if (left === 'none' || right === 'none') return 'none';
  return left === 'covered' ? right : left;
}

function match([segment, ...rest]: Pattern, steps: readonly string[]): Match {
  const [step, ...below] = steps;
  if (segment === undefined) return 'covered';
  if (step === undefined) return 'above';
  if (segment !== '**') return segment.test(step) ? match(rest, below) : 'none';
  return steps.some((_, skipped) => match(rest, steps.slice(skipped)) === 'covered') ? 'covered' : 'above';
}

/**
 * Whether the pattern matches this very path, or may match something below it. False if the pattern already covers a
 * folder above the path.
 */
function mayEndAtOrBelow(pattern: Pattern, path: string): boolean {
  const steps = path.split('/');
  return match(pattern, steps) !== 'none' && match(pattern, steps.slice(0, -1)) !== 'covered';
}

/** `a/b/c` yields `a`, `a/b` and `a/b/c`. */
function withParents(path: string): readonly string[] {
  return path.split('/').map((_, at, steps) => steps.slice(0, at + 1).join('/'));
}

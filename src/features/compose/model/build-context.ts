import { posix } from 'node:path';
import type { LocalFile, ProjectDisk } from './project-disk.js';

/** Larger contexts would take too long, or too much memory, to hash in every deployment. */
const ENTRIES_MAX = 100_000;
const CONTEXT_BYTES_MAX = 2 ** 30;
const FILE_BYTES_MAX = 256 * 2 ** 20;

/**
 * Files in `.git` that differ between clones of one commit. `HEAD` and the refs are hashed, and they determine the
 * rest.
 */
const OF_ONE_CLONE = /(^|\/)\.git\/(modules\/[^/]+\/)?(index|logs|objects|hooks|FETCH_HEAD|ORIG_HEAD)$/;

/** One step of a path, or `**` for any number of them. */
type Segment = RegExp | '**';
type Pattern = readonly Segment[];

/** `covered`: the pattern names the path or a folder above it. `above`: it may name something below the path. */
type Match = 'covered' | 'above' | 'none';

/** A folder that a build reads. */
export interface BuildContext {
  readonly directory: string;
  /** The text of its `.dockerignore`. */
  readonly ignoreList: string;
  /** Patterns for the files that the Dockerfile takes from it. */
  readonly sources: readonly string[];
}

/**
 * The files, folders and links of a context that can affect a build. In doubt a file is listed. Undefined if the context
 * is no folder of this machine, is too large, or has a file that cannot be read.
 */
export function contextFiles(
  disk: Pick<ProjectDisk, 'treeAt'>,
  { directory, ignoreList, sources }: BuildContext,
): readonly LocalFile[] | undefined {
  const ignored = ignoreRules(ignoreList);
  // The file systems of a Mac ignore case.
  const wanted = sources.map((source) => patternOf(posix.resolve('/', source), 'i') ?? []);
  const matchOf = (path: string): Match => weaker(bestMatch(wanted, path), ignored(path));
  let count = 0;
  const isLeftOut = (path: string): boolean =>
    path !== '' && (OF_ONE_CLONE.test(path) || matchOf(path) === 'none' || ++count > ENTRIES_MAX);
  const [root, ...found] = disk.treeAt(directory, isLeftOut);
  if (root?.kind !== 'folder' || count > ENTRIES_MAX) return undefined;

  // A source that is a link, or leads through one, may stand for any file of the context.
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
 * Returns a function that tells whether the builder may get a path (`covered`), or only something below it (`above`).
 * An exception applies regardless of its position, because builders differ in how later lines override it.
 */
function ignoreRules(list: string): (path: string) => Match {
  const lines = list
    .replace(/^\uFEFF/, '')
    .split('\n')
    .filter((line) => !line.startsWith('#'))
    .map((line) => line.trim());
  const exceptions = lines.filter((line) => line.startsWith('!')).map((line) => patternOf(line.slice(1).trim()) ?? []);
  const exclusions = lines
    .filter((line) => !line.startsWith('!'))
    .map((line) => patternOf(line) ?? [])
    .filter((pattern) => pattern.length > 0);
  return (path) => (bestMatch(exclusions, path) === 'covered' ? bestMatch(exceptions, path) : 'covered');
}

/** The syntax of Go's `filepath.Match`, with `**`. Undefined for its rare forms. The empty pattern covers every path. */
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
  // `logs/**` names what is in the folder, but not a file called logs.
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

/** Whether the pattern needs the path's last step, as opposed to covering a folder above it. */
function mayEndAtOrBelow(pattern: Pattern, path: string): boolean {
  const steps = path.split('/');
  return match(pattern, steps) !== 'none' && match(pattern, steps.slice(0, -1)) !== 'covered';
}

/** `a/b/c` yields `a`, `a/b` and `a/b/c`. */
function withParents(path: string): readonly string[] {
  return path.split('/').map((_, at, steps) => steps.slice(0, at + 1).join('/'));
}

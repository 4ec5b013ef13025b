// The patterns of `.dockerignore` and of `COPY`: those of Go's `filepath.Match`, extended by `**`.
import { posix } from 'node:path';

/** The pattern for one component of a path, or `**` for any number of components. */
type Segment = RegExp | '**';
export type Pattern = readonly Segment[];

/** How a pattern relates to a path. */
export interface Match {
  /** The number of components of the deepest match: of the path itself, or of a folder above it. 0 if there is none. */
  readonly depth: number;
  /** Whether the pattern may match something below the path. */
  readonly goesOn: boolean;
}

/** Matches each path itself, however deep it is. It stands in for a pattern that may match anything. */
export const EVERY_PATH: Pattern = ['**', /^/];

/** A set of letters and digits, as in `[ch]` or `[a-z]`. Other sets may match a slash. */
const PLAIN_SET = /\[(?:\w-\w|\w)+\]/g;

/**
 * Parses a pattern. Returns undefined for the whole context, and for rare forms that builders read in different ways,
 * such as escapes and negated sets.
 */
export function patternOf(text: string, flags = ''): Pattern | undefined {
  const steps = posix
    .normalize(text)
    .split('/')
    .filter((step) => step !== '' && step !== '.');
  if (steps.length === 0 || !steps.every(isPlain)) return undefined;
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

/** A pattern that matches this path. Each character with a meaning in a pattern or an ignore list becomes `?`. */
export function patternFor(path: string): string {
  return path.replaceAll(/[*\\^[\]\r\n]|^[!#\s]|\s$/g, '?');
}

export function matchOf(pattern: Pattern, path: string): Match {
  // The positions in the pattern at which the next component may be matched.
  let positions: readonly number[] = [0];
  let depth = 0;
  for (const [at, step] of path.split('/').entries()) {
    positions = [...new Set(positions.flatMap((position) => advanced(pattern, position, step)))];
    if (positions.length === 0) break;
    if (positions.includes(pattern.length)) depth = at + 1;
  }
  return { depth, goesOn: positions.some((position) => position < pattern.length) };
}

function advanced(pattern: Pattern, position: number, step: string): readonly number[] {
  const segment = pattern[position];
  if (segment === '**') return [position, ...advanced(pattern, position + 1, step)];
  return segment?.test(step) === true ? [position + 1] : [];
}

function isPlain(step: string): boolean {
  const ranges = step.match(PLAIN_SET)?.flatMap((set) => set.match(/\w-\w/g) ?? []) ?? [];
  const areOrdered = ranges.every((range) => range.charAt(0) <= range.charAt(2));
  return step === '**' || (areOrdered && !/\*\*|[\\^[\]]/.test(step.replaceAll(PLAIN_SET, '_')));
}

// Reads a `.dockerignore` as the builder does. Source: Docker's manual on build contexts.
import { join } from 'node:path';

import { encodingOf } from '../../../base/index.js';
import { EVERY_PATH, matchOf, patternOf, type Pattern } from './path-pattern.js';

/** What Go counts as white space. JavaScript's `trim` also removes a byte order mark, which the builder keeps. */
const OUTER_SPACE = /^\p{White_Space}+|\p{White_Space}+$/gu;

export interface IgnoreList {
  /** The file that counts for the build. It need not exist. */
  readonly path: string;
  /** Empty if there is no file, or the builder can read nothing in it. */
  readonly text: string;
  /** Says so, with the remedy, if the builder can read nothing in it. */
  readonly problem?: string;
}

/** How much of a path counts. `whole`: the path itself. `part`: at most something below it. `none`: nothing. */
export type Share = 'whole' | 'part' | 'none';

interface IgnoreRule {
  readonly pattern: Pattern;
  /** The line begins with `!`. */
  readonly isException: boolean;
}

/**
 * Reads a build's list. A file `DOCKERFILE.dockerignore` takes precedence over that in the context.
 * @param dockerfile its absolute path; undefined for `dockerfile_inline`.
 * @param read returns undefined if there is no such file.
 */
export async function readIgnoreList(
  context: string,
  dockerfile: string | undefined,
  read: (path: string) => Promise<Uint8Array | undefined>,
): Promise<IgnoreList> {
  const ownPath = `${dockerfile}.dockerignore`;
  const own = dockerfile === undefined ? undefined : await read(ownPath);
  const path = own === undefined ? join(context, '.dockerignore') : ownPath;
  const bytes = own ?? (await read(path)) ?? new Uint8Array();
  if (encodingOf(bytes) === 'utf-8') return { path, text: new TextDecoder().decode(bytes) };
  return {
    path,
    text: '',
    problem: `${path} is in UTF-16, so Docker would ignore none of its files: save it as UTF-8`,
  };
}

/**
 * Parses a `.dockerignore`. The returned function tells how much of a path the builder may get. In doubt it gets it.
 *
 * The last matching line decides, with one exception: a line that matches only a folder does not undo an earlier `!`
 * line for something within that folder. Builders differ in that case.
 */
export function sharesByList(text: string): (path: string) => Share {
  const rules = rulesOf(text);
  return (path) => {
    const matches = rules.map(({ pattern, isException }) => ({ ...matchOf(pattern, path), isException }));
    const exceptions = matches.filter(({ isException }) => isException);
    const depthNeeded = Math.max(1, ...exceptions.map(({ depth }) => depth));
    const later = matches.slice(matches.findLastIndex(({ isException, depth }) => isException && depth > 0) + 1);
    if (!later.some(({ depth }) => depth >= depthNeeded)) return 'whole';
    return exceptions.some(({ goesOn }) => goesOn) ? 'part' : 'none';
  };
}

/** A line that cannot be parsed excludes nothing, and as an exception lets everything through. */
function rulesOf(text: string): readonly IgnoreRule[] {
  return text
    .split('\n')
    .filter((line) => !line.startsWith('#'))
    .map((line) => line.replace(OUTER_SPACE, ''))
    .flatMap((line) => {
      const isException = line.startsWith('!');
      const pattern = patternOf(line.replace(/^!\p{White_Space}*/u, '')) ?? (isException ? EVERY_PATH : undefined);
      return pattern === undefined ? [] : { pattern, isException };
    });
}

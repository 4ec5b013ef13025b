// Reads a `.dockerignore` as the builder does. Source: Docker's manual on build contexts.
import { join, resolve } from 'node:path';

import { encodingOf } from '../../../base/index.js';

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

export interface IgnoreRule {
  readonly pattern: string;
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

export function rulesOf(text: string): readonly IgnoreRule[] {
  return text
    .split('\n')
    .filter((line) => !line.startsWith('#'))
    .map((line) => line.replace(OUTER_SPACE, ''))
    .filter((line) => line !== '')
    .map((line) => ({ pattern: line.replace(/^!\p{White_Space}*/u, ''), isException: line.startsWith('!') }));
}

/** Whether the list excludes the file. The last matching line decides. */
export function isIgnored(path: string, text: string): boolean {
  const last = rulesOf(text).findLast(({ pattern }) => pattern !== '.' && covers(pattern, path));
  return last?.isException === false;
}

/** Whether the pattern names the file, or a folder above it. */
export function covers(pattern: string, path: string): boolean {
  const parts = resolve('/', pattern).split('/').filter(Boolean);
  const wild: Readonly<Record<string, string>> = { '*': '[^/]*', '?': '[^/]' };
  const escape = (piece: string): string => wild[piece] ?? (piece.length > 1 ? piece : `[\\${piece}]`);
  const expressions = parts.map((part) =>
    part === '**' ? '(/.+)?' : `/${part.replace(/\[\^?[\w.]+\]|[^\w-]/g, escape)}`,
  );
  return new RegExp(`^${expressions.join('')}(/|$)`).test(`/${path}`);
}

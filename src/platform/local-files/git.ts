import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** The names of some millions of files. */
const LIST_BYTES_MAX = 256 * 2 ** 20;

const DELETIONS = ['-z', '--name-only', '--relative', '--no-renames', '--diff-filter=D'];

export function trackedIn(root: string): ReadonlySet<string> | undefined {
  return pathsFrom(root, ['ls-files', '-z', '--recurse-submodules']);
}

export function ignoredIn(root: string, paths: readonly string[]): ReadonlySet<string> {
  return pathsFrom(root, ['check-ignore', '-z', '--stdin'], paths) ?? new Set();
}

export function deletedIn(root: string): ReadonlySet<string> {
  const committed = pathsFrom(root, ['log', '--format=', '--no-show-signature', ...DELETIONS]) ?? [];
  return new Set([...committed, ...(pathsFrom(root, ['diff', ...DELETIONS, 'HEAD']) ?? [])]);
}

export function versionsIn(root: string): ReadonlySet<string> {
  const changes = ask(root, ['log', '--format=', '--no-show-signature', '--raw', '--no-abbrev', '--no-renames', '-m']);
  return new Set(changes?.stdout.match(/\b[\da-f]{40}\b/g));
}

function pathsFrom(root: string, args: readonly string[], asked?: readonly string[]): ReadonlySet<string> | undefined {
  const answer = ask(root, args, asked);
  if (answer === undefined) return undefined;
  const { stdout, cwd } = answer;
  return new Set(stdout.split('\0').flatMap((path) => (path === '' ? [] : relative(root, join(cwd, path)))));
}

/**
 * Asks git about a file or folder, which need not exist. Undefined if git fails.
 * @param asked paths below it for standard input.
 */
function ask(root: string, args: readonly string[], asked?: readonly string[]) {
  let cwd = root;
  while (!existsSync(`${cwd}/.`) && cwd !== dirname(cwd)) cwd = dirname(cwd);
  const below = relative(cwd, root) || '.';
  const input = asked?.map((path) => `./${join(below, path)}\0`).join('') ?? '';
  const words = asked === undefined ? ['--literal-pathspecs', ...args, '--', below] : args;
  const { status, stdout } = spawnSync('git', words, { cwd, input, encoding: 'utf8', maxBuffer: LIST_BYTES_MAX });
  return status === 0 ? { stdout, cwd } : undefined;
}

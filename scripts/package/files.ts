import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** A file or a symbolic link in an archive. Directories follow from the paths. */
export type Entry = PackedFile | { readonly path: string; readonly target: string };

export interface PackedFile {
  readonly path: string;
  readonly content: Buffer;
  readonly isProgram: boolean;
}

export function file(path: string, content: string | Buffer, isProgram = false): PackedFile {
  return { path, content: typeof content === 'string' ? Buffer.from(content) : content, isProgram };
}

/** A file of this checkout, at the same path. */
export function copied(path: string): PackedFile {
  return file(path, readFileSync(ROOT + path), (statSync(ROOT + path).mode & 0o100) !== 0);
}

/** The files below a directory of this checkout. */
export function pathsBelow(directory: string): readonly string[] {
  return readdirSync(ROOT + directory, { recursive: true, encoding: 'utf8' })
    .map((name) => `${directory}/${name}`)
    .filter((path) => statSync(ROOT + path, { throwIfNoEntry: false })?.isFile() === true)
    .sort();
}

/** Leaves out what git ignores, such as the passwords that somebody has made for an example. */
export function withoutIgnored(paths: readonly string[]): readonly string[] {
  const options = { cwd: ROOT, input: paths.join('\0'), encoding: 'utf8' } as const;
  const { status, stdout } = spawnSync('git', ['check-ignore', '-z', '--stdin'], options);
  // Without a repository of its own, the checkout may lie in a folder that another one ignores.
  const ignored = status === 0 && existsSync(`${ROOT}.git`) ? stdout.split('\0') : [];
  return paths.filter((path) => !ignored.includes(path) && !path.endsWith('/.gitignore'));
}

export function below<E extends Entry>(directory: string, entries: readonly E[]): readonly E[] {
  return entries.map((entry) => ({ ...entry, path: `${directory}/${entry.path}` }));
}

export function text(name: string): string {
  return readFileSync(new URL(`texts/${name}`, import.meta.url), 'utf8');
}

/** A shell script of the shared functions and these parts. */
export function script(path: string, ...parts: readonly string[]): PackedFile {
  return file(path, ['common', ...parts].map((part) => text(`${part}.sh`)).join('\n'), true);
}

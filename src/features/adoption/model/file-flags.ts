import { posix } from 'node:path';

/**
 * Without `--file`, Compose reads the first of these files that exists, and the first of `OVERRIDE_FILES` that exists.
 */
export const DEFAULT_FILES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
export const OVERRIDE_FILES = [
  'compose.override.yml',
  'compose.override.yaml',
  'docker-compose.override.yml',
  'docker-compose.override.yaml',
];

/** A project's folder, and the absolute paths of the files that Compose has read. */
interface ProjectFiles {
  readonly directory: string;
  readonly composeFiles: readonly string[];
}

/** The flags with which Compose, in the project's folder, reads the same files as before. The usual files need none. */
export function fileFlags(project: ProjectFiles): string[] {
  const [first = '', ...others] = relativeFiles(project);
  const areUsual =
    DEFAULT_FILES.includes(first) && others.length <= 1 && others.every((file) => OVERRIDE_FILES.includes(file));
  return areUsual ? [] : explicitFileFlags(project);
}

/** Like {@link fileFlags}, but names the usual files too, so that Compose adds no override file that it had not read. */
export function explicitFileFlags(project: ProjectFiles): string[] {
  const files = relativeFiles(project);
  // Without `--project-directory`, Compose would resolve relative paths from the folder of the first file.
  const folder = posix.dirname(files[0] ?? '') === '.' ? [] : ['--project-directory', '.'];
  return [...folder, ...files.flatMap((file) => ['-f', file])];
}

function relativeFiles({ directory, composeFiles }: ProjectFiles): string[] {
  return composeFiles.map((path) => posix.relative(directory, path));
}

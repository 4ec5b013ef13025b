import { relative, resolve } from 'node:path';
import { encodingOf } from '../../../base/index.js';
import { SECRET_FILE } from '../../backups/model/index.js';
import { isWithin } from '../model/mounts.js';
import type { Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';

/** Reads a file of this machine. Returns undefined if there is no such file. */
export type ReadFile = (path: string) => Promise<Uint8Array | undefined>;

/**
 * Refuses a build that copies restic.env into its image, and notes a build that only has the file in its context.
 * restic.env holds the keys of the backup repository, so whoever can read such an image can destroy the backups.
 * @param file the absolute path of restic.env.
 */
export async function checkKeysInBuilds(
  project: Project,
  file: string,
  read: ReadFile,
  remarks: Remarks,
): Promise<void> {
  const textOf = async (path: string): Promise<string | undefined> => {
    const bytes = await read(path);
    return bytes && new TextDecoder(encodingOf(bytes)).decode(bytes);
  };
  for (const [name, { build }] of Object.entries(project.services)) {
    const { context, dockerfile = 'Dockerfile', dockerfile_inline: inline } = build ?? {};
    if (context === undefined || !isWithin(file, context)) continue;
    const path = relative(context, file);
    const recipe = resolve(context, dockerfile);
    const ownList = await textOf(`${recipe}.dockerignore`);
    const list = ownList === undefined ? resolve(context, '.dockerignore') : `${recipe}.dockerignore`;
    if (isIgnored(path, ownList ?? (await textOf(list)) ?? '')) continue;
    const key = `services.${name}.build`;
    const remedy = `add the line ${path} to ${list}`;
    if (sourcesIn(inline ?? (await textOf(recipe)) ?? '').some((source) => covers(source, path))) {
      remarks.refuse(key, `it would copy ${SECRET_FILE} into the image, with the keys of your backups: ${remedy}`);
    } else {
      remarks.note('private-file', key, `its context holds ${SECRET_FILE}, with the keys of your backups`, { remedy });
    }
  }
}

/**
 * Whether a `.dockerignore` excludes the path. The last matching line decides. Source: Docker's manual on build
 * contexts.
 */
function isIgnored(path: string, list: string): boolean {
  const lines = list.split(/\r?\n/).flatMap((line) => (line.startsWith('#') ? [] : line.trim() || []));
  return lines.findLast((line) => line !== '.' && covers(line.replace(/^!\s*/, ''), path))?.startsWith('!') === false;
}

/** The source patterns of the Dockerfile's `COPY` and `ADD` instructions that read from the build context. */
function sourcesIn(dockerfile: string): readonly string[] {
  const instructions = dockerfile.replaceAll(/\\[ \t]*\r?\n/g, ' ').match(/^\s*(COPY|ADD)\s.*/gim) ?? [];
  return instructions
    .filter((line) => !/--(from|exclude)=/.test(line))
    .flatMap((line) =>
      line
        .replaceAll(/\["|"\s*\]|"\s*,\s*"/g, ' ')
        .trim()
        .split(/\s+/)
        .slice(1, -1),
    );
}

/** Whether the pattern names the file, or a folder above it. */
function covers(pattern: string, path: string): boolean {
  const parts = resolve('/', pattern).split('/').filter(Boolean);
  const wild: Readonly<Record<string, string>> = { '*': '[^/]*', '?': '[^/]' };
  const escape = (piece: string): string => wild[piece] ?? (piece.length > 1 ? piece : `[\\${piece}]`);
  const expressions = parts.map((part) =>
    part === '**' ? '(/.+)?' : `/${part.replace(/\[\^?[\w.]+\]|[^\w-]/g, escape)}`,
  );
  return new RegExp(`^${expressions.join('')}(/|$)`).test(`/${path}`);
}

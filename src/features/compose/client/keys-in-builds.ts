import { relative, resolve } from 'node:path';
import { isWithin } from '../../../base/index.js';
import { SECRET_FILE } from '../../backups/model/index.js';
import { covers, isIgnored, readIgnoreList } from '../model/ignore-list.js';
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
  for (const [name, { build }] of Object.entries(project.services)) {
    const { context, dockerfile = 'Dockerfile', dockerfile_inline: inline } = build ?? {};
    if (context === undefined || !isWithin(file, context)) continue;
    const path = relative(context, file);
    const recipe = resolve(context, dockerfile);
    const list = await readIgnoreList(context, inline === undefined ? recipe : undefined, read);
    if (isIgnored(path, list.text)) continue;
    const key = `services.${name}.build`;
    const remedy = list.problem ?? `add the line ${path} to ${list.path}`;
    if (sourcesIn(inline ?? new TextDecoder().decode(await read(recipe))).some((source) => covers(source, path))) {
      remarks.refuse(key, `it would copy ${SECRET_FILE} into the image, with the keys of your backups: ${remedy}`);
    } else {
      remarks.note('private-file', key, `its context holds ${SECRET_FILE}, with the keys of your backups`, { remedy });
    }
  }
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

// Whoever can read an image with the keys of the backups can read and destroy them, so no build may get such a file.
import { basename, dirname, join } from 'node:path';
import { unlessWrong } from '../../../api/index.js';
import { decodeText, isWithin } from '../../../base/index.js';
import { RECOVERY_FILE_BYTES_MAX, SECRET_FILE } from '../../backups/model/index.js';
import { hasGeneratedKey } from '../../operator/manager/backup-key.js';
import { offeredFiles } from '../model/build-context.js';
import { contextsOf, type BuildReader, type LocalContext } from '../model/local-contexts.js';
import { patternFor } from '../model/path-pattern.js';
import type { LocalFile, ProjectDisk } from '../model/project-disk.js';
import type { Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import { swarmName } from '../model/swarm-names.js';

/** Folders with very many files, and none that the user has written. They are not searched. */
const FOREIGN_FOLDER = /(^|\/)(node_modules|\.git)(\/|$)/;

/** The names of files that only show what an env file looks like. */
const SAMPLE_NAME = /(^|[._-])(example|sample|template|tmpl|dist)($|[._-])/i;

const ENV_LINE = /^\s*(#|$|(export\s+)?\w+\s*=)/;
const PASSWORD_LINE = /^\s*(export\s+)?RESTIC_PASSWORD\s*=\s*['"]?[^\s'"]/;

/** The machine that builds. */
export interface Builder extends BuildReader {
  readonly disk: Pick<ProjectDisk, 'treeAt' | 'realPath' | 'trackedIn'>;
  /** The project's folder. */
  readonly directory: string;
  /** Env files that must stay out of the builds too, because those are a preview's. */
  readonly withheldFiles?: readonly string[] | undefined;
  /** Whether a service's build may read more than its Dockerfile says, as by `ONBUILD` in a base image. */
  readonly mayReadMore: (service: string) => Promise<boolean>;
}

/**
 * Refuses each of these builds, and of those that they use, unless all files with keys of backups certainly stay out of
 * it: the ignore list excludes them, or nothing in the build reads them.
 */
export async function checkKeysInBuilds(
  project: Project,
  services: readonly string[],
  builder: Builder,
  remarks: Remarks,
): Promise<void> {
  const realPath = (path: string): string => builder.disk.realPath?.(path) ?? path;
  const withheld = builder.withheldFiles?.map(realPath) ?? [];
  const known = [...knownKeyFiles(project, builder), ...withheld];
  for (const name of withUsedBuilds(project, services)) {
    for (const context of await contextsOf(project, name, builder)) {
      for (const { path, isRead } of keysIn(context, known, builder)) {
        if (!isRead && !(await builder.mayReadMore(name))) continue;
        const remedy = context.list.problem ?? `add the line ${patternFor(path)} at the end of ${context.list.path}`;
        const text = withheld.includes(join(realPath(context.directory), path))
          ? `it may copy ${path} into the preview's image, and git does not track that env file: ${remedy}`
          : `it may copy ${path} into the image, with the keys of your backups: ${remedy}`;
        remarks.refuse(`services.${name}.build`, text);
      }
    }
  }
}

/** The real paths of the project's restic.env, and of the files that its services mount under that name. */
function knownKeyFiles({ services, secrets }: Project, { disk, directory }: Builder): readonly string[] {
  const mounted = Object.values(services)
    .flatMap((service) => service.secrets ?? [])
    .flatMap(({ source, target = source }) =>
      basename(target) === SECRET_FILE ? (secrets?.[source]?.file ?? []) : [],
    );
  return [join(directory, SECRET_FILE), ...mounted].map((path) => disk.realPath?.(path) ?? path);
}

/** Adds the services that Compose builds too, because a `service:` context names them. */
function withUsedBuilds(project: Project, services: readonly string[]): ReadonlySet<string> {
  const all = new Set(services);
  for (const name of all) {
    const sources = Object.values(project.services[name]?.build?.additional_contexts ?? {});
    for (const source of sources)
      if (source.startsWith('service:')) all.add(swarmName(source.slice('service:'.length)));
  }
  return all;
}

/**
 * The files of a context that have keys, and that its ignore list may let through. `.git` counts if git tracks such a
 * file. Where the Dockerfile reads nothing, only the top folders and those on the way to the project are searched.
 */
function keysIn(
  { directory, list, sources }: LocalContext,
  known: readonly string[],
  { disk }: Builder,
): readonly { readonly path: string; readonly isRead: boolean }[] {
  const root = disk.realPath?.(directory) ?? directory;
  const isSkipped = (path: string, isRead: boolean): boolean => {
    const parent = dirname(path);
    if (known.some((file) => isWithin(file, join(root, parent)))) return false;
    return FOREIGN_FOLDER.test(parent) || (!isRead && parent.includes('/'));
  };
  const hasKeys = (file: LocalFile): boolean => {
    const path = join(root, file.path);
    if (file.kind === 'file') return known.includes(path) || isKeyFile(file);
    const isTracked = (one: string): boolean => isWithin(one, dirname(path)) && (disk.trackedIn(one)?.size ?? 0) > 0;
    return file.kind === 'folder' && basename(path) === '.git' && known.some(isTracked);
  };
  return offeredFiles(disk, { directory, ignoreList: list.text, sources }, isSkipped).filter(hasKeys);
}

/** Whether a file is a restic.env under any name, a recovery file, or has the key of a backup of the swarm. */
function isKeyFile(file: LocalFile): boolean {
  const name = basename(file.path);
  if (name === SECRET_FILE) return true;
  if (file.size > RECOVERY_FILE_BYTES_MAX) return false;
  const text = unlessWrong(() => decodeText(file.read(), name)) ?? '';
  if (hasGeneratedKey(text)) return true;
  if (!text.includes('RESTIC_PASSWORD') || SAMPLE_NAME.test(name)) return false;
  const lines = text.split('\n');
  return lines.some((line) => PASSWORD_LINE.test(line)) && lines.every((line) => ENV_LINE.test(line));
}

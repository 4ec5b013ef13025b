// A file that git ignores is no part of a pull request, and may hold production's keys or data. No preview gets one.
import { basename, dirname, join, relative, resolve } from 'node:path';
import { shellWord } from '../../../base/index.js';
import { pathsDownTo } from '../../folders/model/merge.js';
import { offeredFiles } from '../model/build-context.js';
import { folderSettingsOf, sendingOf, type ProjectLocation } from '../model/folder-settings.js';
import { contextsOf, type BuildReader } from '../model/local-contexts.js';
import { patternFor } from '../model/path-pattern.js';
import type { LocalFile, ProjectDisk } from '../model/project-disk.js';
import type { Project } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { readBuildFile, usesLegacyBuilder } from './build-inputs.js';
import type { ProjectDeps } from './compose-cli.js';

/** Folders with very many files, and none that the user has written. They are not searched. */
const FOREIGN_FOLDERS = new Set(['node_modules', '.git']);

/** The checkout from which a preview is deployed. */
export interface PreviewSource extends BuildReader, ProjectLocation {
  readonly disk: Pick<ProjectDisk, 'treeAt' | 'realPath' | 'trackedIn' | 'ignoredIn'>;
  /** The absolute paths of the env files, which have a rule of their own. */
  readonly envFiles: readonly string[];
}

/** @param withheldFiles the env files that the preview must not get. */
export function previewSource(deps: ProjectDeps, withheldFiles: readonly string[]): PreviewSource {
  const { directory, envFiles } = deps.compose.invocation;
  return {
    disk: deps.docker,
    directory,
    home: deps.machine.environment['HOME'] ?? '/',
    envFiles: [...withheldFiles, ...envFiles.map(({ file }) => resolve(directory, file))],
    read: (path) => readBuildFile(deps, path),
    isLegacy: usesLegacyBuilder(deps),
  };
}

/** Refuses each mount, config and build that would bring a file which git ignores into the preview. */
export async function checkIgnoredFiles(project: Project, source: PreviewSource, remarks: Remarks): Promise<void> {
  const { disk, directory } = source;
  // An outer checkout may ignore the whole project. That says nothing about any one file.
  if ((disk.trackedIn(directory)?.size ?? 0) === 0) return;
  const realPath = (path: string): string => disk.realPath?.(path) ?? path;
  const envFiles = new Set(source.envFiles.map(realPath));

  const check = (key: string, root: string, files: readonly LocalFile[], remedy: (paths: string[]) => string): void => {
    const filled = files.filter(
      ({ kind, size, path }) => kind === 'file' && size > 0 && !envFiles.has(join(root, path)),
    );
    const paths = ignoredAmong(disk, root, filled);
    if (paths.length === 0) return;
    const names = paths.map((path) => shellWord(relative(realPath(directory), join(root, path))));
    remarks.refuse(
      key,
      `the preview would get files that git ignores, and that may hold production's keys or data: ${remedy(paths)}. ` +
        `If anybody may see them, as with a build's output, run in the project: git add --force -- ${names.join(' ')}`,
    );
  };

  const settings = folderSettingsOf(project, source, new Remarks());
  for (const [key, mounted] of mountedPaths(project)) {
    const root = realPath(mounted);
    if (disk.trackedIn(root) === undefined) continue;
    const files = disk
      .treeAt(root, (path) => isInForeignFolder(join(root, path)))
      .filter(({ path }) => sendingOf(join(mounted, path), settings) !== 'never');
    check(key, root, files, () => 'deploy from a fresh clone, or replace this with !override in a second Compose file');
  }

  for (const name of Object.keys(project.services)) {
    for (const { directory: context, list, sources } of await contextsOf(project, name, source)) {
      const root = realPath(context);
      const isSkipped = (path: string, isRead: boolean): boolean => !isRead || isInForeignFolder(path);
      const files = offeredFiles(disk, { directory: root, ignoreList: list.text, sources }, isSkipped);
      const remedy = (paths: string[]): string =>
        list.problem ??
        `add a line for each at the end of ${list.path}: ${paths.map((path) => patternFor(path) || '*').join(', ')}`;
      check(`services.${name}.build`, root, files, remedy);
    }
  }
}

/** The sources of bind mounts and the files of configs, each with its key in the project. */
function mountedPaths({ services, configs = {} }: Project): readonly (readonly [string, string])[] {
  const binds = Object.entries(services).flatMap(([name, { volumes = [] }]) =>
    volumes.flatMap(({ type, source }, at) =>
      type === 'bind' && source !== undefined ? [[`services.${name}.volumes.${at}`, source] as const] : [],
    ),
  );
  // A config from a variable or from `content` has only a temporary file, and nothing was found for it.
  const files = Object.entries(configs).flatMap(([key, { file, found }]) =>
    file === undefined || found === undefined ? [] : [[`configs.${key}`, file] as const],
  );
  return [...binds, ...files];
}

function isInForeignFolder(path: string): boolean {
  return FOREIGN_FOLDERS.has(basename(dirname(path)));
}

/** The paths of those files below `root` that git ignores. An untracked folder stands for its files if all are. */
function ignoredAmong(disk: PreviewSource['disk'], root: string, files: readonly LocalFile[]): string[] {
  const tracked = new Set([...(disk.trackedIn(root) ?? [])].flatMap(pathsDownTo));
  const outermostUntracked = ({ path }: LocalFile) => pathsDownTo(path).find((one) => !tracked.has(one));
  // Git is asked in each untracked folder, because it refuses a question about a path in a submodule.
  return [...Map.groupBy(files, outermostUntracked)].flatMap(([top, below]) => {
    if (top === undefined) return [];
    const asked = below.map(({ path }) => relative(top, path));
    const ignored = disk.ignoredIn(join(root, top), asked);
    const paths = asked.filter((path) => ignored.has(path));
    return paths.length === asked.length ? top : paths.map((path) => join(top, path));
  });
}

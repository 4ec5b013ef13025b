import { posix } from 'node:path';

import { containerOfSpec, stackOf, type ContainerSpec } from '../../../api/index.js';
import { folderOfVolume, type FolderName } from '../../folders/model/folder-names.js';
import { sourceOfPath, type FolderSettings, type Whereabouts } from './folder-settings.js';
import type { EngineInventory } from './local-data.js';
import { isWithin } from './mounts.js';
import type { DeployTarget } from './placement.js';
import { membersOf, type Mount, type NamedService, type Project } from './project.js';
import type { FileFacts } from './project-files.js';

export interface ProjectPaths extends Whereabouts, Omit<FileFacts, 'docker'> {
  readonly settings: ReadonlyMap<string, FolderSettings>;
}

export interface FolderFacts extends ProjectPaths, FileFacts {
  /** Of the manager, with its stopped containers. Undefined for users who may not see it. */
  readonly engine: Pick<EngineInventory, 'volumes' | 'containers'> | undefined;
  /** False if nobody will create the volumes, as for a stack file that is only printed. */
  readonly mayBindFolders: boolean;
}

/** A bind mount of one of the project's paths. */
export interface Bind {
  readonly member: NamedService;
  readonly mount: Mount;
  readonly key: string;
  readonly source: string;
  readonly path: string;
}

/** What one volume holds. Mounts of the paths below it are subpaths. */
export interface Root extends FolderName {
  readonly source: string;
  /** Whether the swarm has its volume already. */
  readonly isKnown: boolean;
  readonly binds: readonly Bind[];
}

export function bindsOf(project: Project, { site, relativePaths, home }: ProjectPaths): readonly Bind[] {
  return membersOf(project).flatMap((member) =>
    (member.service.volumes ?? []).flatMap((mount, at) => {
      const written = relativePaths.get(mount.source ?? '');
      const source = posix.resolve(mount.source ?? '/');
      const isOwn = written !== undefined || isWithin(source, site.directory);
      if (mount.type !== 'bind' || !isOwn || mount['x-on-node'] === true) return [];
      const [start, base] = written?.startsWith('~') === true ? ['~', home] : ['.', site.directory];
      const path = posix.join(start, posix.relative(base, source));
      return { member, mount, key: `services.${member.name}.volumes.${at}`, source, path };
    }),
  );
}

export function containersOfStack(stack: string, { services }: DeployTarget): readonly ContainerSpec[] {
  return services.flatMap(({ spec }) => (stackOf(spec) === stack ? (containerOfSpec(spec?.task) ?? []) : []));
}

/** The folders of the project for which the swarm has a volume, also after the stack was removed. */
export function knownFolders(
  project: Project,
  { site, engine }: Pick<FolderFacts, 'site' | 'engine'>,
): readonly FolderName[] {
  const volumes = new Set([
    ...containersOfStack(project.name, site).flatMap(({ mounts }) => mounts.map(({ source }) => source)),
    ...site.records.map(({ volume }) => volume),
    ...(engine?.volumes ?? []).map(({ Name }) => Name),
  ]);
  for (const { name } of Object.values(project.volumes ?? {})) volumes.delete(name);
  return [...volumes].flatMap((volume) => folderOfVolume(project.name, volume) ?? []);
}

/**
 * What services may write to. A volume keeps its path forever, whatever is mounted later, so that no files get hidden.
 * Other paths belong to the outermost writable mount above them.
 */
export function rootsOf(project: Project, binds: readonly Bind[], facts: FolderFacts): readonly Root[] {
  const { docker, settings } = facts;
  const kindAt = (source: string): 'file' | 'folder' | undefined =>
    docker.exists(source) ? (docker.exists(`${source}/.`) ? 'folder' : 'file') : undefined;
  const roots = new Map<string, Omit<Root, 'binds'>>();
  for (const { kind, path } of knownFolders(project, facts)) {
    const source = sourceOfPath(path, facts);
    // A file that was forgotten initially has been taken for a folder.
    if (kind === 'copy' || (kindAt(source) ?? kind) !== kind) continue;
    if (kind === 'file' || !roots.has(source)) roots.set(source, { kind, path, source, isKnown: true });
  }
  const rootAbove = (source: string): string | undefined => {
    for (let path = source; ; path = posix.dirname(path)) {
      if (roots.has(path) || path === '/') return roots.get(path)?.source;
    }
  };
  for (const { mount, source, path } of binds.toSorted((a, b) => a.source.length - b.source.length)) {
    const isNamed = settings.get(source)?.name !== undefined;
    if (isNamed ? roots.has(source) : mount.read_only === true || rootAbove(source) !== undefined) continue;
    roots.set(source, { kind: kindAt(source) ?? 'folder', path, source, isKnown: isNamed });
  }
  const byRoot = Map.groupBy(binds, ({ source }) => rootAbove(source));
  return [...roots.values()]
    .filter(({ source }) => byRoot.has(source) || binds.some((bind) => isWithin(source, bind.source)))
    .map((root) => ({ ...root, binds: byRoot.get(root.source) ?? [] }));
}

import { posix } from 'node:path';
import { containerOfSpec, stackOf, type ContainerSpec, type DataCopy } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { folderOfAnyStack, folderOfVolume, type FolderName } from '../../folders/model/folder-names.js';
import { sourceOfPath, type FolderSettings, type ProjectLocation } from './folder-settings.js';
import type { EngineInventory } from './local-data.js';
import type { DeployTarget } from './placement.js';
import type { FileFacts } from './project-files.js';
import { namedServicesOf, type Mount, type NamedService, type Project } from './project.js';

/** The facts that are needed to resolve the paths that a project mounts. */
export interface ProjectPaths extends ProjectLocation, Omit<FileFacts, 'checkout'> {
  /** The entries of `x-swarmkit-folders`, by absolute path. */
  readonly settings: ReadonlyMap<string, FolderSettings>;
}

/** The facts that decide whether each folder of a project becomes a volume, configs or a bind mount. */
export interface FolderFacts extends ProjectPaths, FileFacts {
  /** The manager's volumes and containers, including stopped ones. Undefined for users who may not see them. */
  readonly engine: Pick<EngineInventory, 'volumes' | 'containers'> | undefined;
  /**
   * Whether a volume may be bound to a node's directory. False if the command will not create such volumes, as with
   * `--print`.
   */
  readonly mayBindFolders: boolean;
  /** The copies of the volumes that removed stacks have had for these folders, if the leader has listed them. */
  readonly formerCopies?: readonly DataCopy[] | undefined;
}

/** A bind mount of one of the project's paths. */
export interface Bind {
  readonly namedService: NamedService;
  readonly mount: Mount;
  /** The mount's key in the project, such as `services.web.volumes.0`, for messages. */
  readonly key: string;
  /** The absolute path on this machine. */
  readonly source: string;
  /** The path relative to the project's folder or to `~`. */
  readonly path: string;
}

/** A file or folder of the project that becomes one volume. Mounts of paths below it use `subpath`. */
export interface Root extends FolderName {
  readonly source: string;
  /** Whether the swarm already has the root's volume. */
  readonly isKnown: boolean;
  readonly binds: readonly Bind[];
}

/** The bind mounts of the project's own files, as opposed to paths of a node. */
export function bindsOf(project: Project, { deployTarget, relativePaths, home }: ProjectPaths): readonly Bind[] {
  return namedServicesOf(project).flatMap((namedService) =>
    (namedService.service.volumes ?? []).flatMap((mount, at) => {
      const written = relativePaths.get(mount.source ?? '');
      const source = posix.resolve(mount.source ?? '/');
      const isOwn = written !== undefined || isWithin(source, deployTarget.directory);
      if (mount.type !== 'bind' || !isOwn || mount['x-on-node'] === true) return [];
      const [start, base] = written?.startsWith('~') === true ? ['~', home] : ['.', deployTarget.directory];
      const path = posix.join(start, posix.relative(base, source));
      return { namedService, mount, key: `services.${namedService.name}.volumes.${at}`, source, path };
    }),
  );
}

/** The container specs of the stack's deployed services. Empty before its first deployment. */
export function containersOfStack(stack: string, { services }: DeployTarget): readonly ContainerSpec[] {
  return services.flatMap(({ spec }) => (stackOf(spec) === stack ? (containerOfSpec(spec?.task) ?? []) : []));
}

/** The folders of the project for which the swarm has a volume, also after the stack was removed. */
export function knownFolders(
  project: Project,
  { deployTarget, engine }: Pick<FolderFacts, 'deployTarget' | 'engine'>,
): readonly FolderName[] {
  const volumes = new Set([
    ...containersOfStack(project.name, deployTarget).flatMap(({ mounts }) => mounts.map(({ source }) => source)),
    ...deployTarget.records.map(({ volume }) => volume),
    ...(engine?.volumes ?? []).map(({ Name }) => Name),
  ]);
  for (const { name } of Object.values(project.volumes ?? {})) volumes.delete(name);
  return [...volumes].flatMap((volume) => folderOfVolume(project.name, volume) ?? []);
}

/**
 * Finds the writable roots of the project. A path that already has a volume stays a root even if a folder above it is
 * mounted later, because the outer volume would hide its files. Every other mounted path belongs to the outermost
 * writable mount above it.
 */
export function rootsOf(project: Project, binds: readonly Bind[], facts: FolderFacts): readonly Root[] {
  const { checkout, settings } = facts;
  const kindAt = (source: string): 'file' | 'folder' | undefined => {
    if (!checkout.exists(source)) return undefined;
    return checkout.exists(`${source}/.`) ? 'folder' : 'file';
  };
  const roots = new Map<string, Omit<Root, 'binds'>>();
  for (const { kind, path } of knownFolders(project, facts)) {
    const source = sourceOfPath(path, facts);
    // A file that was missing in the first deployment was taken for a folder, and got a folder's volume. That volume is
    // ignored once the path is a file.
    if (kind === 'copy' || (kindAt(source) ?? kind) !== kind) continue;
    if (kind === 'file' || !roots.has(source)) roots.set(source, { kind, path, source, isKnown: true });
  }
  const rootAbove = (source: string): string | undefined => {
    for (let path = source; ; path = posix.dirname(path)) {
      if (roots.has(path) || path === '/') return roots.get(path)?.source;
    }
  };
  for (const { mount, source, path } of binds.toSorted((a, b) => a.source.length - b.source.length)) {
    const { name } = settings.get(source) ?? {};
    const isNamed = name !== undefined;
    const needsRoot = isNamed ? !roots.has(source) : mount.read_only !== true && rootAbove(source) === undefined;
    if (!needsRoot) continue;
    const kindByName = folderOfAnyStack(name ?? '')?.kind === 'file' ? 'file' : 'folder';
    roots.set(source, { kind: kindAt(source) ?? kindByName, path, source, isKnown: isNamed });
  }
  const byRoot = Map.groupBy(binds, ({ source }) => rootAbove(source));
  return [...roots.values()]
    .filter(({ source }) => byRoot.has(source) || binds.some((bind) => isWithin(source, bind.source)))
    .map((root) => ({ ...root, binds: byRoot.get(root.source) ?? [] }));
}

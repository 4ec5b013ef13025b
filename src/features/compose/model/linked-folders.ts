// If the shell had reached a project through a symbolic link, earlier releases took its folders for folders outside the
// project. They named the volume of `./data` after a path such as `../../code/blog/data`. This file finds such volumes,
// so that the folders keep them, from whichever checkout the stack is deployed.
import { containerOfSpec, nameOf, stackOf } from '../../../api/index.js';
import { folderOfVolume, keyOfFolder, writtenPath } from '../../folders/model/folder-names.js';
import { bindsOf, type Bind, type ProjectPaths } from './folder-roots.js';
import type { FolderSettings } from './folder-settings.js';
import type { DeployTarget } from './placement.js';
import type { Project } from './project.js';
import type { Remarks } from './remarks.js';

/** A mount of a volume by one of the stack's services. */
type VolumeMount = Readonly<Record<'volume' | 'service' | 'target', string>>;

/** The folders' settings, with a `name` for each folder whose volume is named after a path through a link. */
export function withLinkedNames(project: Project, paths: ProjectPaths, remarks: Remarks): ProjectPaths['settings'] {
  const { name: stack } = project;
  const mounts = mountsOfStack(stack, paths.deployTarget);
  const hasOwnVolume = ({ path }: Bind): boolean =>
    (['folder', 'file'] as const).some((kind) =>
      mounts.some(({ volume }) => volume === `${stack}_${keyOfFolder({ kind, path })}`),
    );
  const settings = new Map<string, FolderSettings>(paths.settings);
  const binds = bindsOf(project, paths);
  const named = new Set([
    ...[...settings.values()].map(({ name }) => name),
    ...Object.values(project.volumes ?? {}).map(({ name }) => name),
  ]);
  for (const [volume, ofVolume] of Map.groupBy(mounts, (mount) => mount.volume)) {
    const folder = folderOfVolume(stack, volume);
    if (folder === undefined || folder.kind === 'copy' || !folder.path.startsWith('../') || named.has(volume)) continue;
    const isStillMounted = binds.some(({ path }) => `${path}/`.startsWith(`${folder.path}/`));
    if (isStillMounted) continue;
    const free = binds.filter((bind) => settings.get(bind.source)?.name === undefined && !hasOwnVolume(bind));
    const bind = bindFor(folder.path, ofVolume, free);
    if (bind === undefined) continue;
    settings.set(bind.source, { ...settings.get(bind.source), name: volume });
    remarks.note('project-files', writtenPath(bind.path), 'its files stay in the volume', { about: volume });
  }
  return new Map([...settings].sort(([a], [b]) => b.length - a.length));
}

/** The mounts of the deployed stack. If it was removed, they are its last mounts, as the data records have them. */
function mountsOfStack(stack: string, { services, records }: DeployTarget): readonly VolumeMount[] {
  const deployed = services.filter(({ spec }) => stackOf(spec) === stack);
  if (deployed.length === 0) {
    return records.flatMap(({ volume, uses }) =>
      uses.filter((use) => use.stack === stack).map(({ service, target }) => ({ volume, service, target })),
    );
  }
  return deployed.flatMap((service) =>
    (containerOfSpec(service.spec?.task)?.mounts ?? []).map(({ source, target }) => ({
      volume: source,
      service: nameOf(service),
      target,
    })),
  );
}

/**
 * The bind mount for which a volume got this path. The path ends like the mount's own, and the volume has been mounted
 * at the same target or by the same service. The path `.` has no ending, so there both must be the same.
 */
function bindFor(linkedPath: string, mounts: readonly VolumeMount[], binds: readonly Bind[]): Bind | undefined {
  const hasTarget = (bind: Bind, { target }: VolumeMount): boolean => target === bind.mount.target;
  const hasService = ({ namedService }: Bind, { service }: VolumeMount): boolean =>
    service === `${namedService.project.name}_${namedService.name}`;
  const alike = binds
    .filter(({ path }) => path !== '.' && linkedPath.endsWith(`/${path.replace(/^(\.\.\/)+/, '')}`))
    .sort((a, b) => b.path.length - a.path.length);
  return (
    alike.find((bind) => mounts.some((mount) => hasTarget(bind, mount))) ??
    alike.find((bind) => mounts.some((mount) => hasService(bind, mount))) ??
    binds.find((bind) => bind.path === '.' && mounts.some((mount) => hasTarget(bind, mount) && hasService(bind, mount)))
  );
}

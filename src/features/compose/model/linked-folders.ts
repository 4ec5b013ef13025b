import { containerOfSpec, nameOf, stackOf } from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { folderOfVolume, writtenPath } from '../../folders/model/folder-names.js';
import { bindsOf, type Bind, type ProjectPaths } from './folder-roots.js';
import { HERE, settingsText } from './folder-settings.js';
import type { DeployTarget } from './placement.js';
import type { Project } from './project.js';
import type { Remarks } from './remarks.js';

/** A mount of a volume by one of the stack's services. */
type VolumeMount = Readonly<Record<'volume' | 'service' | 'target', string>>;

/**
 * Refuses to give a folder a new volume while the stack has its files in one that is named after a path outside the
 * project. A symbolic link may have led there, as `../../code/blog/data` does to `./data`.
 */
export function checkLinkedFolders(project: Project, paths: ProjectPaths, remarks: Remarks): void {
  const { name: stack } = project;
  const mounts = mountsOfStack(stack, paths.deployTarget);
  const binds = bindsOf(project, paths);
  const named = [...paths.settings.values(), ...Object.values(project.volumes ?? {})].map(({ name }) => name);
  const names = new Map<string, string>();
  const isUndecided = ({ source, path }: Bind): boolean => {
    const { name, from } = paths.settings.get(source) ?? {};
    const hasVolume = mounts.some(({ volume }) => folderOfVolume(stack, volume)?.path === path);
    return (name ?? from) === undefined && !hasVolume && !names.has(writtenPath(path));
  };
  for (const [volume, ofVolume] of Map.groupBy(mounts, (mount) => mount.volume)) {
    const { kind, path = '' } = folderOfVolume(stack, volume) ?? {};
    const isInUse = named.includes(volume) || binds.some((bind) => `${bind.path}/`.startsWith(`${path}/`));
    if (kind === 'copy' || !path.startsWith('../') || isInUse) continue;
    const bind = bindFor(path, ofVolume, binds.filter(isUndecided));
    if (bind !== undefined) names.set(writtenPath(bind.path), volume);
  }
  if (names.size === 0) return;
  const remedy = `to keep them, write ${settingsText('name', names)}; to leave them, write "from: ${HERE}" instead`;
  remarks.refuse(listOf([...names.keys()]), `the stack has these files in a volume of another name: ${remedy}`);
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

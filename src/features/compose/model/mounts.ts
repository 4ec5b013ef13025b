import { isWithin, readSize } from '../../../base/index.js';
import type { Node } from '../../../api/index.js';
import { hasAbility } from '../../../specs/abilities.js';
import { SELINUX_ABILITY } from '../../../specs/relabels.js';
import { COPY_LABEL, volumeStorage } from '../../data/model/index.js';
import {
  isGlobal,
  mapValues,
  picked,
  replicasOf,
  type Declared,
  type Mount,
  type Named,
  type NamedService,
  type Project,
} from './project.js';
import { Remarks } from './remarks.js';

export { isWithin };

/** The options that every tmpfs mount of a task has anyway, and that are therefore accepted. Source: Docker Engine. */
const TMPFS_DEFAULTS = ['', 'rw', 'noexec', 'nosuid', 'nodev'];

const SIZE_OPTION = /^size=(.*)$/i;

const MODE_OPTION = /^mode=([0-7]{1,5})$/;

/**
 * Turns anonymous volumes into named volumes. Compose passes an anonymous volume on to the next container, but in a
 * swarm each new task would get an empty volume. A volume inside a bind mount, such as node_modules, stays anonymous,
 * because it only exposes the image's files. So does that of a service with several tasks.
 */
export function withNamedVolumes(project: Project, remarks: Remarks): Project {
  const volumes: Record<string, Declared> = { ...project.volumes };
  const services = mapValues(project.services, (service, name) => {
    const mounts = service.volumes ?? [];
    const named = mounts.map((mount, at) => {
      if (mount.type !== 'volume' || mount.source !== undefined) return mount;
      if (mounts.some(({ type, target }) => type === 'bind' && isWithin(mount.target, target))) return mount;
      if (isGlobal(service) || replicasOf(service) > 1) {
        remarks.note('empty-volume', `services.${name}.volumes.${at}`, 'each new task gets an empty', {
          about: mount.target,
        });
        return mount;
      }
      const source = volumeKeyFor(name, mount.target, volumes);
      volumes[source] = { name: `${project.name}_${source}` };
      return { ...mount, source };
    });
    return { ...service, volumes: named };
  });
  return { ...project, services, volumes };
}

/** Makes an unused key in `volumes` for a volume that a service mounts at this path, such as `db-var-lib-mysql`. */
export function volumeKeyFor(service: string, target: string, volumes: Named<Declared>): string {
  let key = service + target.replaceAll(/[^\w.]+/g, '-');
  while (key in volumes) key += '_';
  return key;
}

/**
 * The named volumes of a service whose files are on one node. Shared storage and read-only copies of the project's
 * folders do not count.
 */
export function localVolumesOf({ service, project }: NamedService): readonly (Declared & { readonly key: string })[] {
  return (service.volumes ?? []).flatMap(({ type, source: key = '' }) => {
    const volume = type === 'volume' ? project.volumes?.[key] : undefined;
    const isLocal = volumeStorage(volume?.driver, volume?.driver_opts) !== 'shared' && !volume?.labels?.[COPY_LABEL];
    return volume !== undefined && isLocal ? [{ ...volume, key }] : [];
  });
}

/** The host paths that a service mounts: the sources of its bind mounts, and the `device` paths of its volumes. */
export function hostPathsOf({ service, project }: NamedService): readonly string[] {
  return (service.volumes ?? []).flatMap(({ type, source = '' }) => {
    if (type === 'bind') return [source];
    const device = project.volumes?.[source]?.driver_opts?.['device'] ?? '';
    return /^\/[^/]/.test(device) ? [device] : [];
  });
}

/** All mounts of a service, including those from `tmpfs` and `shm_size`. */
export function mountsOf({ name, service }: NamedService, remarks = new Remarks()): readonly Mount[] {
  const { volumes = [], tmpfs = [], shm_size } = service;
  return [
    ...volumes,
    ...tmpfs.map((text, at) => tmpfsMount(text, `services.${name}.tmpfs.${at}`, remarks)),
    ...(shm_size === undefined ? [] : [{ type: 'tmpfs', target: '/dev/shm', tmpfs: { size: shm_size } }]),
  ];
}

/**
 * Translates a service's `volumes`, `tmpfs` and `shm_size` into the `volumes` of the stack file.
 * @param createsSource tells whether the node may create the missing source of a bind mount.
 */
export function translateMounts(
  namedService: NamedService,
  createsSource: (mount: Mount) => boolean,
  remarks: Remarks,
): readonly object[] {
  return mountsOf(namedService, remarks).map((mount) => {
    return {
      ...picked(mount, ['type', 'source', 'target', 'read_only', 'volume']),
      bind: { ...picked(mount.bind, ['propagation']), ...(createsSource(mount) && { create_host_path: true }) },
      tmpfs: { ...mount.tmpfs, size: mount.tmpfs?.size === undefined ? undefined : Number(mount.tmpfs.size) },
    };
  });
}

/** The label with the `:z` and `:Z` of a service's bind mounts. Undefined where they would have no effect. */
export function relabelsFor({ service }: NamedService, nodes: readonly Node[]): string | undefined {
  if (!nodes.some((node) => hasAbility(node, SELINUX_ABILITY))) return undefined;
  const entries = (service.volumes ?? []).flatMap(({ type, target, bind }) =>
    type === 'bind' && bind?.selinux !== undefined ? `${target}:${bind.selinux}` : [],
  );
  return entries.join(',') || undefined;
}

function tmpfsMount(text: string, key: string, remarks: Remarks): Mount {
  const [target = '', ...options] = text.split(/[:,]/);
  let mount: Mount = { type: 'tmpfs', target };
  for (const option of options) {
    const size = readSize(SIZE_OPTION.exec(option)?.[1] ?? '');
    const mode = MODE_OPTION.exec(option)?.[1];
    if (size !== undefined) mount = { ...mount, tmpfs: { ...mount.tmpfs, size } };
    else if (mode !== undefined) mount = { ...mount, tmpfs: { ...mount.tmpfs, mode: Number.parseInt(mode, 8) } };
    else if (option === 'exec') mount = { ...mount, tmpfs: { ...mount.tmpfs, exec: true } };
    else if (option === 'ro') mount = { ...mount, read_only: true };
    else if (!TMPFS_DEFAULTS.includes(option))
      remarks.refuse(key, `tasks support only size, mode, exec and ro: remove ${option}`);
  }
  return mount;
}

// Decides what a scratch server gets in place of each mount of the real service. It may read configuration, and may
// write to nothing that is in use. "Settings" in this file means configuration files.
import {
  containerOfSpec,
  create,
  Mount_Type,
  MountSchema,
  type ContainerSpec,
  type Mount,
  type SecretReference,
} from '../../../api/index.js';
import { COPY_LABEL, volumeStorage } from '../../data/model/index.js';
import { isPartTarget, volumeOfPart } from '../../data/model/sent-files.js';
import { volumeOf, type VolumeUser } from './service-volumes.js';

/**
 * Where database images look for scripts to run on an empty volume. A scratch server does not get these scripts,
 * because the dump already contains their results.
 */
export const INIT_DIRECTORY = '/docker-entrypoint-initdb.d';

/** The paths of mounts that hold configuration, although they are often not marked as read-only. */
const SETTINGS = /^(\/usr\/local)?\/etc\/|\.(conf|cnf|ya?ml|acl|pem|crt|key|sh)$/;

/**
 * The paths of mounts that probably hold configuration. A scratch server may have to write there, so it gets a copy.
 */
const LIKELY_SETTINGS = /\/(conf|conf\.d|config|secrets|certs|ssl|tls|keys)(\/|$)|(key-?file|\.(ini|toml|json|env))$/i;

/** The paths of mounts that may hold a socket, through which a load could reach the live database. */
const SOCKETS = /^(\/var)?\/(run|tmp)(\/(?!secrets)|$)|\.sock$/;

/** Files that every node has, so that no warning is needed when a backup lacks them. */
const ON_EVERY_NODE = /^\/etc\/(localtime|timezone|passwd|group)$/;

/** The real service of which a scratch server is a copy, and the scratch volumes that replace its other volumes. */
export interface ScratchOrigin extends VolumeUser {
  /** Maps each other restored volume of the service to the scratch volume with its restored files. */
  readonly restored?: ReadonlyMap<string, string>;
  /** Maps each settings volume of the service to the scratch volume with its copy. */
  readonly copies?: ReadonlyMap<string, string>;
}

/** A volume from which a service probably reads its configuration. */
export interface SettingsVolume {
  readonly volume: string;
  /** Whether the scratch server can mount the real volume read-only, instead of a copy. */
  readonly isReadable: boolean;
}

/** The service's other local volumes that may hold configuration which the scratch server needs to start. */
export function settingsVolumes(origin: ScratchOrigin): readonly SettingsVolume[] {
  const mounts = mountsOf(origin).filter((mount) => isSettings(mount) && isOnNode(mount));
  return [...Map.groupBy(mounts, (mount) => volumeOf(mount, origin))].flatMap(([volume, own]) =>
    volume === undefined || volume === origin.volume ? [] : { volume, isReadable: own.every(isReadable) },
  );
}

/** The host paths that the scratch server gets as read-only bind mounts. */
export function boundSettings(origin: ScratchOrigin): readonly string[] {
  return mountsOf(origin)
    .filter((mount) => mount.type === Mount_Type.BIND && isReadable(mount) && !ON_EVERY_NODE.test(mount.source))
    .map(({ source }) => source);
}

/**
 * The mounts of a scratch server. It can write only to restored volumes, to copies, and to anonymous volumes.
 * @param restored returns the mount with the scratch volume `source`, by default the one for `origin.volume`.
 */
export function scratchMounts(origin: ScratchOrigin, restored: (mount: Mount, source?: string) => Mount): Mount[] {
  return mountsOf(origin).map((mount) => {
    const { type, target, readonly, volumeOptions } = mount;
    const volume = volumeOf(mount, origin);
    if (volume === origin.volume) return restored(mount);
    if (type === Mount_Type.TMPFS) return mount;
    const source = origin.copies?.get(volume ?? '');
    if (source !== undefined && isSettings(mount)) {
      const { subpath = '', nocopy = false, labels: own = {} } = volumeOptions ?? {};
      const labels = COPY_LABEL in own ? { [COPY_LABEL]: 'true' } : {};
      return create(MountSchema, { type, source, target, readonly, volumeOptions: { subpath, nocopy, labels } });
    }
    const other = origin.restored?.get(volume ?? '');
    if (other !== undefined) return { ...restored(mount, other), readonly };
    if (!isReadable(mount)) return create(MountSchema, { type: Mount_Type.VOLUME, target });
    return { ...mount, readonly: true };
  });
}

/** Whether a bind mount may hold a socket or a device of the node, which work even through a read-only mount. */
export function mayReachNode({ type, source, target }: Mount): boolean {
  return type === Mount_Type.BIND && (!SETTINGS.test(target) || /^(\/var)?\/(run|dev|proc|sys|$)|\.sock$/.test(source));
}

/**
 * The secrets of a scratch server. Some secrets carry files of a Compose project, which the node unpacks into a volume.
 * Such a secret is redirected to the copy of that volume, or left out if the scratch server does not mount the volume.
 * @param folders the volumes for project files that the scratch server mounts.
 */
export function scratchSecrets(
  container: ContainerSpec,
  { copies }: ScratchOrigin,
  folders: readonly string[],
): SecretReference[] {
  return container.secrets.flatMap((secret) => {
    const { target } = secret;
    if (target.case !== 'file' || !isPartTarget(container, target.value.name)) return secret;
    const volume = volumeOfPart(target.value.name) ?? '';
    const folder = copies?.get(volume) ?? volume;
    const name = target.value.name.replace(`/${volume}/`, `/${folder}/`);
    return folders.includes(folder) ? { ...secret, target: { ...target, value: { ...target.value, name } } } : [];
  });
}

function mountsOf({ service }: ScratchOrigin): readonly Mount[] {
  return containerOfSpec(service.spec?.task)?.mounts.filter(({ target }) => !target.startsWith(INIT_DIRECTORY)) ?? [];
}

function isOnNode({ type, volumeOptions }: Mount): boolean {
  const { name, options } = volumeOptions?.driverConfig ?? {};
  return type === Mount_Type.VOLUME && volumeStorage(name, options) !== 'shared';
}

function isSettings(mount: Mount): boolean {
  return isReadable(mount) || (LIKELY_SETTINGS.test(mount.target) && !SOCKETS.test(mount.target));
}

/** Whether the scratch server may get the service's own mount, read-only. */
function isReadable({ type, target, readonly }: Mount): boolean {
  return type !== Mount_Type.CLUSTER && (readonly || SETTINGS.test(target)) && !SOCKETS.test(target);
}

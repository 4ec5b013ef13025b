// What a scratch server gets in the place of each mount of its service. It may read settings, and may write to nothing
// that is in use.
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

/** Where the images of databases look for scripts to run on an empty volume. A dump has their results already. */
export const INIT_DIRECTORY = '/docker-entrypoint-initdb.d';

/** Mounts that hold settings, although they are often not marked as read-only. */
const SETTINGS = /^(\/usr\/local)?\/etc\/|\.(conf|cnf|ya?ml|acl|pem|crt|key|sh)$/;

/** Mounts that probably hold settings. A server may have to write there, so it gets only copies of them. */
const LIKELY_SETTINGS = /\/(conf|conf\.d|config|secrets|certs|ssl|tls|keys)(\/|$)|(key-?file|\.(ini|toml|json|env))$/i;

/** Mounts that may hold a socket, through which a load could reach the server that is in use. */
const SOCKETS = /^(\/var)?\/(run|tmp)(\/(?!secrets)|$)|\.sock$/;

/** Files that every node has, so that a backup need not. */
const ON_EVERY_NODE = /^\/etc\/(localtime|timezone|passwd|group)$/;

/** A service whose program is started on a restored copy of one of its volumes. */
export interface ScratchOrigin extends VolumeUser {
  /** The scratch volumes with the restored files of its other volumes, by the names of those. */
  readonly restored?: ReadonlyMap<string, string>;
  /** The scratch volumes that take the place of settings volumes, by the names of those. */
  readonly copies?: ReadonlyMap<string, string>;
}

export interface SettingsVolume {
  readonly volume: string;
  /** Whether the server can do with the service's own volume, read-only. */
  readonly isReadable: boolean;
}

/** The other volumes on the node that the server may need for its start. */
export function settingsVolumes(origin: ScratchOrigin): readonly SettingsVolume[] {
  const mounts = mountsOf(origin).filter((mount) => isSettings(mount) && isOnNode(mount));
  return [...Map.groupBy(mounts, (mount) => volumeOf(mount, origin))].flatMap(([volume, own]) =>
    volume === undefined || volume === origin.volume ? [] : { volume, isReadable: own.every(isReadable) },
  );
}

/** The paths of the node that the server reads. */
export function boundSettings(origin: ScratchOrigin): readonly string[] {
  return mountsOf(origin)
    .filter((mount) => mount.type === Mount_Type.BIND && isReadable(mount) && !ON_EVERY_NODE.test(mount.source))
    .map(({ source }) => source);
}

/**
 * The mounts of a scratch server. It can write only to restored volumes, to copies, and to anonymous volumes.
 * @param restored gives a mount the scratch volume of that name, or else the one for `origin.volume`.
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
 * The secrets of a scratch server. Those that carry a project's files go to the copy of their volume, and are left out
 * if the server lacks that volume.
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

// Whether a container finds the files of its volumes on another engine.
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

import { volumeStorage } from '../../../features/data/model/local-volumes.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { mountsOf, textOf, type ContainerRecord, type EngineView, type MountRecord } from '../../model/index.js';
import type { At } from '../types.js';

type Options = Readonly<Record<string, string>>;

/** Sockets, devices, the kernel's files and the time zone: each host has its own, and they hold no data. */
const SYSTEM_PATH = /^\/(run|var\/run|dev|proc|sys|etc\/localtime|etc\/timezone)(\/|$)/;

interface RequestedMount {
  readonly Source?: string;
  readonly Target: string;
  readonly VolumeOptions?: { readonly DriverConfig?: { readonly Name?: string; readonly Options?: Options | null } };
}

/** What decides where the files of a volume are. */
interface Storage {
  readonly driver: string;
  readonly options: Options;
}

/** Why the container must stay with its engine; undefined if its volumes allow a move. */
export function tieToEngine(container: At<ContainerRecord>): string | undefined {
  if (container.it.summary['Mounts'] === undefined) return 'its engine has not reported its volumes';
  const written = mountsOf(container.it).find(isWrittenOnHost);
  if (written !== undefined) {
    return `the files that it writes to ${written.Source} would stay behind: to let it move, mount that with :ro, or give it a named volume on shared storage`;
  }
  const tied = volumesOf(container).find(({ mount, storage }) => {
    const isShared = volumeStorage(storage.driver, storage.options) === 'shared';
    return !isShared || !isNamed(container.it, mount);
  });
  if (tied === undefined) return undefined;
  return `the files of its volume at ${tied.mount.Destination} would stay behind: to let it move, give it a named volume on shared storage, or a tmpfs`;
}

/** The first volume for which the container would get other files on that engine, such as a new local volume. */
export function volumeLackedBy(target: EngineView, container: At<ContainerRecord>): string | undefined {
  return volumesOf(container).find(({ name, mount, storage }) => {
    const there = storageIn(target, name) ?? requestedStorage(container.it, mount);
    return !isDeepStrictEqual(there, storage);
  })?.name;
}

function isWrittenOnHost({ Type, Name = '', Source = '', RW }: MountRecord): boolean {
  return Name === '' && (Type ?? 'bind') === 'bind' && RW !== false && !SYSTEM_PATH.test(Source);
}

/** The container's volumes, except those in memory, whose files no restart keeps. */
function volumesOf({ engine, it }: At<ContainerRecord>) {
  return mountsOf(it).flatMap((mount) => {
    const { Name: name = '', Driver: driver = 'local' } = mount;
    if (name === '' || (mount.Type ?? 'volume') !== 'volume') return [];
    const storage = storageIn(engine.view, name) ?? { driver, options: {} };
    return volumeStorage(storage.driver, storage.options) === 'memory' ? [] : [{ name, mount, storage }];
  });
}

function storageIn({ volumes }: EngineView, name: string): Storage | undefined {
  const found = volumes.find(({ Name }) => Name === name);
  return found && { driver: found.Driver, options: { ...(found['Options'] as Options | null | undefined) } };
}

/** The volume that an engine creates for this mount if it has none of that name. */
function requestedStorage(container: ContainerRecord, mount: MountRecord): Storage {
  const config = requestFor(container, mount)?.VolumeOptions?.DriverConfig;
  const driver = config?.Name || textOf(container.details.HostConfig['VolumeDriver']) || 'local';
  return { driver, options: { ...config?.Options } };
}

/** A new container gets a new volume in place of an anonymous one. */
function isNamed(container: ContainerRecord, mount: MountRecord): boolean {
  const { Name = '' } = mount;
  const binds = (container.details.HostConfig['Binds'] ?? []) as readonly string[];
  const isAsked = requestFor(container, mount)?.Source === Name || binds.some((bind) => bind.startsWith(`${Name}:`));
  return isAsked || !isAnonymousName(Name);
}

function requestFor({ details }: ContainerRecord, { Destination }: MountRecord): RequestedMount | undefined {
  const requested = (details.HostConfig['Mounts'] ?? []) as readonly RequestedMount[];
  return requested.find(({ Target }) => posix.resolve('/', Target) === Destination);
}

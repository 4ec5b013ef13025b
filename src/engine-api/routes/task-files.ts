// The engine gets a task's secrets and configs as bind mounts, and treats them as the container's data. Stock Docker
// does not: it neither lists them, nor passes them on by `--volumes-from`. This file makes the swarm's socket do the same.
import { posix } from 'node:path';

import { isTaskFile, TASK_ID_LABEL } from '../../agent/exec/index.js';
import { cutAt } from '../../base/index.js';
import { ApiError } from '../http/index.js';
import type { MachineEngine } from './machine-engine.js';

/** The modes of an entry of `VolumesFrom`. Only `ro` has an effect. Source: Docker Engine. */
const MODES: ReadonlySet<string> = new Set(['ro', 'rw', 'z', 'Z', 'consistent', 'cached', 'delegated']);

type Labels = Readonly<Record<string, string>> | null;

interface MountPoint {
  readonly Type: string;
  readonly Name?: string;
  readonly Source?: string;
  readonly Destination: string;
  readonly Driver?: string;
  readonly RW: boolean;
  readonly Propagation?: string;
}

interface RequestedMount {
  readonly Source?: string | undefined;
  readonly Target: string;
  readonly BindOptions?: object | null;
  readonly VolumeOptions?: { readonly Subpath?: string } | null;
}

/** What a `HostConfig` says about mounts. */
export interface MountSettings {
  readonly Binds?: readonly string[] | null;
  readonly Mounts?: readonly RequestedMount[] | null;
  readonly Tmpfs?: object | null;
  readonly VolumesFrom?: readonly string[] | null;
}

/** A container as the engine lists it, with `Labels`, or inspects it, with `Config`. */
export interface MountingContainer {
  readonly Labels?: Labels;
  readonly Config?: { readonly Labels?: Labels } | null;
  readonly Mounts?: readonly MountPoint[] | null;
  readonly HostConfig?: (MountSettings & { readonly NetworkMode?: string }) | null;
}

/** The container without the mounts of its task's secrets and configs. The same object if it has none. */
export function withoutTaskFiles<T extends MountingContainer>(container: T): T {
  const taskId = (container.Config?.Labels ?? container.Labels)?.[TASK_ID_LABEL];
  if (taskId === undefined) return container;
  const isShown = ({ Source = '' }: Pick<RequestedMount, 'Source'>): boolean => !isTaskFile(Source, taskId);
  const points = container.Mounts ?? [];
  if (points.every(isShown)) return container;
  const { Mounts: requested, Binds: given, ...others } = container.HostConfig ?? {};
  const mounts = (requested ?? []).filter(isShown);
  const binds = (given ?? []).filter((bind) => isShown({ Source: cutAt(bind, ':')[0] }));
  const HostConfig = {
    ...others,
    ...(given === undefined ? {} : { Binds: binds.length === 0 ? null : binds }),
    ...(mounts.length === 0 ? {} : { Mounts: mounts }),
  };
  return { ...container, Mounts: points.filter(isShown), HostConfig };
}

/**
 * Replaces `VolumesFrom` by the mounts that it stands for, if it names a container with secrets or configs. Otherwise
 * returns the same object. As in the engine, a later container's mount replaces an earlier one's at the same target, and
 * the new container's own mounts replace both.
 */
export async function withoutInheritedFiles<T extends MountSettings>(
  settings: T,
  machine: MachineEngine,
  signal: AbortSignal,
): Promise<T> {
  if (!Array.isArray(settings.VolumesFrom)) return settings;
  const sources = await Promise.all(settings.VolumesFrom.map((entry) => sourceOf(String(entry), machine, signal)));
  if (sources.every(({ container }) => withoutTaskFiles(container) === container)) return settings;
  const inherited = new Map<string, RequestedMount>();
  for (const { container, mode } of sources) {
    const modes = mode === '' ? [] : mode.split(',');
    if (!modes.every((one) => MODES.has(one))) throw new ApiError('invalid-parameter', `invalid mode: ${mode}`);
    for (const point of withoutTaskFiles(container).Mounts ?? [])
      inherited.set(point.Destination, mountLike(point, container, modes.includes('ro')));
  }
  for (const target of targetsOf(settings)) inherited.delete(cleanPath(target));
  return { ...settings, VolumesFrom: null, Mounts: [...inherited.values(), ...(settings.Mounts ?? [])] };
}

async function sourceOf(entry: string, machine: MachineEngine, signal: AbortSignal) {
  const [name, mode = ''] = cutAt(entry, ':');
  if (name === '') throw new ApiError('invalid-parameter', 'volumes-from specification cannot be an empty string');
  try {
    const path = `/containers/${encodeURIComponent(name)}/json`;
    return { container: await machine.json<MountingContainer>({ method: 'GET', path }, signal), mode };
  } catch (error) {
    // After a 404, the docker command would pull the image and try again.
    const isMissing = error instanceof ApiError && error.kind === 'not-found';
    throw isMissing ? new ApiError('invalid-parameter', error.message, error) : error;
  }
}

/** The request for a mount of the same files as this mount of the container. */
function mountLike(point: MountPoint, { HostConfig }: MountingContainer, isReadOnly: boolean): RequestedMount {
  const { Type, Name, Source, Destination: Target, Driver, RW, Propagation } = point;
  const requested = HostConfig?.Mounts?.find((mount) => cleanPath(mount.Target) === Target);
  const mount = { Source, ...requested, Type, Target, ReadOnly: isReadOnly || !RW };
  if (Type === 'bind') return { ...mount, BindOptions: { ...requested?.BindOptions, Propagation } };
  if (Type !== 'volume') return mount;
  const Subpath = requested?.VolumeOptions?.Subpath;
  const VolumeOptions = { NoCopy: true, DriverConfig: { Name: Driver }, ...(Subpath && { Subpath }) };
  return { ...mount, Source: Name, VolumeOptions };
}

function targetsOf({ Binds, Mounts, Tmpfs }: MountSettings): readonly string[] {
  return [
    ...(Binds ?? []).map((bind) => bind.split(':')[1] ?? bind),
    ...(Mounts ?? []).map(({ Target }) => Target),
    ...Object.keys(Tmpfs ?? {}),
  ];
}

function cleanPath(path: string): string {
  return posix.resolve('/', path);
}

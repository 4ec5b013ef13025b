import { isAbsolute } from 'node:path';

import { Mount_BindOptions_Propagation, Mount_Type } from '../../../api/index.js';
import type { Mount } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { isOlder } from '../../../platform/docker-client/index.js';

const TYPES = new Map<Mount_Type, string>([
  [Mount_Type.BIND, 'bind'],
  [Mount_Type.VOLUME, 'volume'],
  [Mount_Type.TMPFS, 'tmpfs'],
  [Mount_Type.NPIPE, 'npipe'],
]);

/**
 * Refuses mounts that the engine would misinterpret. Source: Docker Engine.
 * @throws SwarmError InvalidArgument.
 */
export function checkMounts(mounts: readonly Mount[]): void {
  for (const mount of mounts) {
    const problem = problemOf(mount);
    if (problem !== undefined) throw new SwarmError(Code.INVALID_ARGUMENT, problem);
  }
}

function problemOf({ type, source, target }: Mount): string | undefined {
  if (!isAbsolute(target) && type !== Mount_Type.NPIPE) {
    return `invalid mount target, must be an absolute path: ${target}`;
  }
  switch (type) {
    case Mount_Type.BIND:
      return isAbsolute(source) ? undefined : `invalid bind mount source, must be an absolute path: ${source}`;
    case Mount_Type.VOLUME:
      return isAbsolute(source) ? `invalid volume mount source, must not be an absolute path: ${source}` : undefined;
    case Mount_Type.TMPFS:
      return source === '' ? undefined : 'invalid tmpfs source, source must be empty';
    case Mount_Type.NPIPE:
      return source === '' ? 'invalid npipe source, source must not be empty' : undefined;
    case Mount_Type.CLUSTER:
      return source === '' ? 'invalid cluster volume source, source must not be empty' : undefined;
    default:
      return `invalid mount type: ${String(type)}`;
  }
}

/**
 * Options that engines before an API version ignore, which would give the container more access than requested. Options
 * that fail on their own there, or that matter little, are not listed. Source: Docker Engine API history.
 */
const NEWER_OPTIONS: readonly (readonly [string, string, (mount: Mount) => boolean])[] = [
  ['volume-subpath', '1.45', ({ volumeOptions }) => (volumeOptions?.subpath ?? '') !== ''],
  ['bind-recursive=readonly', '1.44', ({ bindOptions }) => bindOptions?.readonlyforcerecursive === true],
  ['tmpfs options', '1.46', ({ tmpfsOptions }) => (tmpfsOptions?.options ?? '') !== ''],
];

/**
 * Refuses options that the engine is too old for.
 * @throws SwarmError FailedPrecondition naming the option and the required version.
 */
export function checkMountVersions(mounts: readonly Mount[], apiVersion: string): void {
  for (const mount of mounts) {
    const missed = NEWER_OPTIONS.find(([, since, isAsked]) => isOlder(apiVersion, since) && isAsked(mount));
    if (missed === undefined) continue;
    throw new SwarmError(
      Code.FAILED_PRECONDITION,
      `mount at ${mount.target}: ${missed[0]} needs a Docker Engine with API ${missed[1]}, this one has ${apiVersion}`,
    );
  }
}

/** The sources of bind mounts that this engine would not create, although they ask for it. */
export function uncreatedSources(mounts: readonly Mount[], apiVersion: string): readonly string[] {
  return isOlder(apiVersion, '1.42')
    ? mounts.flatMap(({ source, bindOptions }) => (bindOptions?.createmountpoint ? source : []))
    : [];
}

/** A container's mount in the format of the Engine API. */
export interface EngineMount {
  readonly Type: string;
  readonly Source: string;
  readonly Target: string;
  readonly ReadOnly: boolean;
  readonly BindOptions?: object;
  readonly VolumeOptions?: object;
  readonly TmpfsOptions?: object;
}

/** Converts a mount to the format of the Engine API. */
export function engineMount(mount: Mount): EngineMount {
  const { bindOptions, volumeOptions, tmpfsOptions } = mount;
  return {
    Type: TYPES.get(mount.type) ?? 'bind',
    Source: mount.source,
    Target: mount.target,
    ReadOnly: mount.readonly,
    ...(bindOptions === undefined
      ? {}
      : {
          BindOptions: {
            Propagation: propagationName(bindOptions),
            NonRecursive: bindOptions.nonrecursive,
            CreateMountpoint: bindOptions.createmountpoint,
            ReadOnlyNonRecursive: bindOptions.readonlynonrecursive,
            ReadOnlyForceRecursive: bindOptions.readonlyforcerecursive,
          },
        }),
    ...(volumeOptions === undefined
      ? {}
      : {
          VolumeOptions: {
            NoCopy: volumeOptions.nocopy,
            Labels: volumeOptions.labels,
            ...(volumeOptions.subpath === '' ? {} : { Subpath: volumeOptions.subpath }),
            ...(volumeOptions.driverConfig === undefined
              ? {}
              : {
                  DriverConfig: { Name: volumeOptions.driverConfig.name, Options: volumeOptions.driverConfig.options },
                }),
          },
        }),
    ...(tmpfsOptions === undefined
      ? {}
      : {
          TmpfsOptions: {
            SizeBytes: Number(tmpfsOptions.sizeBytes),
            Mode: tmpfsOptions.mode,
            ...tmpfsExtra(tmpfsOptions.options),
          },
        }),
  };
}

/** Create requests for the volumes with a driver, which must exist before the container. */
export function volumeRequests(mounts: readonly Mount[]): readonly object[] {
  return mounts.flatMap(({ type, source, volumeOptions }) => {
    if (type !== Mount_Type.VOLUME || volumeOptions?.driverConfig === undefined || source === '') return [];
    const { name, options } = volumeOptions.driverConfig;
    return [{ Name: source, Driver: name, DriverOpts: options, Labels: volumeOptions.labels }];
  });
}

/**
 * A spec cannot tell `rprivate` from no choice, and a mount of a Compose project has options only to create its source.
 * The engine chooses for such a mount, because it refuses `rprivate` in or above its own directory.
 */
export function propagationName({
  propagation,
  createmountpoint,
}: NonNullable<Mount['bindOptions']>): string | undefined {
  if (createmountpoint && propagation === Mount_BindOptions_Propagation.RPRIVATE) return undefined;
  return Mount_BindOptions_Propagation[propagation]?.toLowerCase();
}

/** Parses further options, which come as JSON text. Invalid JSON is ignored, as by the engine. */
function tmpfsExtra(options: string): { readonly Options?: unknown } {
  if (options === '') return {};
  try {
    return { Options: JSON.parse(options) as unknown };
  } catch {
    return {};
  }
}

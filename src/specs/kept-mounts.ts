// The leader adds a mount for each anonymous volume that a service keeps for its image's VOLUME. Like the pin, these
// mounts follow from the records of volumes: they are no part of what a user has declared, and replace no task.
import { isDeepStrictEqual } from 'node:util';

import { containerOfSpec, type Mount, type ServiceSpec, type TaskSpec } from '../api/index.js';
import { DATA_KEEP_LABEL } from './labels.js';

/** How engines name anonymous volumes. */
export function isAnonymousName(volume: string): boolean {
  return /^[0-9a-f]{64}$/.test(volume);
}

export function isKeptMount({ source, volumeOptions }: Mount): boolean {
  return volumeOptions?.labels[DATA_KEEP_LABEL] !== undefined && isAnonymousName(source);
}

export function keptMountsOf(spec: TaskSpec | undefined): readonly Mount[] {
  return containerOfSpec(spec)?.mounts.filter(isKeptMount) ?? [];
}

/** The spec with these kept mounts in the place of its own. Returns the same object if nothing changes. */
export function withKeptMounts(spec: TaskSpec, kept: readonly Mount[]): TaskSpec {
  const container = containerOfSpec(spec);
  if (container === undefined || (kept.length === 0 && !container.mounts.some(isKeptMount))) return spec;
  const mounts = [...container.mounts.filter((mount) => !isKeptMount(mount)), ...kept];
  const placesOf = (all: readonly Mount[]) => all.map(({ source, target }) => [source, target]);
  if (isDeepStrictEqual(placesOf(mounts), placesOf(container.mounts))) return spec;
  return { ...spec, runtime: { case: 'container', value: { ...container, mounts } } };
}

export function withoutKeptMounts(spec: ServiceSpec): ServiceSpec {
  const task = spec.task && withKeptMounts(spec.task, []);
  return task === spec.task ? spec : { ...spec, task };
}

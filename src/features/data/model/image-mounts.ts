// A volume that was made for an image's VOLUME is passed on to another image only if that declares the path too, as under
// Compose. Only a node always knows what an image declares. So the leader notes in the mount which image the volume was
// made for, and the node leaves the mount out for any other image that lacks the path.
import { posix } from 'node:path';

import { containerOfSpec, type Mount, type ServiceSpec, type TaskSpec } from '../../../api/index.js';
import { isKeptMount } from '../../../specs/kept-mounts.js';
import { CRON_LABEL, DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { IMAGE_VOLUME_LABEL } from './labels.js';

/** The value of a mount's label if the volume was made for the spec's own image. Any other value names another image. */
const OWN_IMAGE = 'true';

/** Stands for the image of a removed service, whose kept volume a new service gets. */
const UNKNOWN_IMAGE = 'unknown';

/** Whether the mount is for an image's VOLUME: a deployment has named the volume, or the leader keeps it. */
export function isImageMount(mount: Mount): boolean {
  return labelOf(mount) !== undefined;
}

/** Whether the volume was made for another image, so that it is mounted only if this one declares its path. */
export function isOfOtherImage(mount: Mount): boolean {
  return isImageMount(mount) && madeFor(mount) !== OWN_IMAGE;
}

/** The spec in whose mounts the earlier image is noted, if this one differs. Jobs only work on the volumes of others. */
export function withEarlierImage(spec: ServiceSpec, current: ServiceSpec | undefined): ServiceSpec {
  if (spec.mode.case !== 'replicated' || spec.annotations?.labels[CRON_LABEL] !== undefined) return spec;
  const image = containerOfSpec(spec.task)?.image;
  const { image: currentImage = UNKNOWN_IMAGE, mounts = [] } = containerOfSpec(current?.task) ?? {};
  return withImagesNoted(spec, (mount) => {
    const before = mounts.find((one) => isImageMount(one) && one.source === mount.source);
    // A deployment adds a named volume only for a path that its image declares.
    if (before === undefined && labelOf(mount) === IMAGE_VOLUME_LABEL) return madeFor(mount);
    const earlier = before !== undefined && isOfOtherImage(before) ? madeFor(before) : currentImage;
    return earlier === image ? OWN_IMAGE : earlier;
  });
}

/** The spec as its user has declared it. */
export function withoutEarlierImage(spec: ServiceSpec): ServiceSpec {
  return withImagesNoted(spec, () => OWN_IMAGE);
}

/** The mounts that a task does not get, because its image declares only these paths. */
export function droppedMounts(spec: TaskSpec | undefined, declared: readonly string[]): readonly Mount[] {
  const paths = declared.map((path) => posix.resolve('/', path));
  return (containerOfSpec(spec)?.mounts ?? []).filter(
    (mount) => isOfOtherImage(mount) && !paths.includes(posix.resolve('/', mount.target)),
  );
}

/** Why a service does not change to an image that would start without its database. */
export function droppedDatabaseText(image: string, { source, target }: Mount, database: string): string {
  return `${image} does not declare VOLUME ${target}, and would start without the ${database} database in volume ${source}`;
}

/** The way on from {@link droppedDatabaseText} that works for every service. */
export function droppedDatabaseRemedy({ source, target }: Mount): string {
  return (
    `mount a volume with "name: ${source}" at ${target}. For a new major version, first deploy that with the earlier ` +
    'image and a backup label, and then upgrade by a dump'
  );
}

/** Returns the same object if nothing changes. */
function withImagesNoted(spec: ServiceSpec, imageOf: (mount: Mount) => string): ServiceSpec {
  const container = containerOfSpec(spec.task);
  if (spec.task === undefined || container === undefined || !container.mounts.some(isImageMount)) return spec;
  const mounts = container.mounts.map((mount) => {
    const { volumeOptions } = mount;
    const label = labelOf(mount);
    if (volumeOptions === undefined || label === undefined || imageOf(mount) === madeFor(mount)) return mount;
    const labels = { ...volumeOptions.labels, [label]: imageOf(mount) };
    return { ...mount, volumeOptions: { ...volumeOptions, labels } };
  });
  if (mounts.every((mount, at) => mount === container.mounts[at])) return spec;
  return { ...spec, task: { ...spec.task, runtime: { case: 'container', value: { ...container, mounts } } } };
}

function labelOf(mount: Mount): string | undefined {
  if (isKeptMount(mount)) return DATA_KEEP_LABEL;
  return mount.volumeOptions?.labels[IMAGE_VOLUME_LABEL] === undefined ? undefined : IMAGE_VOLUME_LABEL;
}

function madeFor(mount: Mount): string {
  return mount.volumeOptions?.labels[labelOf(mount) ?? ''] ?? OWN_IMAGE;
}

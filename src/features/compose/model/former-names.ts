import { posix } from 'node:path';
import type { DataRecord, VolumeUse } from '../../../api/index.js';
import { DATABASES, withoutTag } from '../../data/model/index.js';
import type { DeployTarget } from './placement.js';
import type { Project } from './project.js';

/**
 * Finds, by key, the volumes that this project left behind when its stack was renamed. Many projects have a volume
 * `data` or a service `db`, so every volume of the old stack must match in services, images and paths. Unrelated
 * projects also run the same databases, so the old stack must have a volume of another program, or the name of the
 * project's folder.
 */
export function formerNamesOf(
  project: Project,
  { records, directory }: Pick<DeployTarget, 'records' | 'directory'>,
  isUnused: (volume: string) => boolean,
): ReadonlyMap<string, string> {
  const named = records.filter(({ stack, volume }) => stack !== project.name && volume.startsWith(`${stack}_`));
  const isDistinctive = (record: DataRecord): boolean =>
    record.stack === posix.basename(directory).toLowerCase() || !holdsDatabase(record);
  const former = [...Map.groupBy(named, ({ stack }) => stack).values()].find(
    (ofStack) =>
      ofStack.every((record) => isUnused(record.volume) && fits(project, record)) && ofStack.some(isDistinctive),
  );
  return new Map(former?.map((record) => [keyOf(record), record.volume]));
}

function holdsDatabase({ database, uses }: DataRecord): boolean {
  const isServer = ({ image, serverDirectory }: VolumeUse): boolean =>
    serverDirectory !== '' || DATABASES.some(({ images }) => images.test(posix.basename(image)));
  return database !== '' || uses.some(isServer);
}

function fits({ services }: Project, record: DataRecord): boolean {
  const isRepeated = ({ service, stack, image, target }: VolumeUse): boolean => {
    const { image: written = '', volumes = [] } = services[service.slice(stack.length + 1)] ?? {};
    const mounts = volumes.some((mount) => mount.source === keyOf(record) && mount.target === target);
    return mounts && image !== '' && withoutTag(written) === image;
  };
  return record.uses.some(isRepeated);
}

function keyOf({ stack, volume }: DataRecord): string {
  return volume.slice(stack.length + 1);
}

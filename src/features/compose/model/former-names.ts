import { posix } from 'node:path';
import type { DataRecord, VolumeUse } from '../../../api/index.js';
import { DATABASES, withoutTag } from '../../data/model/index.js';
import type { DeployTarget } from './placement.js';
import type { Project } from './project.js';

/**
 * Guesses whether this project was deployed before under another stack name. If so, it returns the names of that old
 * stack's volumes, by their keys in the project. Many projects have a volume `data` or a service `db`, so the guess is
 * strict. Every volume of the old stack must be unused, and must have been mounted by the same service, with the same
 * image and at the same path, as in this project. Unrelated projects also run the same databases, so the old stack must
 * also have a volume that holds no database, or be named like the project's folder.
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

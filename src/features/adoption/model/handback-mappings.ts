// Where the Compose files name another volume or path than the containers had, a takeover keeps that of the containers.
// Compose knows nothing of these mappings. A handback cannot copy the data to the place in the files: that place may
// have other data, and the files on the node may differ from the deployed ones. So it says what the files need.
import { posix } from 'node:path';

import {
  containerOfSpec,
  create,
  DataLoss_Fate,
  DataLossSchema,
  type AdoptedProject,
  type DataLoss,
} from '../../../api/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { folderOfVolume, writtenPath } from '../../folders/model/folder-names.js';
import { directoryFor, type ProjectLocation, type StackData } from './handback-places.js';

/** A volume or path that the stack uses, although its Compose files do not lead there. */
interface Mapping {
  readonly name: string;
  /** The change of the files after which Compose finds it. */
  readonly edit: string;
}

/** One warning for each volume and path of the stack that Compose would not find with the deployed files. */
export function lossesOfMappings(data: StackData, location: ProjectLocation, hostname: string): readonly DataLoss[] {
  const { adopted } = data;
  const kept = adopted === undefined ? [] : [...volumeMappings(adopted), ...bindMappings(adopted)];
  const mappings = [...kept.filter(({ name }) => isInUse(name, data)), ...folderMappings(data, location)];
  return [...new Map(mappings.map((one) => [one.name + one.edit, one])).values()].map(({ name, edit }) =>
    create(DataLossSchema, {
      fate: DataLoss_Fate.LEFT_BEHIND,
      name,
      hostname,
      isUncertain: true,
      text: `Compose starts without ${name} unless its files on ${hostname} name it, and the deployed files may not`,
      remedy: `before you start Compose, ${edit}`,
    }),
  );
}

/**
 * Whether Compose gets this path of the node from the source of a bind mount as it is written.
 * @param directory the project's folder on that node; empty if it is unknown.
 */
export function leadsTo(written: string, path: string, directory: string): boolean {
  const isBaseKnown = written.startsWith('/') || (directory !== '' && !written.startsWith('~'));
  if (isBaseKnown) return posix.resolve(directory || '/', written) === posix.resolve(path);
  const ending = posix.resolve('/', written.replace(/^~/, '.'));
  return ending === '/' || posix.resolve(path).endsWith(ending);
}

function volumeMappings({ stack, project, volumes, anonymousVolumes }: AdoptedProject): readonly Mapping[] {
  const renamed = volumes.flatMap(({ written, name }) => {
    if (!written.startsWith(`${stack}_`)) return { name, edit: `write "name: ${name}" in place of "name: ${written}"` };
    // A volume without `name` is named after the stack here, and after the project under Compose.
    const key = written.slice(stack.length + 1);
    return name === `${project}_${key}` ? [] : { name, edit: `write "name: ${name}" under the volume ${key}` };
  });
  // Compose takes a placeholder's volume only where the file or the image has an anonymous one.
  const unmentioned = anonymousVolumes
    .filter(({ source }) => !isAnonymousName(source))
    .map(({ service, target, source }) => ({
      name: source,
      edit: `mount it at ${target} of ${service}, as an external volume`,
    }));
  return [...renamed, ...unmentioned];
}

function bindMappings({ binds, directory }: AdoptedProject): readonly Mapping[] {
  return binds.flatMap(({ written, source }) => pathMapping(written, source, directory));
}

function folderMappings(data: StackData, location: ProjectLocation): readonly Mapping[] {
  return data.volumes.flatMap((stackVolume) => {
    const folder = folderOfVolume(data.stack, stackVolume.record.volume);
    const path = directoryFor(stackVolume, data, location);
    if (folder?.kind !== 'folder' || path === undefined) return [];
    return pathMapping(writtenPath(folder.path), path, location.directory);
  });
}

function pathMapping(written: string, path: string, directory: string): readonly Mapping[] {
  return leadsTo(written, path, directory) ? [] : [{ name: path, edit: `write ${path} in place of ${written}` }];
}

/** Whether the stack still mounts the volume or path. Once its services are removed, it may have done so to the end. */
function isInUse(name: string, { services }: StackData): boolean {
  const mounts = services.flatMap(({ spec }) => containerOfSpec(spec?.task)?.mounts ?? []);
  return services.length === 0 || mounts.some(({ source }) => source === name);
}

import { posix } from 'node:path';

import {
  containerOfSpec,
  create,
  DeliverySchema,
  nameOf,
  PlaceholderSchema,
  type AdoptedProject,
  type DataRecord,
  type Delivery,
  type NodeVolume,
  type Placeholder,
  type Service,
} from '../../../api/index.js';
import { shellWord } from '../../../base/index.js';
import { IMAGE_VOLUME_LABEL } from '../../data/model/index.js';
import { folderVolumesOf } from '../../data/model/sent-files.js';
import { folderOfVolume, writtenPath } from '../../folders/model/folder-names.js';

/** A volume of a stack that is handed back to Compose, with its copies on the nodes. */
export interface StackVolume {
  readonly record: DataRecord;
  /** What the nodes have under its name, by node id. */
  readonly copies: ReadonlyMap<string, NodeVolume>;
  /** The name of a service outside the stack that mounts the volume too, if there is one. */
  readonly sharedWith: string | undefined;
}

/** All that a handback knows about a stack and its volumes. */
export interface StackData {
  readonly stack: string;
  /** What the stack has taken over from its Compose project. Undefined if it did not begin with a takeover. */
  readonly adopted: AdoptedProject | undefined;
  /** Empty once the stack is removed. */
  readonly services: readonly Service[];
  readonly volumes: readonly StackVolume[];
}

/** The name of the Compose project, and the node and directory in which Compose runs it. An unknown field is empty. */
export type ProjectLocation = Readonly<Record<'project' | 'nodeId' | 'directory', string>>;

/**
 * Finds where Compose runs the project. The record of the takeover says that. Without one, the node and directory are
 * derived from the host directories to which the volumes of the stack's folders are bound.
 */
export function locateProject({ stack, adopted, volumes }: StackData): ProjectLocation {
  if (adopted?.nodeId) return { project: adopted.project, nodeId: adopted.nodeId, directory: adopted.directory };
  const boundFolders = volumes.flatMap(({ record, copies }) => {
    const path = folderOfVolume(stack, record.volume)?.path;
    return [...copies].flatMap(([nodeId, { directory }]) => {
      if (path === undefined || directory === '') return [];
      const base = posix.resolve(directory, posix.relative(`/${path}`, '/'));
      return { nodeId, bases: posix.join(base, path) === directory ? [base] : [] };
    });
  });
  const soleValue = (all: readonly string[]): string => (new Set(all).size === 1 ? (all[0] ?? '') : '');
  const boundNodeId = soleValue(boundFolders.map(({ nodeId }) => nodeId));
  const nodeId = boundNodeId || soleValue(volumes.map(({ record }) => record.nodeId));
  return {
    project: adopted?.project ?? stack,
    nodeId,
    directory: boundNodeId && soleValue(boundFolders.flatMap(({ bases }) => bases)),
  };
}

/**
 * Decides how Compose gets a volume's files once they are on the project's node. Returns a `Delivery` if the node can
 * put them into the directory or volume that Compose uses. Returns a text with advice if the user has to copy them, and
 * undefined if Compose finds them where they are.
 */
export function deliveryOf(
  stackVolume: StackVolume,
  data: StackData,
  location: ProjectLocation,
): Delivery | string | undefined {
  const { stack, adopted, services } = data;
  const { volume } = stackVolume.record;
  const folder = folderOfVolume(stack, volume);
  const directory = directoryFor(stackVolume, data, location);
  const manualAdvice = (target: string, why: string): string =>
    `Compose will not see the files in volume ${volume}, because ${why}. Before you start it, move outdated files away, and run as root in its folder: ` +
    `cp -ai "$(docker volume inspect -f '{{.Mountpoint}}' ${shellWord(volume)})/." ${target}`;
  if (directory !== undefined) {
    const isInPlace = isBoundAt(stackVolume, location);
    const why =
      stackVolume.sharedWith === undefined
        ? currentFilesInside(directory, data, location)
        : `service ${stackVolume.sharedWith} still uses it`;
    if (why !== undefined && !isInPlace) return manualAdvice(shellWord(directory), why);
    if (stackVolume.sharedWith !== undefined) return undefined;
    return create(DeliverySchema, { volume, to: { case: 'directory', value: directory }, isInPlace });
  }
  if (folder !== undefined) {
    const path = writtenPath(folder.kind === 'file' ? posix.dirname(folder.path) : folder.path);
    const word = path.startsWith('~') ? `~/${shellWord(path.slice(2))}` : shellWord(path);
    return manualAdvice(word, `it has never been bound to ${writtenPath(folder.path)} on that node`);
  }
  const containers = services.flatMap(({ spec }) => containerOfSpec(spec?.task) ?? []);
  if (containers.some((one) => folderVolumesOf(one).includes(volume)))
    return manualAdvice('FOLDER', 'only your Compose file tells its folder');
  if (adopted === undefined || !isNamedAfterStack(stackVolume, adopted)) return undefined;
  const value = adopted.project + volume.slice(stack.length);
  return create(DeliverySchema, { volume, to: { case: 'otherVolume', value } });
}

/**
 * Whether the volume was added after the takeover and is named after the stack. Compose would look for it under the
 * project's name instead.
 */
function isNamedAfterStack({ record, copies }: StackVolume, adopted: AdoptedProject): boolean {
  const { stack, project } = adopted;
  const { labels = {}, hasDriver = false } = copies.get(record.nodeId) ?? {};
  if (project === stack || !record.volume.startsWith(`${stack}_`) || record.externalIn.includes(stack)) return false;
  return !hasDriver && !(IMAGE_VOLUME_LABEL in labels) && !isAdoptedVolume(adopted, record.volume, labels);
}

/** Whether the volume belongs to the Compose project that the stack has taken over. */
export function isAdoptedVolume(adopted: AdoptedProject, volume: string, labels: NodeVolume['labels']): boolean {
  return (
    labels['com.docker.compose.project'] === adopted.project ||
    adopted.volumes.some(({ name }) => name === volume) ||
    adopted.anonymousVolumes.some(({ source }) => source === volume)
  );
}

function isBoundAt({ record, copies }: StackVolume, { nodeId }: ProjectLocation): boolean {
  return record.nodeId === nodeId && copies.get(nodeId)?.hasDriver === true;
}

/**
 * The host directory in which Compose expects the files of a folder's volume. A folder that was added after the
 * takeover gets its relative path inside the project's directory. Any user who may deploy chooses that path, so it is
 * accepted only if it lies below the project's directory, and not inside another folder, where a service could create
 * symbolic links.
 */
export function directoryFor(
  { record, copies }: StackVolume,
  data: StackData,
  location: ProjectLocation,
): string | undefined {
  const known =
    copies.get(location.nodeId)?.directory ||
    data.adopted?.folders.find(({ volume }) => volume === record.volume)?.directory;
  if (known !== undefined || location.directory === '') return known;
  const pathOf = (volume: string): string[] => {
    const folder = folderOfVolume(data.stack, volume);
    return folder?.kind === 'folder' && !folder.path.startsWith('~')
      ? [posix.resolve(location.directory, folder.path)]
      : [];
  };
  const all = data.volumes.flatMap((other) => pathOf(other.record.volume));
  return pathOf(record.volume).find(
    (path) => isBelow(path, location.directory) && !all.some((one) => isBelow(path, one)),
  );
}

/**
 * Why a delivery must not replace the directory's files: a path inside it is still mounted, and so has current files.
 * Undefined if there is no such path.
 */
function currentFilesInside(directory: string, data: StackData, location: ProjectLocation): string | undefined {
  const current = [
    ...data.volumes.flatMap((stackVolume) =>
      isBoundAt(stackVolume, location) ? (directoryFor(stackVolume, data, location) ?? []) : [],
    ),
    ...(data.adopted?.binds ?? []).map(({ source }) => source),
  ].find((path) => isBelow(path, directory));
  return current && `${current} has current files, which must not be overwritten`;
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(`${directory}/`);
}

/**
 * The placeholders that a handback creates, one for each service with anonymous volumes. A placeholder is a container
 * that never starts. Compose replaces it, and hands its anonymous volumes to the new container.
 *
 * A volume that a deployment has added for an image's `VOLUME` is recognized by its name, which is made of the service
 * and the path. A user's own volume with such a name does no harm, because Compose prefers the mounts in its file.
 */
export function placeholdersOf({ stack, adopted, services, volumes }: StackData): Placeholder[] {
  const isHeld = (source: string): boolean => volumes.some(({ record }) => record.volume === source);
  const taken = (adopted?.anonymousVolumes ?? []).filter(({ source }) => isHeld(source));
  const added = volumes.flatMap(({ record: { volume, uses, keptFor } }) =>
    (keptFor === undefined ? uses : [keptFor]).flatMap(({ service, target, stack: own }) => {
      const given = service + target.replaceAll(/[^\w.]+/g, '-');
      const isAnonymous = keptFor !== undefined || [volume, volume.replace(/_+$/, '')].includes(given);
      return own === stack && isAnonymous ? { service: service.slice(stack.length + 1), target, source: volume } : [];
    }),
  );
  const isMounted = ({ source }: { readonly source: string }): boolean =>
    services.some(({ spec }) => containerOfSpec(spec?.task)?.mounts.some((mount) => mount.source === source));
  // If two volumes are for the same path, the later one in this list wins. So the volumes that are mounted now come
  // last.
  const mounts = [...added, ...taken].sort((a, b) => Number(isMounted(a)) - Number(isMounted(b)));
  return [...Map.groupBy(mounts, ({ service }) => composeName(stack, service, services))].map(([service, own]) =>
    create(PlaceholderSchema, { service, volumes: Object.fromEntries(own.map((one) => [one.target, one.source])) }),
  );
}

/**
 * The service's name in the Compose file. A name with a dot, such as `laravel.test`, becomes `laravel-test` in a swarm.
 * The original name is then found among the service's network aliases.
 */
function composeName(stack: string, name: string, services: readonly Service[]): string {
  const networks = services.find((service) => nameOf(service) === `${stack}_${name}`)?.spec?.task?.networks ?? [];
  const isOriginal = (alias: string): boolean =>
    alias !== name && alias.replaceAll('.', '-').replace(/[-_]+$/, '') === name;
  return networks.flatMap(({ aliases }) => aliases).find(isOriginal) ?? name;
}

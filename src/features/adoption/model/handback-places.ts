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

export interface HeldVolume {
  readonly record: DataRecord;
  /** What the nodes have under its name, by node id. */
  readonly copies: ReadonlyMap<string, NodeVolume>;
  /** A service outside the stack that mounts it. */
  readonly sharer: string | undefined;
}

export interface StackData {
  readonly stack: string;
  readonly adopted: AdoptedProject | undefined;
  /** Empty once the stack is removed. */
  readonly services: readonly Service[];
  readonly volumes: readonly HeldVolume[];
}

/** Where Compose runs the project. What is unknown is empty. */
export type ProjectHome = Readonly<Record<'project' | 'nodeId' | 'directory', string>>;

/** A stack that was deployed on a server shows its place by the directories of its folders. */
export function projectHome({ stack, adopted, volumes }: StackData): ProjectHome {
  if (adopted?.nodeId) return { project: adopted.project, nodeId: adopted.nodeId, directory: adopted.directory };
  const signs = volumes.flatMap(({ record, copies }) => {
    const path = folderOfVolume(stack, record.volume)?.path;
    return [...copies].flatMap(([nodeId, { directory }]) => {
      if (path === undefined || directory === '') return [];
      const base = posix.resolve(directory, posix.relative(`/${path}`, '/'));
      return { nodeId, bases: posix.join(base, path) === directory ? [base] : [] };
    });
  });
  const only = (all: readonly string[]): string => (new Set(all).size === 1 ? (all[0] ?? '') : '');
  const bound = only(signs.map(({ nodeId }) => nodeId));
  const nodeId = bound || only(volumes.map(({ record }) => record.nodeId));
  return { project: adopted?.project ?? stack, nodeId, directory: bound && only(signs.flatMap(({ bases }) => bases)) };
}

/** How Compose gets a volume's files once they are on its node: by a delivery, by hand as the text says, or as they are. */
export function wayOf(held: HeldVolume, data: StackData, home: ProjectHome): Delivery | string | undefined {
  const { stack, adopted, services } = data;
  const { volume } = held.record;
  const folder = folderOfVolume(stack, volume);
  const directory = directoryFor(held, data, home);
  const byHand = (target: string, why: string): string =>
    `Compose will not see the files in volume ${volume}, because ${why}. Before you start it, move outdated files away, and run as root in its folder: ` +
    `cp -ai "$(docker volume inspect -f '{{.Mountpoint}}' ${shellWord(volume)})/." ${target}`;
  if (directory !== undefined) {
    const isInPlace = isBoundAt(held, home);
    const why = held.sharer === undefined ? innerData(directory, data, home) : `service ${held.sharer} still uses it`;
    if (why !== undefined && !isInPlace) return byHand(shellWord(directory), why);
    if (held.sharer !== undefined) return undefined;
    return create(DeliverySchema, { volume, to: { case: 'directory', value: directory }, isInPlace });
  }
  if (folder !== undefined) {
    const path = writtenPath(folder.kind === 'file' ? posix.dirname(folder.path) : folder.path);
    const word = path.startsWith('~') ? `~/${shellWord(path.slice(2))}` : shellWord(path);
    return byHand(word, `it has never been bound to ${writtenPath(folder.path)} on that node`);
  }
  const containers = services.flatMap(({ spec }) => containerOfSpec(spec?.task) ?? []);
  if (containers.some((one) => folderVolumesOf(one).includes(volume)))
    return byHand('FOLDER', 'only your Compose file tells its folder');
  if (adopted === undefined || !isNamedAfterStack(held, adopted)) return undefined;
  const value = adopted.project + volume.slice(stack.length);
  return create(DeliverySchema, { volume, to: { case: 'otherVolume', value } });
}

/** Whether the volume was added after the takeover, so that Compose would give it the project's name. */
function isNamedAfterStack({ record, copies }: HeldVolume, adopted: AdoptedProject): boolean {
  const { stack, project } = adopted;
  const { labels = {}, hasDriver = false } = copies.get(record.nodeId) ?? {};
  if (project === stack || !record.volume.startsWith(`${stack}_`) || record.externalIn.includes(stack)) return false;
  return !hasDriver && !(IMAGE_VOLUME_LABEL in labels) && !isAdoptedVolume(adopted, record.volume, labels);
}

export function isAdoptedVolume(adopted: AdoptedProject, volume: string, labels: NodeVolume['labels']): boolean {
  return (
    labels['com.docker.compose.project'] === adopted.project ||
    adopted.volumes.some(({ name }) => name === volume) ||
    adopted.anonymousVolumes.some(({ source }) => source === volume)
  );
}

function isBoundAt({ record, copies }: HeldVolume, { nodeId }: ProjectHome): boolean {
  return record.nodeId === nodeId && copies.get(nodeId)?.hasDriver === true;
}

/**
 * A folder that was added later gets its path in the project's directory. Whoever deploys chooses that path, so it must
 * not leave the project, replace it, or lead through a folder in which a service can make links.
 */
function directoryFor({ record, copies }: HeldVolume, data: StackData, home: ProjectHome): string | undefined {
  const known =
    copies.get(home.nodeId)?.directory ||
    data.adopted?.folders.find(({ volume }) => volume === record.volume)?.directory;
  if (known !== undefined || home.directory === '') return known;
  const pathOf = (volume: string): string[] => {
    const folder = folderOfVolume(data.stack, volume);
    return folder?.kind === 'folder' && !folder.path.startsWith('~')
      ? [posix.resolve(home.directory, folder.path)]
      : [];
  };
  const all = data.volumes.flatMap((other) => pathOf(other.record.volume));
  return pathOf(record.volume).find((path) => isBelow(path, home.directory) && !all.some((one) => isBelow(path, one)));
}

/** Why the directory's files must not be put aside: some of them are current. */
function innerData(directory: string, data: StackData, home: ProjectHome): string | undefined {
  const current = [
    ...data.volumes.flatMap((held) => (isBoundAt(held, home) ? (directoryFor(held, data, home) ?? []) : [])),
    ...(data.adopted?.binds ?? []).map(({ source }) => source),
  ].find((path) => isBelow(path, directory));
  return current && `${current} has current files, which must not be overwritten`;
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(`${directory}/`);
}

/**
 * The anonymous volumes, by service. A deployment names them after their service and path, as users may name theirs too.
 * That does no harm, because Compose prefers what the file says.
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
  // Of two volumes for one path, the later one counts.
  const mounts = [...added, ...taken].sort((a, b) => Number(isMounted(a)) - Number(isMounted(b)));
  return [...Map.groupBy(mounts, ({ service }) => composeName(stack, service, services))].map(([service, own]) =>
    create(PlaceholderSchema, { service, volumes: Object.fromEntries(own.map((one) => [one.target, one.source])) }),
  );
}

/** A service such as `laravel.test` has another name in a swarm, and its own as an alias. */
function composeName(stack: string, name: string, services: readonly Service[]): string {
  const networks = services.find((service) => nameOf(service) === `${stack}_${name}`)?.spec?.task?.networks ?? [];
  const isOriginal = (alias: string): boolean =>
    alias !== name && alias.replaceAll('.', '-').replace(/[-_]+$/, '') === name;
  return networks.flatMap(({ aliases }) => aliases).find(isOriginal) ?? name;
}

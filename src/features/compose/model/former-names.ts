import { posix } from 'node:path';
import { isSwarmImage, type DataCopy, type DataRecord, type VolumeUse } from '../../../api/index.js';
import {
  DATABASES,
  holdsLatestFiles,
  IMAGE_VOLUME_LABEL,
  isPerSlot,
  slotOfVolume,
  VolumeUsers,
  withoutTag,
} from '../../data/model/index.js';
import { folderOfVolume, writtenPath } from '../../folders/model/folder-names.js';
import { settingText } from './folder-settings.js';
import { projectNodeIdOf, type DeployTarget } from './placement.js';
import type { Mount, Project } from './project.js';
import type { NodePath, Remarks } from './remarks.js';

/** A volume that the project has had under another stack name. */
export interface FormerVolume {
  readonly record: DataRecord;
  /** Its key in the project. Undefined for the anonymous volume of an image. */
  readonly key: string | undefined;
}

/**
 * Reports the volumes that the project leaves behind because its stack was renamed.
 * @param directoryOf the directory to which the project's volume with this name is bound, or will be.
 */
export function noteFormerVolumes(
  project: Project,
  deployTarget: DeployTarget,
  directoryOf: (volume: string) => NodePath | undefined,
  remarks: Remarks,
): void {
  const users = new VolumeUsers(deployTarget.services);
  if (users.hasStack(project.name) || deployTarget.takeoverContainers !== undefined) return;
  for (const { record, key } of formerVolumesOf(project, deployTarget, (name) => users.of(name).length === 0)) {
    const { volume, stack, nodeId } = record;
    const name = project.volumes?.[key ?? '']?.name ?? '';
    if (slotOfVolume(name, volume) !== undefined) continue;
    const outcome = `${project.name} starts without it`;
    const remedy = `if ${stack} was renamed, ${stepToKeep(project, { record, key })}`;
    remarks.leave({ volume, nodeId, outcome, remedy, isLeftEverywhere: true, successor: directoryOf(name) });
  }
}

/** What to write into the Compose file, so that the project uses the volume again. */
export function stepToKeep(project: Project, { record: { stack, volume, keptFor, uses }, key }: FormerVolume): string {
  const folder = folderOfVolume(stack, volume);
  if (folder !== undefined) return `write ${settingText(writtenPath(folder.path), 'name', volume)}`;
  const { name = '', labels = {} } = project.volumes?.[key ?? ''] ?? {};
  // The volume for an image's `VOLUME` is not in the user's file.
  if (key === undefined || IMAGE_VOLUME_LABEL in labels)
    return `mount a volume with "name: ${volume}" at ${keptFor?.target ?? uses[0]?.target}`;
  const pattern = stack + name.slice(project.name.length);
  const isOfPattern = isPerSlot(name) && slotOfVolume(pattern, volume) !== undefined;
  return `give the volume ${key} "name: ${isOfPattern ? pattern : volume}"`;
}

/**
 * If this project was deployed before under another stack name, returns that old stack's volumes. That is certain if a
 * service continues on one of them under its old name, as the guide to renaming advises.
 *
 * Otherwise it is a guess. Many projects have a volume `data` or a service `db`, so the guess is strict. Every volume
 * of the old stack must be unused, and must have been mounted by the same service, with the same image and at the same
 * path, as in this project. Unrelated projects also run the same databases, so the old stack must also have a volume
 * that holds no database. They run the same proxy too, so it must have had most of the project's services with volumes.
 * Neither is asked of a stack that is named like the project's folder.
 */
export function formerVolumesOf(
  project: Project,
  { records, directory }: Pick<DeployTarget, 'records' | 'directory'>,
  isUnused: (volume: string) => boolean,
): readonly FormerVolume[] {
  const isOfOtherStack = ({ stack, volume, keptFor }: DataRecord): boolean =>
    stack !== project.name && (volume.startsWith(`${stack}_`) || keptFor?.stack === stack);
  const isRepeated = ({ volume, uses, keptFor }: DataRecord): boolean =>
    isUnused(volume) &&
    uses.some((use) => (keptFor === undefined ? mountsAt(project, use).length > 0 : hasSameProgram(project, use)));
  const isContinued = ({ volume, uses }: DataRecord): boolean =>
    uses
      .flatMap((use) => mountsAt(project, use))
      .some((key) => slotOfVolume(project.volumes?.[key]?.name ?? '', volume) !== undefined);
  const continued = new Set(
    records.filter((one) => isUnused(one.volume) && isContinued(one)).map(({ stack }) => stack),
  );
  return [...Map.groupBy(records.filter(isOfOtherStack), ({ stack }) => stack)].flatMap(([stack, ofStack]) => {
    const repeated = ofStack.filter(isRepeated);
    const volumes = repeated.flatMap((record) => asFormerVolume(project, record) ?? []);
    const isDistinctive = volumes.some(({ record }) => !holdsDatabase(record)) && hadMostServices(project, ofStack);
    const isNamesake = stack === posix.basename(directory).toLowerCase();
    const isLikely = repeated.length === ofStack.length && (isNamesake || isDistinctive);
    return isLikely || continued.has(stack) ? volumes : [];
  });
}

/** The volumes that nothing uses any more, and that folders with these paths have had in other stacks. */
export function formerFolderVolumes(paths: readonly string[], { records, services }: DeployTarget): readonly string[] {
  const users = new VolumeUsers(services);
  return records
    .filter(({ stack, volume }) => paths.includes(folderOfVolume(stack, volume)?.path ?? ''))
    .flatMap(({ volume }) => (users.of(volume).length === 0 ? volume : []));
}

/**
 * The volume of a removed stack that has the current files of a folder. Undefined if there is none, or several.
 * @param directory where the project's node has had the folder, if that is known.
 * @param copies those of {@link formerFolderVolumes}. Undefined if the leader is stock.
 */
export function formerFolderVolume(
  { path, directory }: { readonly path: string; readonly directory: string | undefined },
  deployTarget: DeployTarget,
  copies: readonly DataCopy[] | undefined,
): string | undefined {
  const sole = (volumes: readonly string[]) => (volumes.length === 1 ? volumes[0] : undefined);
  const candidates = formerFolderVolumes([path], deployTarget);
  if (copies === undefined) return sole(candidates);
  const existing = candidates.filter((volume) =>
    copies.some((copy) => copy.volume === volume && holdsLatestFiles(copy)),
  );
  if (directory === undefined) return sole(existing);
  const bindingsOf = (volume: string) => copies.filter((copy) => copy.volume === volume && copy.directory !== '');
  const isThere = (copy: DataCopy): boolean =>
    copy.nodeId === projectNodeIdOf(deployTarget) && copy.directory === directory;
  const bound = existing.filter((volume) => bindingsOf(volume).some(isThere));
  // A volume that was bound to another directory belongs to another project.
  return sole(bound.length > 0 ? bound : existing.filter((volume) => bindingsOf(volume).length === 0));
}

/** Whether more than half of the project's services with local volumes of their own appear in these records. */
function hadMostServices(project: Project, records: readonly DataRecord[]): boolean {
  const known = new Set(records.flatMap(({ uses }) => uses.flatMap((use) => serviceOf(project, use) ?? [])));
  const isOwnVolume = ({ type, source = '', read_only }: Mount): boolean => {
    const { external, driver, driver_opts } = project.volumes?.[source] ?? {};
    return type === 'volume' && read_only !== true && !external && (driver ?? driver_opts) === undefined;
  };
  const others = Object.values(project.services).filter(
    (service) => !known.has(service) && service.volumes?.some(isOwnVolume),
  );
  return known.size > others.length;
}

/** Undefined for a volume that the old stack itself has replaced by another. */
function asFormerVolume(project: Project, record: DataRecord): FormerVolume | undefined {
  const { stack, volume, uses, keptFor } = record;
  const keys = uses.flatMap((use) => mountsAt(project, use));
  if (keptFor !== undefined) return { record, key: keys[0] };
  const renamed = project.name + volume.slice(stack.length);
  const key = keys.find(
    (one) => renamed === `${project.name}_${one}` || slotOfVolume(project.volumes?.[one]?.name ?? '', renamed),
  );
  return key === undefined ? undefined : { record, key };
}

/** The keys of the volumes that the same service, with the same image, mounts at the same path in this project. */
function mountsAt(project: Project, use: VolumeUse): readonly string[] {
  const { volumes = [] } = serviceOf(project, use) ?? {};
  if (!hasSameProgram(project, use)) return [];
  return volumes.flatMap(({ source = '', target }) => (target === use.target ? source : []));
}

/** A built image is named after its stack, so any built image counts as the same. */
function hasSameProgram(project: Project, use: VolumeUse): boolean {
  const { image = '', build } = serviceOf(project, use) ?? {};
  return use.image !== '' && (withoutTag(image) === use.image || (build !== undefined && isSwarmImage(use.image)));
}

function serviceOf({ services }: Project, { service, stack }: VolumeUse) {
  return services[service.slice(stack.length + 1)];
}

function holdsDatabase({ database, uses }: DataRecord): boolean {
  const isServer = ({ image, serverDirectory }: VolumeUse): boolean =>
    serverDirectory !== '' || DATABASES.some(({ images }) => images.test(posix.basename(image)));
  return database !== '' || uses.some(isServer);
}

import { posix } from 'node:path';
import {
  create,
  DataLoss_Fate,
  DataLoss_Kind,
  DataLossSchema,
  plainNotice,
  warningNotice,
  type DataLoss,
  type Notice,
  type OwnFiles,
  type TakeoverRequest,
} from '../../../api/index.js';
import { argv, commandLine, humanSize, listOf, oneLine } from '../../../base/index.js';
import { LARGE_BYTES, LAST_LOG_LINES, LOG_FILE, spaceFor } from '../../adoption/model/own-files.js';
import { lackingDirectories } from '../../adoption/model/written-directories.js';
import { cleanPath } from '../../data/model/index.js';
import { payloadMounts } from './adopted.js';
import type { MatchedContainer } from './adoption.js';
import { localVolumesOf } from './mounts.js';
import type { DeployTarget } from './placement.js';
import { isJob, namedServicesOf, type Project } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * The value of `--large-files`: whether a takeover keeps or discards large logs of Compose's containers, and large
 * files outside their volumes.
 */
export type LargeFiles = 'keep' | 'discard' | undefined;

const NAMED_PATHS_MAX = 10;

/** A container that a takeover removes. Its log and its files outside volumes do not go to the stack. */
type RemovedContainer = Pick<MatchedContainer, 'container' | 'details'> &
  Partial<Pick<MatchedContainer, 'namedService'>>;

/**
 * Returns the error text that asks the user to choose with `--large-files`. Undefined if no container has large files
 * or a large log, or if the user has chosen.
 */
export function largeFilesObstacle(all: readonly RemovedContainer[], choice: LargeFiles): string | undefined {
  const large = all.flatMap(({ container: { name }, details: { ownFiles } }) => [
    ...(hasLargeFiles(ownFiles) ? [`${name} has ${sizeText(ownFiles.filesBytes)} of files outside its volumes`] : []),
    ...(hasLargeLog(ownFiles) ? [`${name} has a log of ${sizeText(ownFiles.logBytes)}`] : []),
  ]);
  if (choice !== undefined || large.length === 0) return undefined;
  const remedy = `add --large-files keep to set that aside, or --large-files discard to lose what is over ${sizeText(LARGE_BYTES)}`;
  return `${large.join(', and ')}: ${remedy}`;
}

/**
 * Lists the ids of the containers whose large files or logs the takeover discards. The lists come from the sizes that
 * the plan has shown, so files that have become large since then are kept.
 */
export function discardedOf(
  all: readonly RemovedContainer[],
  choice: LargeFiles,
): Pick<TakeoverRequest, 'discardedFiles' | 'discardedLogs'> {
  const idsWith = (isLarge: (sizes: OwnFiles | undefined) => boolean): string[] =>
    all.filter(({ details }) => choice === 'discard' && isLarge(details.ownFiles)).map(({ container }) => container.id);
  return { discardedFiles: idsWith(hasLargeFiles), discardedLogs: idsWith(hasLargeLog) };
}

/**
 * Tells in the plan what the stack does not get from Compose's containers. The first notice has a heading, and further
 * lines with details.
 */
export function leftBehindNotices(
  all: readonly RemovedContainer[],
  hostname: string,
  choice: LargeFiles,
): readonly Notice[] {
  const heading = `the containers' logs and files outside volumes are set aside on ${hostname}, in volumes CONTAINER.swarmkit-old-TIME`;
  const open = largeFilesObstacle(all, choice);
  const lines = [
    heading,
    ...all.flatMap(linesOf),
    ...(open === undefined ? [] : [`you have to choose, because ${open}`]),
  ];
  const text = lines.map(oneLine).join('\n  ');
  return [plainNotice(text), ...(open === undefined ? spaceWarning(all, hostname, choice) : [])];
}

/** Refuses the takeover if the container has data outside its volumes, because the application would no longer serve them. */
export function checkOwnData(matched: MatchedContainer, hostname: string, remarks: Remarks): void {
  const { container, details, namedService } = matched;
  const files = details.dataFiles.filter((path) => !providedPaths(matched).includes(path));
  if (isJob(namedService)) return;
  const loss = { fate: DataLoss_Fate.SET_ASIDE, name: container.name, hostname };
  if (details.ownFiles?.isListUnknown === true)
    remarks.lose(DataLoss_Kind.DATA, {
      ...loss,
      text: `${container.name} may have data outside its volumes, but the engine cannot list its files while they change`,
      remedy: `to find out, try again, or stop that container on ${hostname} first`,
    });
  if (files[0] === undefined) return;
  const directory = posix.dirname(files[0]);
  const copy = `${commandLine(argv`docker cp ${`${container.name}:${directory}`} -`)} | sudo tar -x`;
  remarks.lose(DataLoss_Kind.DATA, {
    ...loss,
    paths: files.map((path) => posix.dirname(path)),
    text: `${container.name} has data outside its volumes, such as ${listOf(files)}, and the stack would start without them`,
    remedy: `to keep them, stop that container on ${hostname}, copy them out with ${copy}, mount the copy in the Compose file, and run docker compose up -d`,
  });
}

/** Compose copies a secret or config from `content` or `environment` into the container. */
function providedPaths({ namedService }: RemovedContainer): readonly string[] {
  return namedService === undefined ? [] : payloadMounts(namedService).map(({ target }) => cleanPath(target));
}

function linesOf(removed: RemovedContainer): string[] {
  const { container, details } = removed;
  const directories = lackingDirectories(details, providedPaths(removed));
  const { isListUnknown, isSizeUnknown } = details.ownFiles ?? {};
  const lines = [
    directories.length > 0 && `the stack starts without its files in ${listOf(directories, Infinity)}`,
    isListUnknown && 'the stack starts without its files outside volumes, which the engine cannot list now',
    isSizeUnknown && 'the engine cannot measure its files while they change, so all of them are set aside',
  ];
  return lines.flatMap((line) => (line ? `${container.name}: ${line}` : []));
}

/** What the takeover deletes for good because the user has chosen `discard`. */
export function discardLosses(all: readonly RemovedContainer[], hostname: string, choice: LargeFiles): DataLoss[] {
  if (choice !== 'discard') return [];
  return all.flatMap(({ container: { name }, details: { ownFiles } }) => {
    const loss = (fields: Pick<DataLoss, 'text' | 'paths'>): DataLoss =>
      create(DataLossSchema, {
        fate: DataLoss_Fate.DELETED,
        name,
        hostname,
        remedy: 'to set that aside instead, use --large-files keep',
        ...fields,
      });
    const log = (bytes: number) =>
      `${name}: its log of ${sizeText(bytes)} is DISCARDED, but for the last ${LAST_LOG_LINES} lines`;
    return [
      ...(hasLargeFiles(ownFiles)
        ? [loss({ text: `${name}: ${discardedFilesText(ownFiles)}`, paths: ownFiles.discardablePaths })]
        : []),
      ...(hasLargeLog(ownFiles) ? [loss({ text: log(ownFiles.logBytes), paths: [LOG_FILE] })] : []),
    ];
  });
}

function discardedFilesText({ filesBytes, discardablePaths }: OwnFiles): string {
  const files = `its ${sizeText(filesBytes)} of files outside volumes`;
  const named = `${listOf(discardablePaths, NAMED_PATHS_MAX)} ${discardablePaths.length === 1 ? 'is' : 'are'} DISCARDED`;
  const unnamed = `caches and then the largest files of the largest folder are DISCARDED, until ${sizeText(LARGE_BYTES)} is left`;
  return `of ${files}, ${discardablePaths.length > 0 ? named : unnamed}; the rest is set aside`;
}

/**
 * Warns if the node lacks the space to set the containers' files and logs aside. That is only a warning, because the
 * takeover succeeds without these copies.
 */
function spaceWarning(all: readonly RemovedContainer[], hostname: string, choice: LargeFiles): Notice[] {
  const sizes = all.flatMap(({ details }) => details.ownFiles ?? []);
  const kept = sizes.flatMap(({ filesBytes, logBytes }) =>
    choice === 'discard'
      ? [Math.min(filesBytes, LARGE_BYTES), logBytes > LARGE_BYTES ? 0 : logBytes]
      : [filesBytes, logBytes],
  );
  const neededBytes = spaceFor(kept.reduce((sum, bytes) => sum + bytes, 0));
  const freeBytes = sizes[0]?.freeBytes ?? Infinity;
  if (freeBytes >= neededBytes) return [];
  const lack = `setting those files aside may need ${sizeText(neededBytes)}, and ${hostname} has ${sizeText(freeBytes)} free`;
  return [warningNotice(oneLine(`${lack}; a container stays, stopped, until its copy fits`))];
}

function hasLargeFiles(sizes: OwnFiles | undefined): sizes is OwnFiles {
  return sizes !== undefined && sizes.filesBytes > LARGE_BYTES;
}

function hasLargeLog(sizes: OwnFiles | undefined): sizes is OwnFiles {
  return sizes !== undefined && sizes.logBytes > LARGE_BYTES;
}

function sizeText(bytes: number): string {
  return humanSize(BigInt(Math.ceil(bytes)));
}

/**
 * In a takeover, notes the volumes that an earlier, removed stack of this name had, and that the new stack does not
 * use. That happens if Compose was started again without undoing the first takeover: its containers may then have other
 * volumes than the stack had, such as new anonymous volumes.
 */
export function noteLeftVolumes(
  project: Project,
  { records, takeoverContainers }: DeployTarget,
  remarks: Remarks,
): void {
  if (takeoverContainers === undefined) return;
  const namedServices = namedServicesOf(project);
  const mounted = new Set(namedServices.flatMap(localVolumesOf).map(({ name }) => name));
  const unmounted = records.filter(({ volume }) => !mounted.has(volume));
  for (const { name, service } of namedServices) {
    const targets = (service.volumes ?? []).map(({ target }) => cleanPath(target));
    for (const { volume, nodeId, uses } of unmounted) {
      const use = uses.find((one) => one.service === `${project.name}_${name}` && targets.includes(one.target));
      if (use === undefined) continue;
      const outcome = `${use.service} gets Compose's ${use.target} in its place`;
      const remedy = 'to continue with it instead, run docker compose down, and deploy without --adopt';
      remarks.leave({ volume, nodeId, outcome, remedy });
    }
  }
}
